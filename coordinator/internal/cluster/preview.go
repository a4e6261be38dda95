package cluster

import (
	"context"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Preview returns the state that would follow s if the command were committed, or the refusal. It
// changes nothing, because state.Apply is pure.
func (p *Proposer) Preview(
	ctx context.Context, s *state.State, cmd *choirv1.Command,
) (*state.State, error) {
	p.attribute(ctx, cmd)
	entry, err := state.Encode(cmd)
	if err == nil {
		s, err = state.Apply(s, s.Index+1, p.Replica.Term(), entry)
	}
	if err != nil {
		return nil, &RefusedError{err}
	}
	return s, nil
}
