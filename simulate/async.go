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

// asyncEngine runs an asynchronous strategy on the virtual clock. As many nodes train at a time as
// the cohort has. Each starts from the newest model, and the server takes updates in order of
// arrival. An update depends only on what happened before its node started, so workers train
// several nodes ahead of the clock, and the models are the same for any number of workers.
type asyncEngine struct {
	trial     *trial
	strategy  fedavg.Asynchronous
	workers   []*worker
	clock     float64
	global    []float32
	state     [][]float32 // server state
	version   int         // server steps so far
	running   taskQueue   // nodes that train, and wake-ups
	busy      []bool      // by node index
	started   uint64      // nodes started so far
	lastStart float64     // clock time at which the last node started
	buffer    *fedavg.Sum
	// updates that enter the buffer together, because Byzantine nodes or a rule must see all of them
	arrived        []*asyncTask
	pendingSummary roundSummary // since the last server step
}

// asyncTask is one node's training, from its start to the arrival of its update.
type asyncTask struct {
	participant
	number      uint64 // of the task, in order of start
	outcome     nodeOutcome
	wakeUp      bool // no training: time to look again for available nodes
	model       []float32
	version     int // version of model
	arrivalTime float64
	update      *fedavg.Update // nil before training, and if training failed
	state       []byte         // the trainer's, after training; kept on arrival, as a resumed run trains again
	err         error          // why there is no update; reported when it would arrive
	saturated   int            // coordinates of the update outside the grid
}

// taskQueue is a heap of tasks; the next arrival comes first.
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

// before orders tasks by arrival, and tasks that arrive at the same time by start.
func (f *asyncTask) before(g *asyncTask) int {
	return cmp.Or(cmp.Compare(f.arrivalTime, g.arrivalTime), cmp.Compare(f.number, g.number))
}

// checkAsynchronous refuses settings that only make sense in rounds if the strategy is
// asynchronous.
func (c *cohortSampler) checkAsynchronous() error {
	t, s := c.trial, &c.trial.exp.Fleet
	strategy, ok := t.algorithm.Strategy.(fedavg.Asynchronous)
	if !ok {
		return nil
	}
	switch {
	case t.result.Fidelity == System:
		return errors.New("asynchronous strategies need fidelity math: fidelity system works in rounds")
	case !s.modelsTime():
		return setting.Errorf("fleet",
			": asynchronous strategies need speed or bandwidth: arrival times decide the order of updates")
	case s.OverSelection != 0 || s.Deadline != 0 || s.Interval != 0 || s.Least != 0:
		return setting.Errorf("fleet",
			": over_selection, deadline, interval and least need rounds, which an asynchronous strategy does not have; remove them")
	case t.exp.Cohort.Draw == selectByNumPy:
		return setting.Errorf("cohort.draw",
			" %s needs rounds, which an asynchronous strategy does not have; want %s", selectByNumPy,
			selectBySeed)
	case s.Dropout+s.lateShare() >= 1:
		return setting.Errorf("fleet.dropout",
			" of %v and stragglers of %v leave no updates; their sum must be below 1", s.Dropout,
			s.Stragglers)
	}
	if err := t.algorithm.CheckCohort(strategy.Buffer()); err != nil {
		return err
	}
	return t.checkBuffer(strategy.Buffer())
}

// lateShare is the share of nodes whose updates come too late because they straggle.
func (s *FleetSettings) lateShare() float64 {
	if s.Partial {
		return 0
	}
	return s.Stragglers
}

// runAsync runs the trial with an asynchronous strategy. A server step counts as a round.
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

// startNodes starts nodes until the cohort is full or no free node is available.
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

// drawIdle draws a node that is available and not training. After 32 misses it takes the next such
// node after a random one.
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

// maxEmptyHours is how long the engine waits for an available node before the run fails.
const maxEmptyHours = 10_000

// scheduleWakeUp schedules another look for available nodes at the next full hour.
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

// start makes a node train from the current model.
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
		d.trainSeconds*float64(epochs*len(t.parts[node]))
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

// needsTraining reports whether a worker still has to train the node.
func (f *asyncTask) needsTraining() bool {
	return f.outcome == outcomeOnTime && !f.wakeUp && f.update == nil && f.err == nil
}

// tasksPerWorker is how many nodes each worker trains before the clock advances, so that a slow
// node does not keep the other workers waiting.
const tasksPerWorker = 4

// trainNext trains the nodes that arrive next, on all workers.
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

// trainTask trains one node. It returns only errors of ctx; other errors belong to the task.
func (w *worker) trainTask(ctx context.Context, f *asyncTask) error {
	t := w.trial
	w.loadExamples("train", f.node, t.parts[f.node])
	u, state, err := w.update(ctx, f.node, fedavg.Work{
		Global: f.model, X: w.x, Y: w.y, Source: w.source, Epochs: f.epochs,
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
