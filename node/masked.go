package node

import (
	"context"
	"errors"
	"fmt"

	"choir.example/node/internal/masking"
	choirv1 "choir.example/proto/choir/v1"
)

var errLeaves = &masking.Refusal{Err: errors.New("in the experiment it drops out")}

// observeStep tells the observer that a step begins. An error makes the node leave the round.
func (n *Node) observeStep(key *choirv1.RoundKey, step choirv1.Step) error {
	name := masking.StepName(step)
	if f := n.deps.Observe.Step; f != nil {
		f(key.Job, key.Round, key.Attempt, name)
	}
	if n.env.dropsOut != nil && n.env.dropsOut(key.Round, name) {
		return errLeaves
	}
	return nil
}

func (n *Node) observeMasked(masked []byte) {
	if f := n.deps.Observe.Masked; f != nil {
		f(masked)
	}
}

// exchange sends the message of a step of a masked round.
func (n *Node) exchange(
	ctx context.Context, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	reply, err := n.client.Exchange(ctx, req, n.cfg.Poll)
	if err != nil {
		return nil, fmt.Errorf("step %s: %w", masking.StepName(req.Step), err)
	}
	return reply, nil
}
