package masking

import (
	"context"
	"errors"

	"choir.example/privacy/secagg"
)

// errNoProbe is returned if the coordinators request a probe (see session.probe) after the node has
// restarted. A probe needs the layout of the update's vector, which is not saved across a restart.
var errNoProbe = &Refusal{errors.New("the node has restarted, so it cannot participate in the " +
	"check for faulty masks")}

// probe sends the coordinators a masked vector of zeros. When a group's sum fails verification, the
// coordinators request such a vector from the members in order to find the faulty node. The session
// ends afterwards, so a node sends at most one probe per masked update.
//
// `bytes` is the memory to reserve for the probe. It is the amount that the update used, which is
// always enough.
func (s *session) probe(ctx context.Context, node *secagg.Node, bytes int64) error {
	s.all.locked(func() { s.held = bytes })
	zeros, err := node.MaskZeros()
	if err != nil {
		return err
	}
	s.all.deps.Masked(zeros)
	message, err := node.SignProbe(zeros)
	s.all.locked(func() { s.held = 0 })
	if err == nil {
		_, err = s.send(ctx, message)
	}
	return err
}
