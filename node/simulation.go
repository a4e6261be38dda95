package node

import (
	"context"
	"errors"
	"time"

	"choir.example/fedavg"
	outside "choir.example/internal/job/trainer"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// Simulation supplies the nodes of an experiment. They run in one process, have no data
// of their own and take turns in a few slots. The Simulation decides what time and data decide in a
// deployment. Nodes call it concurrently.
type Simulation = Lab

// Lab is the former name of Simulation. It stays the declared name, because fields in other
// packages have this type.
//
// Deprecated: Use Simulation.
type Lab interface {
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

// Slot holds the examples of a node while it trains, and buffers that the next training reuses.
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

// Place is the former name of Slot.
//
// Deprecated: Use Slot.
type Place = Slot

// environment has the parts that a simulation replaces. New makes it once.
type environment struct {
	host       training.Host
	tensors    training.Tensors
	epochClock func() time.Time // with it, a slow node trains fewer epochs
	// enterStep returns an error if the node leaves a masked round at this step.
	enterStep func(round uint64, step string) error

	// work is Node.work.
	work func(*Node, context.Context, *choirv1.Task, []*choirv1.RoundKey) (bool, *pollResult)
	// startRetention and startBackground look after the node's rows until stop is called.
	startRetention, startBackground func(n *Node, ctx context.Context) (stop func())
	announceShutdown                func(n *Node, ctx context.Context, finished []*choirv1.RoundKey)

	// settings of other parts
	durable         bool // the spool is on disk, and the journal and the masks' records are synced
	keepTransfers   bool // transfers resume after a restart
	keepAllBlobs    bool // keep fetched blobs even where no differences need them
	probeSilence    bool // leave a coordinator that falls silent
	shortenTasks    bool // tasks leave out what the node has, and enclose small models
	reportCondition bool // polls tell live quality, imports and disk
	reportUnfit     bool // polls name the jobs that the node's data do not suit
}

// deployedEnvironment returns the environment of a node on its own machine.
func deployedEnvironment(now func() time.Time) environment {
	return environment{
		epochClock:       now,
		enterStep:        neverDropOut,
		work:             (*Node).workWhilePolling,
		startRetention:   (*Node).startRetention,
		startBackground:  (*Node).startBackground,
		announceShutdown: (*Node).announceShutdown,

		durable: true, keepTransfers: true, keepAllBlobs: true, probeSilence: true, reportUnfit: true,
		reportCondition: true, shortenTasks: true,
	}
}

func neverDropOut(uint64, string) error { return nil }

var errDropOut = &masking.Refusal{Err: errors.New("in the experiment it drops out")}

// simulatedEnvironment returns the environment of a node in a simulation. Such nodes are many,
// share one process and have no rows. The simulation decides who takes part and rounds wait for all
// of them, so they neither poll during a task nor say goodbye.
func simulatedEnvironment(s Simulation, node string) environment {
	noRows := func(*Node, context.Context) func() { return func() {} }
	e := environment{
		host:      &simulatedHost{simulation: s, node: node},
		tensors:   func(job string, round uint64) (int, string) { return s.Part(node, job, round) },
		enterStep: neverDropOut,
		work: func(
			n *Node, ctx context.Context, t *choirv1.Task, _ []*choirv1.RoundKey,
		) (bool, *pollResult) {
			return n.worker.Do(ctx, t, nil), nil
		},
		startRetention:   noRows,
		startBackground:  noRows,
		announceShutdown: func(*Node, context.Context, []*choirv1.RoundKey) {},
	}
	if d, ok := s.(dropOutSimulation); ok {
		e.enterStep = func(round uint64, step string) error {
			if d.Leaves(node, round, step) {
				return errDropOut
			}
			return nil
		}
	}
	return e
}

// dropOutSimulation is a Simulation whose nodes drop out of masked rounds midway.
type dropOutSimulation interface {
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
