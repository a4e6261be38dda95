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

// probe sends the coordinators a masked vector of zeros. They request this from a group whose sum
// has failed verification, in order to find the faulty node. The session ends afterwards, so a
// coordinator gets at most one such vector per masked update. The bytes argument is the memory that
// the update used, which serves as an upper bound for the probe's memory.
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
