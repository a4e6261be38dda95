package training

import (
	outside "choir.example/internal/job/trainer"
	"context"

	"choir.example/fedavg"
	"choir.example/internal/platform/lowpriority"
	choirv1 "choir.example/proto/choir/v1"
)

// Host is where a trainer computes. A simulation lets many trainers share a few slots. The trainer
// calls Take, Run, Computed and Return in this order.
type Host interface {
	// Take waits for a free slot.
	Take(ctx context.Context) (*Slot, error)
	// Run calls compute and waits for it.
	Run(compute func())
	// Computed receives the outcome of a task, and may read u until it returns. If substitute is not
	// nil, the trainer returns its slot and uses the result of substitute instead.
	Computed(t *choirv1.Task, u *fedavg.Update,
		err error) (substitute func(context.Context) (*fedavg.Update, error))
	// Return frees the slot.
	Return()
}

// Tensors says how a node trains on its slot's examples in a round: for how many epochs, 0 for as
// many as the job wants. If absent is not empty, the node declines for that reason.
type Tensors func(job string, round uint64) (epochs int, absent string)

// localHost is a machine that one node has to itself. It trains at low priority.
type localHost struct{ slot *Slot }

func (h localHost) Take(context.Context) (*Slot, error) { return h.slot, nil }
func (localHost) Run(compute func())                    { lowpriority.Run(compute) }
func (localHost) Return()                               {}

func (localHost) Computed(
	*choirv1.Task, *fedavg.Update, error,
) func(context.Context) (*fedavg.Update, error) {
	return nil
}

// Slot is where a node trains: buffers that the next training reuses, and what the host supplies.
type Slot struct {
	X, Y    []float32        // training examples, one after the other, and their targets
	Trainer *outside.Program // replaces the node's own trainer; may be nil

	client    *fedavg.Client
	algorithm string // of client
}

// Saturated returns how many coordinates of the last update were outside the grid's range.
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
