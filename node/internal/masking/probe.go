package masking

import (
	"context"
	"errors"

	"choir.example/internal/secagg"
)

// errNoProbe is returned if the coordinators ask a restarted node for a probe, which is a masked
// vector of zeros (see session.probe). The node cannot build one, because the layout of its
// update's vector is lost in a restart.
var errNoProbe = &Refusal{errors.New("the node has restarted, so it cannot participate in the " +
	"check for faulty masks")}

// probe sends the coordinators a masked vector of zeros, called a probe. When a group's sum fails
// verification, the coordinators request a probe from the members to find the faulty node. The
// session then ends, so a node sends at most one probe per masked update.
//
// `bytes` is the memory to reserve for the probe. The caller passes the amount that the masked
// update needed, which is always enough.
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
