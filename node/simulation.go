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

// Simulation drives the nodes of an experiment. These nodes run in one process and have no data of
// their own. They take turns to use a small number of training workspaces (see Slot). The
// Simulation supplies their examples and decides when and how much they train. Nodes call it
// concurrently.
type Simulation interface {
	// Part determines how a node participates in a round. `epochs` is the number of local epochs to
	// train, or 0 to use the job's setting. If `absent` is not empty, the node sends no update in
	// that round, and reports that text as its reason.
	Part(node, job string, round uint64) (epochs int, absent string)
	// Take waits for a free slot and fills it with the node's training examples. The node holds the
	// slot until it calls Return.
	Take(ctx context.Context, node string) (*Slot, error)
	// Computed is called after a node has trained in a round, with the resulting update or error.
	// The update is valid only during the call.
	//
	// If Computed returns nil, the node sends the update. If it returns a function, the node
	// releases its slot, calls that function, and sends the function's result instead. The function
	// may block until other nodes have trained.
	Computed(node string, round uint64, u *fedavg.Update,
		err error) (substitute func(ctx context.Context) (*fedavg.Update, error))
	// Return frees a slot.
	Return(p *Slot)
}

// Slot is a training workspace for simulated nodes. It holds the examples of the node that is
// training, and reusable buffers. The zero value has no examples.
type Slot struct {
	// X holds the training examples in row-major order, and Y their labels. Both are read-only
	// while a node holds the slot.
	X, Y    []float32
	Trainer *outside.Program // trainer of an external model; nil for other models
	// Steps holds this round's quantisation step sizes if the job uses the adaptive codec. The node
	// sets it before it calls Computed.
	Steps []int32

	inner training.Slot
}

// Saturated returns how many coordinates of the last update were outside the range of the
// quantisation grid.
func (p *Slot) Saturated() int { return p.inner.Saturated() }

// environment holds the behaviour that differs between a deployed and a simulated node. It is
// created once, by New.
type environment struct {
	host    training.Host
	tensors training.Tensors
	// epochClock is used to time training epochs, so that a slow node can train fewer of them. It
	// is nil in a simulation.
	epochClock func() time.Time
	// enterStep returns an error if the node should drop out of a masked round at this step.
	enterStep func(round uint64, step string) error

	// This function runs a task. Its results have the same meaning as those of the method
	// Node.work.
	work func(*Node, context.Context, *choirv1.Task, []*choirv1.RoundKey) (bool, *pollResult)
	// startRetention starts the background work that expires and erases rows. startBackground
	// starts all other background work on rows. Each returns a function that stops its work. In a
	// simulation, both do nothing.
	startRetention, startBackground func(n *Node, ctx context.Context) (stop func())
	announceShutdown                func(n *Node, ctx context.Context, finished []*choirv1.RoundKey)

	// All remaining fields are true for a deployed node and false for a simulated one.
	//
	// If `durable` is true, updates are stored on disk until they are acknowledged. The journal of
	// sent updates and the records of masked rounds are also synced to disk.
	durable bool
	// If keepTransfers is true, partial downloads and uploads are saved so that they can resume
	// after a restart.
	keepTransfers bool
	// If keepAllBlobs is true, downloaded blobs are cached for every job. Otherwise they are cached
	// only for jobs whose models are sent as diffs.
	keepAllBlobs bool
	// If probeSilence is true, the node checks whether a silent coordinator is alive, and switches
	// to another one if it is not.
	probeSilence bool
	// If shortenTasks is true, coordinators may send tasks without the data that the node already
	// has. They may also embed a small model in a task.
	shortenTasks bool
	// If reportCondition is true, polls include the node's live metrics, import times and disk
	// space.
	reportCondition bool
	// If reportUnfit is true, polls list the jobs whose requirements the node's data does not meet.
	reportUnfit bool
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
// process, and they have no stored rows. The simulation decides which nodes participate, and each
// round waits for all of them. The nodes therefore do not need to poll during a task or announce
// their shutdown.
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
