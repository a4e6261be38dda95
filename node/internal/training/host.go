package training

import (
	outside "choir.example/internal/job/trainer"
	"context"

	"choir.example/fedavg"
	"choir.example/internal/platform/lowpriority"
	choirv1 "choir.example/proto/choir/v1"
)

// Host provides a Trainer with a Slot, which is a workspace for training. In a simulation, many
// trainers take turns to use a few slots. For each task, the Trainer calls Take, Run, Computed and
// Return, in that order.
type Host interface {
	// Take waits for a free slot.
	Take(ctx context.Context) (*Slot, error)
	// Run calls compute and waits for it to return.
	Run(compute func())
	// Computed is called with the update or error that a task produced. The update is valid only
	// during the call. Computed can replace the result by returning a non-nil function. The Trainer
	// then releases its slot, calls that function, and uses the function's result.
	Computed(t *choirv1.Task, u *fedavg.Update,
		err error) (substitute func(context.Context) (*fedavg.Update, error))
	// Return frees the slot.
	Return()
}

// Tensors is the type of a callback with which a simulation controls a node's training in a round.
// The callback returns the number of epochs to train, or 0 to use the job's setting. To make the
// node decline the task, it returns a non-empty reason in `absent`.
type Tensors func(job string, round uint64) (epochs int, absent string)

// localHost is the Host of a node that is not simulated, and therefore has a training workspace
// (Slot) to itself. It trains at low CPU priority.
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
	algorithm string // identifies the algorithm that the client was created for
	last      lastModel
}

// Saturated returns how many coordinates of the last update were outside the range of the
// quantisation grid.
func (p *Slot) Saturated() int {
	if p.client == nil {
		return 0
	}
	return p.client.Saturated()
}

// clientFor returns the fedavg.Client that runs local training in this slot. It reuses the previous
// client unless the job's algorithm has changed.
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
