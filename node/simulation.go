package node

import (
	"context"

	"choir.example/fedavg"
	outside "choir.example/internal/job/trainer"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// Simulation supplies the nodes of an experiment. They run in one process, have no data
// of their own and take turns in a few slots. The Simulation decides what time and data decide in a
// deployment. Nodes call it concurrently.
type Simulation interface {
	// Part returns how many local epochs a node trains in a round, 0 for as many as the job wants. If
	// absent is not empty, the node sends nothing, and absent says why.
	Part(node, job string, round uint64) (epochs int, absent string)
	// Take waits for a free slot and puts the node's training examples there. The node has the slot
	// until it calls Return.
	Take(ctx context.Context, node string) (*Slot, error)
	// Computed receives each update that a node computes in a training round, or the error. It may
	// read u until it returns. If substitute is nil, the node sends u. Otherwise it returns its slot
	// and sends the result of substitute, which may wait for other nodes.
	Computed(node string, round uint64, u *fedavg.Update,
		err error) (substitute func(ctx context.Context) (*fedavg.Update, error))
	// Return frees a slot.
	Return(p *Slot)
}

// Slot is a slot in which a node trains: its examples, and buffers that the next training reuses.
// The zero value has no examples.
type Slot struct {
	// training examples, one after the other, and their targets; read-only while a node has the slot
	X, Y    []float32
	Trainer *outside.Program // of an external model; nil for other models
	Steps   []int32          // of the adaptive codec in the present round; set by the node

	inner training.Slot
}

// Saturated returns how many coordinates of the last update were outside the grid's range.
func (p *Slot) Saturated() int { return p.inner.Saturated() }

// Lab is the former name of Simulation.
//
// Deprecated: Use Simulation.
type Lab = Simulation

// Place is the former name of Slot.
//
// Deprecated: Use Slot.
type Place = Slot

// environment has all that differs between a deployment and a simulation. New makes it once; no
// part of the node asks which of the two it is in.
type environment struct {
	host       training.Host
	tensors    training.Tensors
	timeEpochs bool // a slow node trains fewer epochs
	// dropsOut reports whether the node leaves a masked round at a step. It may be nil.
	dropsOut func(round uint64, step string) bool

	durable       bool // the spool is on disk, and the journal and the masks' records are synced
	keepTransfers bool // transfers resume after a restart
	keepAllBlobs  bool // keep fetched blobs even where no differences need them

	probeSilence   bool // leave a coordinator that falls silent
	pollDuringTask bool
	reportUnfit    bool // polls name the jobs that the node's data do not suit
	sayGoodbye     bool
	maintainRows   bool // expire, erase and scrub rows, and compare releases on them
}

// newEnvironment returns the environment of a node. s is nil in a deployment.
//
// Simulated nodes are many, and share one process. Their rounds wait for all of them, the
// simulation decides who takes part, and one that continues after a stop works as if it had never
// stopped.
func newEnvironment(s Simulation, node string) environment {
	if s == nil {
		return environment{timeEpochs: true, durable: true, keepTransfers: true, keepAllBlobs: true,
			probeSilence: true, pollDuringTask: true, reportUnfit: true, sayGoodbye: true,
			maintainRows: true}
	}
	e := environment{host: &simulatedHost{simulation: s, node: node},
		tensors: func(job string, round uint64) (int, string) { return s.Part(node, job, round) }}
	if d, ok := s.(withDropOuts); ok {
		e.dropsOut = func(round uint64, step string) bool { return d.Leaves(node, round, step) }
	}
	return e
}

// withDropOuts is a Simulation whose nodes drop out of masked rounds midway.
type withDropOuts interface {
	Leaves(node string, round uint64, step string) bool
}

// simulatedHost lets one node's trainer compute in the slots of a simulation.
type simulatedHost struct {
	simulation Simulation
	node       string
	taken      *Slot
}

func (h *simulatedHost) Take(ctx context.Context) (_ *training.Slot, err error) {
	if h.taken, err = h.simulation.Take(ctx, h.node); err != nil {
		return nil, err
	}
	inner := &h.taken.inner
	inner.X, inner.Y, inner.Trainer = h.taken.X, h.taken.Y, h.taken.Trainer
	return inner, nil
}

// Run needs no thread of low priority: nothing else waits for the processor.
func (h *simulatedHost) Run(compute func()) { compute() }

func (h *simulatedHost) Computed(
	t *choirv1.Task, u *fedavg.Update, err error,
) func(context.Context) (*fedavg.Update, error) {
	if t.Kind != choirv1.RoundKind_ROUND_KIND_TRAIN {
		return nil
	}
	h.taken.Steps = t.Steps
	return h.simulation.Computed(h.node, t.Key.GetRound(), u, err)
}

func (h *simulatedHost) Return() {
	h.simulation.Return(h.taken)
	h.taken = nil
}
