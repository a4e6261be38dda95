package simulate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/job/trainer"
	"choir.example/internal/kernel"
	"choir.example/model"
)

// externalStrategy is a strategy whose server side is the user's program. In each round the engine
// calls selectNodes, then add for each update, and then aggregate. Methods that say so do nothing
// on a nil receiver, which stands for a built-in strategy.
type externalStrategy struct {
	fedavg.FedAvg // declares the shape of the updates; its Server is never called

	trial    *trial
	program  trainer.Strategy
	trained  []model.Range // the parameters that nodes train, and that the program sees
	vector   []float32     // buffer for those parameters
	hasModel bool          // whether the program computed the current model, and so needs no copy
}

func newExternalStrategy(t *trial) *externalStrategy {
	s := t.exp.Strategy
	cfg := trainer.Config{Command: s.Command, Dir: s.Dir, Env: singleThreaded()}
	p := trainer.New(cfg)
	p.Output = t.output("strategy")
	return &externalStrategy{trial: t, program: trainer.Strategy{Program: p}}
}

// setUp starts the program and describes the run to it.
func (s *externalStrategy) setUp(ctx context.Context) error {
	t := s.trial
	setup := trainer.Setup{Settings: t.exp.Strategy.Settings, Examples: make([]int, len(t.parts))}
	if !t.exp.lacksExampleCount() {
		for i, part := range t.parts {
			setup.Examples[i] = len(part)
		}
	}
	network := cmp.Or(t.algorithm.Network.Trained(), t.algorithm.Network)
	if t.trainers != nil {
		var err error
		if setup.Source, err = filepath.Abs(t.exp.Architecture.Model); err != nil {
			return err
		}
		setup.External, s.trained = t.trainers.initialParams, []model.Range{{To: network.Size()}}
		return s.program.SetUp(ctx, setup)
	}
	for _, tensor := range network.Tensors() {
		if !tensor.Frozen {
			setup.Tensors = append(setup.Tensors, trainer.Tensor{Name: tensor.Name, Shape: tensor.Shape})
			s.trained = append(s.trained, model.Range{From: tensor.Offset, To: tensor.Offset + tensor.Len()})
		}
	}
	return s.program.SetUp(ctx, setup)
}

// start starts or resumes the program, and returns the model for the next round. s may be nil.
func (s *externalStrategy) start(ctx context.Context, params []float32) ([]float32, error) {
	if s == nil {
		return params, nil
	}
	if err := s.setUp(ctx); err != nil {
		return nil, err
	}
	if from := s.trial.cfg.Start; from != nil {
		return params, s.restore(ctx, from)
	}
	if err := s.program.Start(ctx, s.trial.seed(0), s.gather(params)); err != nil {
		return nil, err
	}
	return s.merged(params), nil
}

// merged returns a copy of params with the trained parameters that the program last returned.
func (s *externalStrategy) merged(params []float32) []float32 {
	params, vector := slices.Clone(params), s.vector
	for _, r := range s.trained {
		vector = vector[copy(params[r.From:r.To], vector):]
	}
	return params
}

// gather returns the trained parameters. The result is valid until the next call.
func (s *externalStrategy) gather(params []float32) []float32 {
	s.vector = s.vector[:0]
	for _, r := range s.trained {
		s.vector = append(s.vector, params[r.From:r.To]...)
	}
	return s.vector
}

// selectNodes has the program select the nodes of the next round, and plans that round. s may be
// nil.
func (s *externalStrategy) selectNodes(ctx context.Context, round int, params []float32) error {
	if s == nil {
		return nil
	}
	t := s.trial
	available, sampled, goal := t.sampler.drawNext()
	from := trainer.Candidates{Available: t.indices(available), Sampled: t.indices(sampled)}
	var vector []float32
	if !s.hasModel {
		vector = s.gather(params)
	}
	s.hasModel = false
	selected, err := s.program.Select(ctx, uint64(round), t.seed(round), vector, from)
	if err != nil {
		return err
	}
	var drawn []string
	assignments := map[int]*assignment{}
	for _, c := range selected {
		_, isAvailable := slices.BinarySearch(from.Available, c.Client)
		if !isAvailable {
			return fmt.Errorf("the strategy selected client %d, which is not in server.available", c.Client)
		}
		if assignments[c.Client] != nil {
			return fmt.Errorf("the strategy selected client %d twice", c.Client)
		}
		if assignments[c.Client], err = t.newAssignment(c.Settings); err != nil {
			return fmt.Errorf("the strategy's settings for client %d: %w", c.Client, err)
		}
		drawn = append(drawn, t.names[c.Client])
	}
	if t.exp.Fleet.OverSelection == 0 {
		goal = len(drawn)
	}
	t.sampler.planNext(drawn, goal, assignments)
	if len(drawn) == 0 && len(available) > 0 {
		t.sampler.last.skipReason = "the strategy selected no clients"
	}
	return nil
}

func (t *trial) indices(names []string) []int {
	indices := make([]int, len(names))
	for i, name := range names {
		indices[i] = t.nodeIndex[name]
	}
	return indices
}

// aggregates reports whether the program aggregates a round. It does not see the round in which a
// recommender counts item pairs. s may be nil.
func (s *externalStrategy) aggregates(m *mathRound) bool {
	return s != nil && !s.trial.algorithm.Counts(uint64(m.number))
}

// replacesSum reports whether a round needs no sum of its updates. The adaptive codec and
// attacks need one even if the program aggregates. s may be nil.
func (s *externalStrategy) replacesSum(m *mathRound) bool {
	return s.aggregates(m) && !s.trial.algorithm.Adaptive && !m.needsAllUpdates
}

// add stores a node's update for the program. Workers call it concurrently. s may be nil.
func (s *externalStrategy) add(m *mathRound, w *worker, p participant, u *fedavg.Update) error {
	if !s.aggregates(m) {
		return nil
	}
	if w.delta == nil {
		w.delta = make([]float32, s.trial.algorithm.Size())
	}
	if m.tiles == nil {
		kernel.FromFixed(w.delta, u.Vectors[0], s.trial.algorithm.At(m.steps).GridOf(0).Step())
	} else if err := m.tiles.Values(u.Tiles, 0, w.delta); err != nil {
		return err
	}
	for k, v := range p.assignment.runningStats {
		w.delta[k] = v - m.global[k]
	}
	c := trainer.Contribution{Client: p.node, Weight: u.Weight, Metrics: p.assignment.metrics}
	return s.program.Add(c, w.delta)
}

// aggregate has the program compute the next model.
func (s *externalStrategy) aggregate(ctx context.Context, m *mathRound) ([]float32, error) {
	if err := s.program.Aggregate(ctx, s.vector); err != nil {
		return nil, err
	}
	s.hasModel = true
	return s.merged(m.global), nil
}

// endStrategyRound records an external strategy's metrics and warnings, and fetches its state if
// the run keeps snapshots.
func (e *syncEngine) endStrategyRound(ctx context.Context) error {
	t := e.trial
	if t.strategy == nil {
		return nil
	}
	report, err := t.strategy.program.Report(ctx)
	if err != nil {
		return err
	}
	for name, value := range report.Metrics {
		t.recordMetric("server."+name, value)
	}
	for _, text := range report.Warnings {
		t.warn(text)
	}
	if t.cfg.Keep == nil {
		return nil
	}
	state, err := t.strategy.program.Save(ctx)
	if err != nil {
		return err
	}
	e.strategy = &strategyState{len(state), maps.Clone(t.sampler.lastSampled), state}
	return nil
}

// close stops the program. s may be nil.
func (s *externalStrategy) close() {
	if s != nil {
		_ = s.program.Close() // at worst, temporary files remain
	}
}

// strategyState is an external strategy's part of a snapshot. It includes the sampler's state,
// because the program's earlier selections cannot be derived from the seed.
type strategyState struct {
	Bytes       int         `json:"bytes"` // length of program
	LastSampled map[int]int `json:"last_sampled,omitempty"`
	program     []byte
}

func (s *externalStrategy) restore(ctx context.Context, from *Snapshot) error {
	if from.strategy == nil {
		return errSnapshotMismatch
	}
	sampler := s.trial.sampler
	sampler.last = participation{number: from.Round, end: from.Result.VirtualSeconds}
	sampler.lastSampled = map[int]int{}
	maps.Copy(sampler.lastSampled, from.strategy.LastSampled)
	return s.program.Restore(ctx, from.strategy.program)
}

// cutFrom takes the program's state from the end of a snapshot's body. s may be nil.
func (s *strategyState) cutFrom(body []byte) (rest []byte, _ error) {
	if s == nil {
		return body, nil
	}
	if s.Bytes < 0 || s.Bytes > len(body) {
		return nil, errTorn
	}
	s.program = slices.Clone(body[len(body)-s.Bytes:])
	return body[:len(body)-s.Bytes], nil
}
