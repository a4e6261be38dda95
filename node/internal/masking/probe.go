package masking

import (
	"context"
	"errors"

	"choir.example/privacy/secagg"
)

// errNoProbe declines the probe of a session that was resumed: its saved answer has no layout.
var errNoProbe = &Refusal{errors.New("it has restarted, and cannot answer the probe of its masks")}

// probe masks zeros after the group's sum has failed, so that coordinators can find a broken node.
// It is a session's last step, so a coordinator gets one probe for each masked update at most.
// bytes is the memory that the update had, which is more than the probe needs.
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
