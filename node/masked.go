package node

import (
	"context"
	"fmt"

	"choir.example/node/internal/masking"
	choirv1 "choir.example/proto/choir/v1"
)

// observeStep is called when a step of a masked round starts, and notifies the Observer. It returns
// an error if a simulation makes the node drop out of the round at this step.
func (n *Node) observeStep(key *choirv1.RoundKey, step choirv1.Step) error {
	name := masking.StepName(step)
	if f := n.deps.Observe.Step; f != nil {
		f(key.Job, key.Round, key.Attempt, name)
	}
	return n.env.enterStep(key.Round, name)
}

func (n *Node) observeMasked(masked []byte) {
	if f := n.deps.Observe.Masked; f != nil {
		f(masked)
	}
}

// exchange sends the node's message for one step of a masked round, and returns the reply.
func (n *Node) exchange(
	ctx context.Context, req *choirv1.ExchangeRequest,
) (*choirv1.ExchangeReply, error) {
	reply, err := n.client.Exchange(ctx, req, n.cfg.Poll)
	if err != nil {
		return nil, fmt.Errorf("step %s: %w", masking.StepName(req.Step), err)
	}
	return reply, nil
}
