package simulate

import (
	"cmp"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/encoding/seeds"
	"choir.example/simulate/federation"

	"golang.org/x/sync/errgroup"
)

// asyncEngine simulates an asynchronous strategy, such as FedBuff, in simulated time. The cohort
// size is the number of nodes that train concurrently. Each node starts from the latest global
// model, and updates are aggregated in order of arrival.
//
// An update depends only on events before its node started training. Worker goroutines can
// therefore compute updates before their simulated arrival time, and the resulting models do not
// depend on the number of workers.
type asyncEngine struct {
	trial     *trial
	strategy  fedavg.Asynchronous
	workers   []*worker
	clock     float64
	global    []float32
	state     [][]float32 // state that the strategy keeps between updates of the global model
	version   int         // number of times that the global model has been updated
	running   taskQueue   // nodes that are training, and timers to look for available nodes
	busy      []bool      // whether each node is training, by node index
	started   uint64      // number of local trainings started so far
	lastStart float64     // clock time at which the last node started
	buffer    *fedavg.Sum
	// `arrived` holds the updates that have been received but not yet added to `buffer`. If the
	// experiment has an attack or a robust aggregation rule, updates stay here until the round is
	// complete. Both features need to see all updates of a round together.
	arrived        []*asyncTask
	pendingSummary roundSummary // statistics collected since the global model was last updated
}

// asyncTask is one local training on a node, from its start until its update arrives.
type asyncTask struct {
	participant
	number  uint64 // sequence number, in order of start time
	outcome nodeOutcome
	// wakeUp is true if this task is only a timer, with no training. When it expires, the engine
	// searches again for available nodes.
	wakeUp      bool
	model       []float32
	version     int // version of the model that the node started from
	arrivalTime float64
	update      *fedavg.Update // nil before training, and if training failed
	// `state` is the node's local state after this training. It is stored only when the update
	// arrives, because a resumed experiment repeats every training whose update had not arrived
	// yet.
	state     []byte
	err       error // training error; reported at the update's arrival time
	saturated int   // number of update coordinates outside the quantisation range
}

// taskQueue is a heap of tasks, ordered by arrival time.
type taskQueue []*asyncTask

func (q taskQueue) Len() int      { return len(q) }
func (q taskQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q taskQueue) Less(i, j int) bool {
	return q[i].before(q[j]) < 0
}
func (q *taskQueue) Push(f any) { *q = append(*q, f.(*asyncTask)) }
func (q *taskQueue) Pop() any {
	old := *q
	f := old[len(old)-1]
	*q = old[:len(old)-1]
	return f
}

// before orders tasks by arrival time, and breaks ties by start order.
func (f *asyncTask) before(g *asyncTask) int {
	return cmp.Or(cmp.Compare(f.arrivalTime, g.arrivalTime), cmp.Compare(f.number, g.number))
}

// checkAsynchronous checks the settings of an experiment with an asynchronous strategy. It rejects
// settings that work only with synchronous rounds.
func (c *cohortSampler) checkAsynchronous() error {
	t, s := c.trial, &c.trial.exp.Fleet
	strategy, ok := t.algorithm.Strategy.(fedavg.Asynchronous)
	if !ok {
		return nil
	}
	switch {
	case t.result.Fidelity == System:
		return errors.New("asynchronous strategies require the math fidelity, because the system " +
			"fidelity runs only synchronous rounds")
	case !s.modelsTime():
		return setting.Errorf("fleet",
			": asynchronous strategies require the speed or bandwidth setting, because arrival times "+
				"determine the order of updates")
	case s.OverSelection != 0 || s.Deadline != 0 || s.Interval != 0 || s.Least != 0:
		return setting.Errorf("fleet",
			": the settings \"over_selection\", \"deadline\", \"interval\" and \"least\" apply to "+
				"synchronous rounds only; remove them to use an asynchronous strategy")
	case t.exp.Cohort.Draw != "" && t.exp.Cohort.Draw != selectBySeed:
		return setting.Errorf("cohort.draw",
			" %s applies to synchronous rounds only; use %s with an asynchronous strategy",
			t.exp.Cohort.Draw, selectBySeed)
	case s.Dropout+s.lateShare() >= 1:
		return setting.Errorf("fleet.dropout",
			" (%v) and stragglers (%v) leave no updates; their sum must be below 1", s.Dropout,
			s.Stragglers)
	}
	if err := t.algorithm.CheckCohort(strategy.Buffer()); err != nil {
		return err
	}
	return t.checkBuffer(strategy.Buffer())
}

// lateShare returns the fraction of nodes whose updates are discarded because the nodes are
// stragglers.
func (s *FleetSettings) lateShare() float64 {
	if s.Partial {
		return 0
	}
	return s.Stragglers
}

// runAsync runs the experiment with an asynchronous strategy. Each update of the global model
// counts as one round.
func (t *trial) runAsync(ctx context.Context, strategy fedavg.Asynchronous) error {
	e, err := newSyncEngine(t)
	if err != nil {
		return err
	}
	a := &asyncEngine{trial: t, strategy: strategy, workers: e.workers, global: e.global,
		busy: make([]bool, len(t.parts)), buffer: fedavg.NewSum(t.algorithm.Shape())}
	t.summary = func(int) roundSummary {
		summary := a.pendingSummary
		summary.seconds = a.clock
		a.pendingSummary = roundSummary{}
		return summary
	}
	if s := t.cfg.Start; s != nil {
		if err := e.restore(s); err != nil {
			return err
		}
		if err := a.restore(s); err != nil {
			return err
		}
	}
	a.state = e.state
	for a.version < t.rounds {
		if err := a.startNodes(); err != nil {
			return err
		}
		if err := a.nextArrival(ctx); err != nil {
			return &roundError{a.version + 1, err}
		}
		if int(a.buffer.Count) < strategy.Buffer() {
			continue
		}
		e.global = a.global
		reached, err := t.finishRound(ctx, a.version, int(a.buffer.Count), a.global)
		if err != nil {
			return err
		}
		if reached {
			break
		}
		a.buffer = fedavg.NewSum(t.algorithm.Shape())
		if err := e.saveSnapshot(a.version, a.snapshot()); err != nil {
			return err
		}
	}
	return e.evaluatePersonal(ctx)
}

// startNodes starts nodes until the cohort is full or no idle node is available.
func (a *asyncEngine) startNodes() error {
	for len(a.running) < a.trial.cohortSize {
		rng := rand.New(rand.NewPCG(seeds.Derive("choir/start/v1", a.trial.cfg.Seed, jobName, a.started),
			0))
		node, found := a.drawIdle(rng)
		if !found {
			return a.scheduleWakeUp()
		}
		a.start(node)
	}
	return nil
}

// drawIdle picks a random node that is available and not training. After 32 failed draws, it scans
// the nodes in order from a random position.
func (a *asyncEngine) drawIdle(rng *rand.Rand) (node int, found bool) {
	nodes := len(a.busy)
	for range 32 {
		if node = rng.IntN(nodes); a.available(node) {
			return node, true
		}
	}
	from := rng.IntN(nodes)
	for i := range nodes {
		if node = (from + i) % nodes; a.available(node) {
			return node, true
		}
	}
	return 0, false
}

func (a *asyncEngine) available(node int) bool {
	t := a.trial
	return !a.busy[node] &&
		t.exp.Fleet.Availability.available(t.cfg.Seed, federation.NodeName(node), t.sampler.devices[node],
			a.clock)
}

// maxEmptyHours is the number of simulated hours that the engine waits for an available node before
// the run fails.
const maxEmptyHours = 10_000

// scheduleWakeUp schedules a new search for available nodes at the next full hour.
func (a *asyncEngine) scheduleWakeUp() error {
	if len(a.running) > 0 &&
		slices.ContainsFunc(a.running, func(f *asyncTask) bool { return f.wakeUp }) {
		return nil
	}
	if a.clock > a.lastStart+maxEmptyHours*3600 {
		return setting.Errorf("fleet.availability", ": no node was available for %d hours", maxEmptyHours)
	}
	heap.Push(&a.running,
		&asyncTask{wakeUp: true, number: a.started, arrivalTime: (math.Floor(a.clock/3600) + 1) * 3600})
	return nil
}

// start schedules a node to train from the current model.
func (a *asyncEngine) start(node int) {
	t, s := a.trial, &a.trial.exp.Fleet
	f := &asyncTask{participant: participant{name: federation.NodeName(node), node: node},
		number: a.started, model: a.global, version: a.version}
	seed := t.cfg.Seed
	switch {
	case drawUniform("choir/dropout/v1", seed, f.name, f.number) < s.Dropout:
		f.outcome = outcomeDropped
	case drawUniform("choir/straggler/v1", seed, f.name, f.number) >= s.Stragglers:
	case s.Partial:
		f.epochs = 1 + int(seeds.Derive("choir/epochs/v1", seed, f.name,
			f.number)%uint64(t.algorithm.Local.Epochs-1))
	default:
		f.outcome = outcomeLate
	}
	d := t.sampler.devices[node]
	epochs := cmp.Or(f.epochs, t.algorithm.Local.Epochs)
	f.arrivalTime = a.clock + d.transferSeconds(t.sampler.payload) +
		d.trainSeconds*float64(epochs*t.epochExamples(node, nil))
	a.busy[node], a.started, a.lastStart = true, a.started+1, a.clock
	a.pendingSummary.received += t.sampler.payload.down
	heap.Push(&a.running, f)
}

// nextArrival advances the clock to the next arrival and handles it.
func (a *asyncEngine) nextArrival(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	f := a.running[0]
	if f.needsTraining() {
		if err := a.trainNext(ctx); err != nil {
			return err
		}
	}
	if f.err != nil {
		return fmt.Errorf("%s: %w", f.name, f.err)
	}
	heap.Pop(&a.running)
	a.clock = f.arrivalTime
	if f.wakeUp {
		return nil
	}
	a.busy[f.node] = false
	switch f.outcome {
	case outcomeDropped:
		a.pendingSummary.dropped++
		return nil
	case outcomeLate:
		a.pendingSummary.late++
		return nil
	}
	a.trial.trainers.storeState(f.node, f.state)
	return a.receive(f)
}

// needsTraining reports whether the task's update still has to be computed. It is false for a
// timer, and for a node that drops out or is late.
func (f *asyncTask) needsTraining() bool {
	return f.outcome == outcomeOnTime && !f.wakeUp && f.update == nil && f.err == nil
}

// tasksPerWorker is the number of nodes that each worker goroutine trains, on average, before
// simulated time advances. With several nodes per worker, one slow training does not leave the
// other workers idle.
const tasksPerWorker = 4

// trainNext uses all workers to train the nodes whose updates arrive next.
func (a *asyncEngine) trainNext(ctx context.Context) error {
	var next []*asyncTask
	for _, f := range a.running {
		if f.needsTraining() {
			next = append(next, f)
		}
	}
	slices.SortFunc(next, (*asyncTask).before)
	next = next[:min(len(next), tasksPerWorker*len(a.workers))]
	var taken atomic.Int64
	g, ctx := errgroup.WithContext(ctx)
	for _, w := range a.workers {
		g.Go(func() error {
			for {
				i := int(taken.Add(1)) - 1
				if i >= len(next) {
					return nil
				}
				if err := w.trainTask(ctx, next[i]); err != nil {
					return err
				}
			}
		})
	}
	return g.Wait()
}

// trainTask trains one node. It returns only context errors; other errors are stored in the task.
func (w *worker) trainTask(ctx context.Context, f *asyncTask) error {
	t := w.trial
	w.loadExamples("train", f.node, t.parts[f.node])
	// An asynchronous task belongs to no round, but its learning rate follows its model's version.
	var round uint64
	if t.exp.Local.RoundDecay != 0 {
		round = uint64(f.version + 1)
	}
	u, state, err := w.update(ctx, f.node, fedavg.Work{
		Global: f.model, X: w.x, Y: w.y, Source: w.source, Epochs: f.epochs, Round: round,
		Seed: seeds.Derive("choir/node/v1", t.cfg.Seed, f.name, f.number),
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		f.err = err
		return nil
	}
	f.update, f.state, f.saturated = u.Clone(), state, w.client.Saturated()
	return nil
}
