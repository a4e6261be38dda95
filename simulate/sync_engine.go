package simulate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"choir.example/fedavg"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/job/family"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/job/trainer"
	"choir.example/internal/secagg"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// runMath runs the experiment without real nodes or coordinators (fidelity: math). It directly
// calls the functions that they use for training and aggregation.
func (t *trial) runMath(ctx context.Context) error {
	if strategy, ok := t.algorithm.Strategy.(fedavg.Asynchronous); ok {
		return t.runAsync(ctx, strategy)
	}
	e, err := newSyncEngine(t)
	if err != nil {
		return err
	}
	first := 1
	if s := t.cfg.Start; s != nil {
		if err := e.restore(s); err != nil {
			return err
		}
		first = s.Round + 1
	}
	defer t.strategy.close()
	if e.global, err = t.strategy.start(ctx, e.global); err != nil {
		return err
	}
	for round := first; round <= t.rounds; round++ {
		counted, err := e.round(ctx, round)
		if err == nil {
			err = e.endStrategyRound(ctx)
		}
		if err != nil {
			return &roundError{round, err}
		}
		reached, err := t.finishRound(ctx, round, counted, e.global)
		if err != nil {
			return err
		}
		if reached {
			break
		}
		if err := e.saveSnapshot(round, nil); err != nil {
			return err
		}
	}
	if err := t.selectFinalModel(ctx); err != nil {
		return err
	}
	if t.validator != nil {
		e.global = t.lastModel
	}
	return e.evaluatePersonal(ctx)
}

// syncEngine runs synchronous rounds, and holds the state that persists between them.
type syncEngine struct {
	trial   *trial
	workers []*worker
	global  []float32
	// Nodes train from this approximation of the global model. It is nil if they train from the
	// exact global model.
	shadow       []float32
	state        [][]float32    // state that the strategy keeps on the coordinators between rounds
	steps        []int32        // step sizes of the next round's adaptive quantisation grid
	tiles        *tiles.Plan    // the next round's tiles, unless that round has none
	wraps        int            // number of overflows since the last round that had a result
	clientStates *clientStates  // the strategy's state on each node
	caches       []fedavg.Cache // each node's cached results from earlier rounds, by node index
	strategy     *strategyState // an external strategy's state after the last round

	total *tiles.Accumulator // memory for the direct sums of all rounds; nil before the first
}

func newSyncEngine(t *trial) (*syncEngine, error) {
	e := &syncEngine{trial: t, global: t.initialParams(),
		state: t.algorithm.FirstState(), clientStates: &clientStates{byNode: map[int][][]float32{}},
		caches: make([]fedavg.Cache, len(t.parts))}
	for i := range t.cfg.Workers {
		w := &worker{trial: t, program: t.trainers.program(i)}
		var err error
		if w.client, err = fedavg.NewClient(w.algorithm()); err != nil {
			return nil, err
		}
		e.workers = append(e.workers, w)
	}
	t.engine = e
	return e, nil
}

// round runs one round and returns the number of updates that were aggregated.
func (e *syncEngine) round(ctx context.Context, number int) (counted int, err error) {
	t := e.trial
	if err := t.strategy.selectNodes(ctx, number, e.global); err != nil {
		return 0, err
	}
	plan := t.participation(number)
	drawn := plan.trainingNodes()
	if len(drawn) == 0 || plan.err != nil {
		// The round is skipped or its settings are invalid, so the model stays unchanged.
		return 0, plan.err
	}
	kept, commit := e.stageStates()
	m := &mathRound{
		number: number, seed: t.seed(number), global: e.global, shared: t.algorithm.Shared(e.state),
		sampled: drawn, errs: make([]error, len(drawn)), clientStates: e.clientStates, caches: e.caches,
		steps: e.steps, stagedStates: kept,
	}
	if t.algorithm.Tiles(uint64(number)) {
		if m.tiles = e.tiles; m.tiles == nil {
			m.tiles = t.algorithm.Widened(t.newPlan(e.global), 0)
		}
	}
	file, err := e.startFromShadow(m)
	if err != nil {
		return 0, err
	}
	if err := e.prepareDirectSum(m); err != nil {
		return 0, err
	}
	next, err := m.run(ctx, t, e.workers, e.state)
	if t.overflowed = errors.Is(err, secagg.ErrWrapped); t.overflowed {
		e.steps = nil
		e.wraps++
		if m.tiles != nil {
			e.tiles = t.algorithm.Widened(m.tiles, e.wraps)
		}
		return 0, nil
	} else if err != nil {
		return 0, err
	}
	commit()
	e.global, e.steps = next, m.nextSteps
	e.tiles = m.tiles
	e.wraps = 0
	if e.tiles != nil {
		e.tiles = t.algorithm.PlanAfter(e.tiles, m.sizes, t.external(), e.global)
	}
	return len(plan.counted()), e.updateShadow(number, file, e.tiles)
}

// newPlan returns the tiles for training a model with the given parameters.
func (t *trial) newPlan(params []float32) *tiles.Plan {
	return t.algorithm.NewPlan(t.external(), params)
}

// external describes a trainer's model. It returns nil for other models.
func (t *trial) external() *model.External {
	if t.trainers == nil {
		return nil
	}
	return t.trainers.initialParams.External
}

// mathRound is the state of one round with the Math fidelity.
type mathRound struct {
	number       int
	seed         uint64
	global       []float32
	start        []float32 // model that nodes train from: the global model or its approximation
	shared       [][]float32
	sampled      []participant
	clientStates *clientStates
	// stagedStates receives each node's new strategy state. These new states may be discarded if
	// the round is void; see stageStates.
	stagedStates    *clientStates
	caches          []fedavg.Cache
	next            atomic.Int64 // index in `sampled` of the next node to train
	errs            []error      // each node's error, in the same order as `sampled`
	updates         []fedavg.Named
	needsAllUpdates bool // if true, workers keep each update instead of summing them

	steps, nextSteps []int32     // adaptive quantisation step sizes for this round and the next
	tiles            *tiles.Plan // nil if the updates lie on one grid
	sizes            tiles.Sizes // the sizes of the tiles in a masked round's sums

	// total receives the updates' tiles, unless they are encoded. A trainer's go through direct.
	total  *tiles.Accumulator
	direct *trainer.Sum
}

// run trains all sampled nodes and aggregates their updates into the next model.
func (m *mathRound) run(
	ctx context.Context, t *trial, workers []*worker, state [][]float32,
) ([]float32, error) {
	// Normally each worker adds every update to its sum immediately. Keep the individual updates
	// instead if a later step needs them. For example, a simulated attack must see all updates
	// before they are summed, and secure aggregation needs all their weights.
	if m.needsAllUpdates = t.attack != nil || t.aggregator.needsAllUpdates(); m.needsAllUpdates || t.algorithm.Each() {
		m.updates = make([]fedavg.Named, len(m.sampled))
	}
	var training sync.WaitGroup
	sums := make([]*fedavg.Sum, len(workers))
	uncollected := make([]error, len(workers))
	for i, w := range workers {
		training.Go(func() {
			sums[i] = w.train(ctx, m)
			uncollected[i] = w.collect(ctx, m.number)
		})
	}
	training.Wait()
	for i, err := range m.errs {
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.sampled[i].name, err)
		}
	}
	if err := cmp.Or(uncollected...); err != nil {
		return nil, err
	}
	if t.strategy.replacesSum(m) {
		return t.strategy.aggregate(ctx, m)
	}
	for _, s := range sums[1:] {
		if err := sums[0].Merge(s); err != nil {
			return nil, err
		}
	}
	if m.total != nil {
		sums[0].Tiles = m.total.Sum
	}
	c := fedavg.Counted{Sum: sums[0], Fleet: len(t.parts), Seed: m.seed, Round: uint64(m.number)}
	var err error
	if m.needsAllUpdates {
		if c.Sum, err = m.addCollected(t, workers[0]); err != nil {
			return nil, err
		}
	}
	c.Sum, c.Each = t.noiseSum(c.Sum, c.Round), m.updates
	if t.algorithm.Trusts() {
		work := fedavg.Work{Global: m.global, Shared: m.shared, Steps: m.steps, Round: c.Round,
			Tiles: m.tiles,
			Seed:  seeds.Derive("choir/trusted/v1", m.seed, "", uint64(m.number))}
		if c.Trusted, err = workers[0].rootUpdate(ctx, work); err != nil {
			return nil, err
		}
	}
	a := t.algorithm.InTiles(m.tiles).At(m.steps)
	// Choose the step sizes of the next round's quantisation grid. Skip this in a masked round,
	// where the aggregator has already chosen them.
	if !t.masks().On {
		m.nextSteps = a.NextSteps(c.Round, c.Sum)
	}
	if t.strategy.aggregates(m) {
		return t.strategy.aggregate(ctx, m)
	}
	return a.Combine(m.global, state, c)
}

// addCollected lets the Byzantine nodes forge their updates, and then sums all updates.
func (m *mathRound) addCollected(t *trial, w *worker) (*fedavg.Sum, error) {
	if t.attack != nil {
		if err := t.forge(m.number, m.steps, m.updates); err != nil {
			return nil, err
		}
	}
	for i, u := range m.updates {
		if err := t.strategy.add(m, w, m.sampled[i], u.Update); err != nil {
			return nil, err
		}
	}
	sum, sent, err := t.aggregator.add(m)
	t.sent.Add(sent)
	if !t.algorithm.Each() {
		m.updates = nil
	}
	return sum, err
}

// rootUpdate computes the trusted update that some robust aggregation rules need. It trains as a
// node would, but on the labelled examples that were reserved for the coordinators (the root data
// set).
func (w *worker) rootUpdate(ctx context.Context, work fedavg.Work) (*fedavg.Update, error) {
	t, set := w.trial, &w.trial.data.Train
	w.x, w.y = w.x[:0], w.y[:0]
	for _, e := range t.rootData {
		w.x = t.appendFeatures(w.x, e)
		w.y = append(w.y, set.Y[int(e)*set.Targets:][:set.Targets]...)
	}
	work.X, work.Y = w.x, w.y
	u, err := w.client.Update(ctx, work)
	if err != nil {
		return nil, fmt.Errorf("compute the server's trusted update: %w", err)
	}
	return u, nil
}

// worker trains nodes one after another, in its own goroutine.
type worker struct {
	trial   *trial
	client  *fedavg.Client
	program *trainer.Program // trainer process of an external model; nil for other models
	sum     *fedavg.Sum
	x, y    []float32
	// If features are computed one batch at a time, the training examples come from this source
	// instead of from x and y.
	source model.Source

	// With an external strategy: the current node's assignment, and a buffer for its delta.
	assignment *assignment
	delta      []float32

	// The round's direct sum, or nil, and the sizes of the last update's chunks.
	direct     *trainer.Sum
	chunkSizes []int
}

// train takes nodes from the round's shared queue and trains them until the queue is empty. It
// returns the sum of their updates, or nil if the round needs none.
//
// After a node fails, no worker takes another node. The queue is ordered, so all earlier nodes have
// already been taken and will finish. The first failure in queue order is therefore the same for
// any number of workers.
func (w *worker) train(ctx context.Context, m *mathRound) *fedavg.Sum {
	w.sum = nil
	w.direct = m.direct
	if !w.trial.strategy.replacesSum(m) {
		w.sum = fedavg.NewSum(w.trial.algorithm.InTiles(m.tiles).ShapeIn(uint64(m.number)))
	}
	for {
		i := int(m.next.Add(1)) - 1
		if i >= len(m.sampled) {
			return w.sum
		}
		p := m.sampled[i]
		w.assignment = p.assignment
		w.loadExamples("train", p.node, w.trial.parts[p.node])
		w.trial.markCalibration(&m.caches[p.node], p.node)
		u, state, err := w.update(ctx, p.node, fedavg.Work{
			Global: m.start, Shared: m.shared, Memory: m.clientStates.get(p.node), X: w.x, Y: w.y,
			Source: w.source, Epochs: p.epochs, Round: uint64(m.number), Cache: &m.caches[p.node],
			Seed: w.trial.nodeSeed(m.number, p.name), Steps: m.steps, Tiles: m.tiles,
			Direct: m.total != nil,
		})
		if mechanism.Central(w.trial.exp.Privacy) &&
			(errors.Is(err, model.ErrDiverged) || errors.Is(err, model.ErrEmpty)) {
			u, err = protect.Zeros(w.trial.algorithm.ShapeIn(uint64(m.number))), nil
		}
		if err == nil && !m.needsAllUpdates {
			err = w.add(m, p, u)
		}
		if err != nil {
			m.errs[i] = err
			m.next.Store(int64(len(m.sampled)))
			return w.sum
		}
		w.trial.trainers.storeState(p.node, state)
		if !p.lost {
			m.stagedStates.put(p.node, w.client.Memory())
			w.trial.saturated.Add(int64(w.client.Saturated()))
			w.trial.trainers.count(w.trial.trainers.reportOf(p.name))
		}
		if m.updates != nil {
			m.updates[i] = fedavg.Named{Node: p.name, Update: u.Clone()}
		}
	}
}

// add counts an update's size, and adds the update to the worker's sum and the external strategy.
func (w *worker) add(m *mathRound, p participant, u *fedavg.Update) error {
	if m.total != nil {
		return w.addDirect(m, u)
	}
	w.trial.sent.Add(int64(u.Bytes()))
	if err := w.trial.strategy.add(m, w, p, u); err != nil || w.sum == nil {
		return err
	}
	return w.sum.AddWithin(u, w.client.Changed())
}

// loadExamples copies a node's examples into w.x and w.y, applying any distortion and poisoning. If
// features are computed per batch, it provides the training examples through w.source instead.
func (w *worker) loadExamples(part string, node int, examples []int32) {
	if w.trial.exp.usesTrainerData() {
		return
	}
	w.source = nil
	if t := w.trial; t.data.ByBatch() && part == "train" && !t.isByzantine(node) {
		w.x, w.y, w.source = w.x[:0], w.y[:0], datasets.NewSource(t.data.Statistics, t.rowsOf(node))
		return
	}
	w.x, w.y = w.trial.appendExamples(part, node, examples, w.x[:0], w.y[:0])
}

// clientStates holds the state that a stateful strategy keeps on each node between rounds.
type clientStates struct {
	mu     sync.Mutex // guards byNode
	byNode map[int][][]float32
}

// get returns the strategy's state on a node, or nil if no update from that node has been
// aggregated yet.
func (m *clientStates) get(node int) [][]float32 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.byNode[node]
}

// put saves a copy of one node's strategy state. It is called for nodes whose updates are
// aggregated.
func (m *clientStates) put(node int, memory [][]float32) {
	if len(memory) == 0 {
		return
	}
	old := m.get(node)
	if old == nil {
		old = make([][]float32, len(memory))
	}
	for i, v := range memory {
		old[i] = append(old[i][:0], v...)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.byNode[node] = old
}

// markCalibration makes trees reserve whole periods for their prediction interval, as a node does.
func (t *trial) markCalibration(cache *fedavg.Cache, node int) {
	periods := schemas.PeriodsOf(t.data.Schema)
	if periods.Exist() && t.data.TrainRows != nil && family.Calibration(cache) == nil {
		family.SetCalibration(cache, new(periods.AppendCalibration(nil, t.rowsOf(node)...)))
	}
}
