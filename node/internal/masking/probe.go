package masking

import (
	"context"
	"errors"

	"choir.example/privacy/secagg"
)

// errNoProbe is returned when a session that was resumed after a restart is probed. The saved
// unmask reply lacks the vector layout that a probe needs.
var errNoProbe = &Refusal{errors.New("the node has restarted, so it cannot participate in the " +
	"check for faulty masks")}

// probe masks a vector of zeros after the group's sum has failed its check, so that the
// coordinators can find a faulty node. It is the last step of a session, so a coordinator gets at
// most one probe per masked update. The bytes argument is the memory that the update used, which is
// more than the probe needs.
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
