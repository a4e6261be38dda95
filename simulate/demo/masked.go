package demo

import (
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	choirv1 "choir.example/proto/choir/v1"
)

// Masks describes the groups of a masked demo's last training round.
type Masks struct {
	Groups    int    `json:"groups"`
	Size      uint32 `json:"size"`      // of the smallest group
	Threshold uint32 `json:"threshold"` // of that group
}

// String says what coordinators saw.
func (m *Masks) String() string {
	sums := fmt.Sprintf("the sum of %d updates", m.Size)
	if m.Groups > 1 {
		sums = fmt.Sprintf("%d sums of at least %d updates", m.Groups, m.Size)
	}
	return fmt.Sprintf("coordinators saw only %s a round; unmasking needs %d nodes", sums, m.Threshold)
}

// enableMasks turns secure aggregation on in the demo's job, and aims the kill between cut and
// unmasking.
func (d *demo) enableMasks() error {
	if d.kill != nil {
		d.kill.At("confirm")
	}
	s, err := jobspec.Settings(d.spec)
	if err != nil {
		return err
	}
	s.Privacy.Updates = fedavg.UpdatesMasked
	d.spec.Protocol = jobspec.Needs(s)
	d.spec.Algorithm, err = jobspec.Encode(s)
	return err
}

// masksOf returns nil for a round without masks.
func masksOf(s *choirv1.MaskingStatus) (m *Masks) {
	for _, g := range s.GetGroups() {
		if m == nil || g.Survivors < m.Size {
			m = &Masks{len(s.Groups), g.Survivors, g.Threshold}
		}
	}
	return m
}
