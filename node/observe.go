package node

import (
	"errors"

	"choir.example/node/internal/masking"
	choirv1 "choir.example/proto/choir/v1"
)

var errLeaves = &masking.Refusal{Err: errors.New("in the experiment it drops out")}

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
