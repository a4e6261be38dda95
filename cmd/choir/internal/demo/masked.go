package demo

import (
	"fmt"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	choirv1 "choir.example/proto/choir/v1"
)

// Masks describes the secure aggregation groups in the last training round of a masked demo.
type Masks struct {
	Groups    int    `json:"groups"`
	Size      uint32 `json:"size"`      // size of the smallest group
	Threshold uint32 `json:"threshold"` // number of nodes needed to unmask the smallest group's sum
}

// String describes what the coordinators could see of the updates.
func (m *Masks) String() string {
	sums := fmt.Sprintf("the sum of %d updates", m.Size)
	if m.Groups > 1 {
		sums = fmt.Sprintf("%d sums of at least %d updates", m.Groups, m.Size)
	}
	return fmt.Sprintf("coordinators saw only %s per round; unmasking requires %d nodes",
		sums, m.Threshold)
}

// enableMasks enables secure aggregation in the demo's job. If the demo is going to kill the
// leader, enableMasks schedules the kill between collecting the updates and unmasking their sum.
func (d *demo) enableMasks() error {
	if d.kill != nil {
		d.kill.At("confirm")
	}
	s, err := jobspec.Settings(d.spec)
	if err != nil {
		return err
	}
	s.Privacy.Updates = mechanism.Masked
	d.spec.Protocol = max(d.spec.Protocol, jobspec.Needs(s))
	d.spec.Algorithm, err = jobspec.Encode(s)
	return err
}

// masksOf summarises a round's groups. It returns nil if the round did not use secure aggregation.
func masksOf(s *choirv1.MaskingStatus) (m *Masks) {
	for _, g := range s.GetGroups() {
		if m == nil || g.Survivors < m.Size {
			m = &Masks{len(s.Groups), g.Survivors, g.Threshold}
		}
	}
	return m
}
