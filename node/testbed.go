package node

import (
	"context"

	"choir.example/fedavg"
	outside "choir.example/internal/job/trainer"
	choirv1 "choir.example/proto/choir/v1"
)

// Lab is the testbed of an experiment. Its nodes run in one process, have no data of their own and
// take turns in a few slots. The Lab decides what time and data decide in a deployment. Nodes call
// it concurrently.
type Lab interface {
	// Part returns how many local epochs a node trains in a round, 0 for as many as the job wants. If
	// absent is not empty, the node sends nothing, and absent says why.
	Part(node, job string, round uint64) (epochs int, absent string)
	// Take waits for a free slot and puts the node's training examples there. The node has the slot
	// until it calls Return.
	Take(ctx context.Context, node string) (*Place, error)
	// Computed receives each update that a node computes in a training round, or the error. It may
	// read u until it returns. If lie is nil, the node sends u. Otherwise it returns its slot and
	// sends the result of lie, which may wait for other nodes.
	Computed(node string, round uint64, u *fedavg.Update,
		err error) (lie func(ctx context.Context) (*fedavg.Update, error))
	// Return frees a slot.
	Return(p *Place)
}

// Place is a slot in which a node trains: its examples, and buffers that the next training reuses.
// The zero value has no examples.
type Place struct {
	// training examples, one after the other, and their targets; read-only while a node has the slot
	X, Y    []float32
	Trainer *outside.Program // of an external model; nil for other models
	Steps   []int32          // of the adaptive codec in the present round; set by the node

	client    *fedavg.Client
	algorithm string // algorithm of client
}

// Saturated returns how many coordinates of the last update were outside the grid's range.
func (p *Place) Saturated() int {
	if p.client == nil {
		return 0
	}
	return p.client.Saturated()
}

// clientFor returns the slot's client. It makes a new one if the algorithm has changed.
func (p *Place) clientFor(s *parsedJob) (*fedavg.Client, error) {
	if p.client == nil || p.algorithm != s.key {
		c, err := fedavg.NewClient(s.Algorithm)
		if err != nil {
			return nil, err
		}
		p.client, p.algorithm = c, s.key
	}
	return p.client, nil
}

// reportUpdate passes an update to the testbed. If lie is not nil, the node sends the result of lie
// instead.
func (w *trainer) reportUpdate(
	t *choirv1.Task, u *fedavg.Update, err error,
) (lie func(ctx context.Context) (*fedavg.Update, error)) {
	if w.testbed == nil || t.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		return nil
	}
	w.slot.Steps = t.Steps
	return w.testbed.Computed(w.name, t.Key.GetRound(), u, err)
}

// takeSlot takes a slot for a task. leave frees it.
func (w *trainer) takeSlot(ctx context.Context) (leave func(), err error) {
	w.slot = &w.ownSlot
	if w.testbed == nil {
		return func() {}, nil
	}
	if w.slot, err = w.testbed.Take(ctx, w.name); err != nil {
		return nil, err
	}
	return func() { w.testbed.Return(w.slot); w.slot = nil }, nil
}
