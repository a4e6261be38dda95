package training

import (
	outside "choir.example/internal/job/trainer"
	"context"

	"choir.example/fedavg"
	"choir.example/internal/platform/lowpriority"
	choirv1 "choir.example/proto/choir/v1"
)

// Host provides the compute resources for a Trainer. In a simulation, it lets many trainers share a
// few slots. The trainer calls Take, Run, Computed and Return, in that order.
type Host interface {
	// Take waits for a free slot.
	Take(ctx context.Context) (*Slot, error)
	// Run calls compute and waits for it to return.
	Run(compute func())
	// Computed receives the result of a task. u is valid only during the call. If Computed returns
	// a function, the trainer releases its slot, calls that function, and uses the function's
	// result instead of its own.
	Computed(t *choirv1.Task, u *fedavg.Update,
		err error) (substitute func(context.Context) (*fedavg.Update, error))
	// Return frees the slot.
	Return()
}

// Tensors controls how a node trains on its slot's examples in a round. It returns the number of
// epochs, or 0 for the number that the job specifies. If the second result is not empty, the node
// declines the task with that text as the reason.
type Tensors func(job string, round uint64) (epochs int, absent string)

// localHost is the Host for a node that does not share its slot. It trains at low CPU priority.
type localHost struct{ slot *Slot }

func (h localHost) Take(context.Context) (*Slot, error) { return h.slot, nil }
func (localHost) Run(compute func())                    { lowpriority.Run(compute) }
func (localHost) Return()                               {}

func (localHost) Computed(
	*choirv1.Task, *fedavg.Update, error,
) func(context.Context) (*fedavg.Update, error) {
	return nil
}

// Slot is a node's training workspace. It holds the examples and trainer supplied by the Host, and
// buffers that are reused between trainings.
type Slot struct {
	X, Y    []float32        // training examples in row-major order, and their targets
	Trainer *outside.Program // overrides the node's configured trainer; may be nil

	client    *fedavg.Client
	algorithm string // identifies the algorithm for which client was created
}

// Saturated returns how many coordinates of the last update were outside the range of the
// quantisation grid.
func (p *Slot) Saturated() int {
	if p.client == nil {
		return 0
	}
	return p.client.Saturated()
}

// clientFor returns the slot's client. It makes a new one if the algorithm has changed.
func (p *Slot) clientFor(s *ParsedJob) (*fedavg.Client, error) {
	if p.client == nil || p.algorithm != s.key {
		c, err := fedavg.NewClient(s.Algorithm)
		if err != nil {
			return nil, err
		}
		p.client, p.algorithm = c, s.key
	}
	return p.client, nil
}
