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

// Simulation drives the nodes of an experiment. These nodes run in one process, have no data of
// their own, and share a small number of training slots. The Simulation supplies their examples and
// decides when and how much they train. Nodes call it concurrently.
type Simulation = Lab

// Lab is the former name of Simulation. The interface is still declared under this name, because
// fields in other packages have this type.
//
// Deprecated: Use Simulation.
type Lab interface {
	// Part returns the number of local epochs that a node trains in a round; 0 means the job's
	// setting. A non-empty second result (absent) is the reason why the node sends no update in
	// that round.
	Part(node, job string, round uint64) (epochs int, absent string)
	// Take waits for a free slot and fills it with the node's training examples. The node holds the
	// slot until it calls Return.
	Take(ctx context.Context, node string) (*Slot, error)
	// Computed is called after a node has trained in a round, with its update u or with the error.
	// The update is valid only during the call. If Computed returns nil, the node sends u. If it
	// returns a function, the node releases its slot and sends that function's result instead. The
	// function may wait for other nodes.
	Computed(node string, round uint64, u *fedavg.Update,
		err error) (substitute func(ctx context.Context) (*fedavg.Update, error))
	// Return frees a slot.
	Return(p *Slot)
}

// Slot holds the examples of a node while it trains, and buffers that the next training reuses.
// The zero value has no examples.
type Slot struct {
	// X holds the training examples in row-major order, and Y their labels. Both are read-only
	// while a node holds the slot.
	X, Y    []float32
	Trainer *outside.Program // trainer of an external model; nil for other models
	Steps   []int32          // step sizes of the adaptive codec in this round; set by the node

	inner training.Slot
}

// Saturated returns how many coordinates of the last update were outside the range of the
// quantisation grid.
func (p *Slot) Saturated() int { return p.inner.Saturated() }

// Place is the former name of Slot.
//
// Deprecated: Use Slot.
type Place = Slot

// environment holds the behaviour that differs between a deployed and a simulated node. It is
// created once, by New.
type environment struct {
	host       training.Host
	tensors    training.Tensors
	epochClock func() time.Time // times the epochs, so that a slow node trains fewer; may be nil
	// enterStep returns an error if the node should drop out of a masked round at this step.
	enterStep func(round uint64, step string) error

	// work implements Node.work.
	work func(*Node, context.Context, *choirv1.Task, []*choirv1.RoundKey) (bool, *pollResult)
	// startRetention and startBackground run background work on the node's rows until stop is
	// called.
	startRetention, startBackground func(n *Node, ctx context.Context) (stop func())
	announceShutdown                func(n *Node, ctx context.Context, finished []*choirv1.RoundKey)

	// Options for other components.
	durable         bool // keep the spool on disk; sync the journal and masked-round records
	keepTransfers   bool // resume transfers after a restart
	keepAllBlobs    bool // keep fetched blobs even if no delta download needs them
	probeSilence    bool // switch away from a coordinator that stops responding
	shortenTasks    bool // tasks omit data that the node already has, and embed small models
	reportCondition bool // polls include live metrics, import times and disk space
	reportUnfit     bool // polls list the jobs that are incompatible with the node's data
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

var errDropOut = &masking.Refusal{Err: errors.New("the experiment simulates a dropout of the node")}

// simulatedEnvironment returns the environment of a node in a simulation. Many such nodes share one
// process, and they have no stored rows. The simulation decides which nodes participate and rounds
// wait for all of them, so the nodes do not poll during a task or announce their shutdown.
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

// simulatedHost runs one node's training in the slots of a simulation.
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

// Run calls compute directly. A simulated node serves no predictions, so it does not need a
// low-priority thread.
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
