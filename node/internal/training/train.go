package training

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/basket"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/seeds"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/family"
	"choir.example/internal/platform/memory"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// statistics computes the sums over the training rows that preprocessing needs.
func (w *Trainer) statistics(ctx context.Context, s *ParsedJob) (*fedavg.Update, error) {
	if err := w.watchColumns(ctx, s, nil); err != nil {
		return nil, err
	}
	sums, rows, err := w.rows.Statistics(s.spec.WeightCap)
	if err != nil {
		return nil, err
	}
	if w.Columns != nil {
		w.Columns.RecordSums(s.spec.Name, sums)
	}
	return &fedavg.Update{Scalars: sums, Weight: rows}, nil
}

// train runs local training and returns the update. The update contains the change in the
// parameters, rounded to the job's quantisation grid, and any other values that the strategy sends.
//
// The `begin` callback must store the model and the examples in its argument, and return the
// model's evaluation before training. In a private job, the privacy budget is charged (by
// guard.settle) before anything is saved or reported.
func (w *Trainer) train(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
	begin func(*fedavg.Work) (model.Evaluation, error),
) (*fedavg.Update, error) {
	w.epochTimes.begin(w.EpochClock)
	work := fedavg.Work{Seed: NodeSeed(t, w.Name), Round: t.Key.Round, Steps: t.Steps, Pause: w.Pause}
	work.Tiles = s.ForTask(t).Plan()
	before, err := begin(&work)
	if err != nil {
		return nil, err
	}
	if work.Shared, err = w.fetchServerState(ctx, t, s); err != nil {
		return nil, err
	}
	needs := s.Strategy.Needs()
	if needs.Memory > 0 {
		if work.Memory, err = w.StrategyState.load(s.spec, needs.Memory, s.Size()); err != nil {
			return nil, err
		}
	}
	client, err := w.slot.clientFor(s)
	if err != nil {
		return nil, err
	}
	work.Epochs = cmp.Or(w.epochTimes.plan(t, s), work.Epochs)
	u, err := w.runner.update(ctx, client, work)
	if w.rows != nil && w.rows.Err() != nil {
		// The rows became invalid during training, for example through an erasure. The result is
		// discarded without being revealed, so no privacy budget is spent.
		return nil, w.rows.Err()
	}
	if err := s.spec.guard.settle(ctx, w, t, s, err); err != nil {
		return nil, err
	}
	w.epochTimes.end(t.Job.Name)
	if work.Tiles == nil {
		u.Cut = fedavg.Cut{Updates: 1, Coordinates: int64(client.Saturated())}
	}
	if needs.Memory > 0 {
		if err := w.StrategyState.savePending(t.Key, s.spec, client.Memory()); err != nil {
			return nil, err
		}
	}
	before.Add(model.Evaluation{Reported: w.runner.trainMetrics()})
	u.Evaluations = []model.Evaluation{before}
	return u, nil
}

// NodeSeed returns the seed for all random choices of a node in a round.
func NodeSeed(t *choirv1.Task, node string) uint64 {
	return seeds.Derive("choir/node/v1", t.Seed, node, t.Key.Round)
}

// trainOnRows is train for a job that has a schema and no differential privacy.
func (w *Trainer) trainOnRows(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) (*fedavg.Update, error) {
	var stats *schemas.Statistics
	u, err := w.train(ctx, t, s, func(work *fedavg.Work) (model.Evaluation, error) {
		m, err := w.globalModel(ctx, t, s)
		if err != nil {
			return model.Evaluation{}, err
		}
		stats = m.Statistics
		return w.prepareFromRows(ctx, t, s, m, work)
	})
	if err != nil {
		return nil, err
	}
	return u, w.addDifferences(t, s, stats, nil, u)
}

// prepareFromRows prepares training on the node's rows, and evaluates the model on the validation
// split.
func (w *Trainer) prepareFromRows(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, m *model.Model, work *fedavg.Work,
) (before model.Evaluation, err error) {
	work.Global = m.Params
	// A basket recommender is incomplete until its last round, so only that result is evaluated.
	if m.Problem().UsesLog() {
		purchases, err := w.rows.Purchases(s.Schema)
		work.Source = basket.Source{Log: purchases, Day: t.Day}
		return before, cmp.Or(err, w.openRunner(t, s, m))
	}
	if err := w.rows.Train(m.Statistics, work, s.Counts(t.Key.Round)); err != nil {
		return before, err
	}
	if s.Declared.MasksDevices() { // validation rows are reserved for releases
		return before, w.openRunner(t, s, m)
	}
	return w.evaluateModel(ctx, t, s, m)
}

// evaluateModel evaluates a model on the validation split, or on the trainer's own data. The model
// stays loaded in the runner.
func (w *Trainer) evaluateModel(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, m *model.Model,
) (e model.Evaluation, err error) {
	if err := w.openRunner(t, s, m); err != nil {
		return e, err
	}
	if s.Schema == nil {
		return w.evaluateOwnData(ctx, t)
	}
	return w.runValidation(ctx, t, s, m, nil)
}

// evaluateOwnData has the trainer evaluate the loaded model on its own data.
func (w *Trainer) evaluateOwnData(ctx context.Context, t *choirv1.Task) (model.Evaluation, error) {
	e, err := w.runner.evaluateOwn(ctx)
	if task.OmitsLoss(&e) && w.Log != nil {
		w.Log.Warn("the job's metrics omit the loss, because the trainer's evaluator returned none, "+
			"or one that is negative or too large", "job", t.Job.Name, "round", t.Key.GetRound(),
			"limit", min(task.MaxReportedLoss, task.MaxReportedLossSum/e.Examples))
	}
	return e, err
}

// runValidation evaluates the model that is loaded in w.runner on the validation split. If the
// comparer c is not nil, the model's predictions are recorded in c.
func (w *Trainer) runValidation(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, m *model.Model, c *comparer,
) (e model.Evaluation, err error) {
	measured, err := task.OfModel(&model.Model{Network: m.Network, Schema: s.Schema,
		Statistics: m.Statistics})
	if err != nil {
		return e, err
	}
	p := &task.Asking{Ask: w.runner.predictor(ctx)}
	used := c.wrap(m, p)
	f, grows := family.Of(s.Network.Family()).(family.Growing)
	if grows && t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && c == nil {
		// The model has the job's architecture, and probably extends that of the previous round.
		used = f.Predictor(m.Params)
	}
	e, err = w.rows.Evaluate(m.Statistics, measured, used, m.Network.Outputs())
	if err == nil {
		err = w.addMisses(s, &e)
	}
	return e, cmp.Or(err, p.Err())
}

// globalModel fetches the model that the round starts from. The model file normally includes the
// column statistics. In protocol version 1, a multiclass model does not include them, so they are
// fetched from a separate blob.
func (w *Trainer) globalModel(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) (*model.Model, error) {
	m, err := w.fetchGlobal(ctx, t.Model, s)
	switch {
	case err != nil:
		return nil, err
	case m.Params == nil:
		return nil, fmt.Errorf("model %x has no float parameters to train", t.Model)
	case m.Statistics == nil && s.Schema != nil:
		body, err := w.fetch(ctx, t.Statistics)
		if err != nil {
			return nil, err
		}
		if m.Statistics, err = schemas.DecodeStatistics(s.Schema, body); err != nil {
			return nil, fmt.Errorf("statistics %x: %w", t.Statistics, err)
		}
	}
	if err := w.watchColumns(ctx, s, m.Statistics); err != nil {
		return nil, err
	}
	if err := s.checkArchitecture(t.Model, m.Network); err != nil {
		return nil, err
	}
	return m, s.ForTask(t).CheckTensors(m)
}

// prepareFromTensors prepares training for a job that has no schema. Such a job does not read the
// node's tables. Its examples come from a simulation or from an external trainer's own data. A
// simulation provides no validation split.
func (w *Trainer) prepareFromTensors(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, work *fedavg.Work,
) (none model.Evaluation, err error) {
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return none, err
	}
	work.Global, work.X, work.Y, work.Cache = m.Params, w.slot.X, w.slot.Y, &w.cache
	if w.Tensors == nil {
		return w.evaluateModel(ctx, t, s, m)
	}
	work.Epochs, _ = w.Tensors(t.Job.Name, t.Key.Round)
	return none, w.openRunner(t, s, m)
}

// checkArchitecture returns an error if a model's architecture differs from the job's.
func (s *ParsedJob) checkArchitecture(id []byte, network *model.Network) error {
	if !reflect.DeepEqual(network.Spec(), s.Network.Spec()) {
		return fmt.Errorf("model %x does not have the job's architecture", id)
	}
	return nil
}

// fetchServerState fetches the vectors that the strategy maintains on the coordinators and that
// nodes need for training. It returns nil if the strategy has no such vectors.
func (w *Trainer) fetchServerState(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) ([][]float32, error) {
	needs := s.Strategy.Needs()
	if needs.Shared == 0 {
		return nil, nil
	}
	if len(t.StrategyState) == 0 {
		return s.Shared(s.FirstState()), nil
	}
	body, err := w.fetch(ctx, t.StrategyState)
	if err != nil {
		return nil, err
	}
	state, err := fedavg.DecodeState(body, len(s.FirstState()), s.Size())
	if err != nil {
		return nil, fmt.Errorf("strategy state %x: %w", t.StrategyState, err)
	}
	return s.Shared(state), nil
}

// evaluate runs an evaluation round: it evaluates each model that the task lists (its candidates)
// on the validation split.
func (w *Trainer) evaluate(
	ctx context.Context, t *choirv1.Task, s *ParsedJob,
) (*fedavg.Update, error) {
	if n := len(t.Candidates); n < 1 || n > fedavg.MaxParts {
		return nil, fmt.Errorf("the task has %d candidates to evaluate; expected 1 to %d",
			n, fedavg.MaxParts)
	}
	u, r := &fedavg.Update{}, &reviewer{scores: t.Scorecards}
	r.cards.personalises = *cmp.Or(w.Personalise, &t.Job.Personalise)
	if len(t.Reviewed) > 0 {
		r.comparer.layout = s.Distances(len(t.Candidates))
	}
	for i := range t.Candidates {
		// Free the previous model before loading the next, so that only one is in memory at a time.
		w.closeRunner()
		w.file = nil
		memory.Release(4 * s.Network.Size())
		e, err := w.evaluateCandidate(ctx, t, s, i, r)
		if err != nil {
			return nil, err
		}
		u.Evaluations = append(u.Evaluations, e)
		u.Weight = min(max(e.Examples, 1), t.Job.WeightCap)
	}
	if err := checkEvaluated(s, u); err != nil {
		return nil, err
	}
	if len(t.Reviewed) == 0 {
		return u, nil
	}
	w.closeRunner()
	var err error
	u.Scalars, err = w.finishReview(ctx, s, r)
	u.Scalars = append(u.Scalars, r.comparer.scalars...)
	err = cmp.Or(err, w.addCards(t, s, &r.cards, u), w.addDifferences(t, s, r.unit, r, u))
	if err != nil || !t.BaselineCounts {
		return u, err
	}
	var counts []int64
	if s.Schema.Problem() == schemas.Texts {
		counts, err = w.untunedCounts(ctx, t, s, r)
	} else {
		counts, err = w.baselineCounts(s, r)
	}
	u.Scalars = append(u.Scalars, counts...)
	return u, err
}

// evaluateCandidate evaluates the task's i-th model. It also collects the model's concept drift
// statistics if the task asks for them (see package review). If the task lists several models, the
// last may be the currently served model, which is allowed to have an older schema.
func (w *Trainer) evaluateCandidate(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, i int, r *reviewer,
) (e model.Evaluation, err error) {
	id := t.Candidates[i]
	m, err := w.fetchModel(ctx, id, s.Schema, i > 0 && i == len(t.Candidates)-1)
	switch {
	case err != nil:
		return e, err
	case s.Schema == nil:
		return w.evaluateModel(ctx, t, s, m)
	case m.Schema == nil:
		return e, fmt.Errorf("model %x has no schema", id)
	case m.Problem().UsesLog() != s.Declared.Family.UsesLog:
		return e, fmt.Errorf("model %x does not have the job's prediction task", id)
	case i == 0:
		r.unit = m.Statistics
	}
	if m.Problem().UsesLog() {
		return w.evaluateBaskets(t, m, slices.Contains(t.Reviewed, uint32(i)), r)
	}
	if i < r.comparer.layout.Candidates() {
		return w.compare(ctx, t, s, m, slices.Contains(t.Reviewed, uint32(i)), r)
	}
	if slices.Contains(t.Reviewed, uint32(i)) {
		return w.review(ctx, t, s, m, r)
	}
	if m.Schema.Digest() != s.Schema.Digest() || m.Problem() == schemas.Totals {
		// Only w.review can convert rows to an older schema, or mix a forecast. Its concept drift
		// statistics are not needed here, so pass it a temporary reviewer.
		return w.review(ctx, t, s, m, &reviewer{unit: r.unit})
	}
	return w.evaluateModel(ctx, t, s, m)
}

// fetchModel fetches and decodes a model. The model's schema, if it has one, must equal the job's
// schema. If `older` is true, an earlier schema that is compatible with the job's rows is also
// accepted.
func (w *Trainer) fetchModel(
	ctx context.Context, id []byte, schema *schemas.Schema, older bool,
) (*model.Model, error) {
	body, err := w.fetch(ctx, id)
	if err != nil {
		return nil, err
	}
	return w.decodeModel(id, body, schema, older)
}

// fetchGlobal is like fetchModel for the model that a round starts from. The model is valid until
// the task ends.
func (w *Trainer) fetchGlobal(ctx context.Context, id []byte, s *ParsedJob) (*model.Model, error) {
	body, err := w.fetch(ctx, id)
	if err != nil {
		return nil, err
	}
	if m := w.slot.last.reload(s.key, body); m != nil {
		return m, nil
	}
	if len(body) >= memory.LargeBytes {
		// decodeModel can free the file only if nothing uses it afterwards.
		return w.decodeModel(id, body, s.Schema, false)
	}
	m, err := w.decodeModel(id, body, s.Schema, false)
	if err == nil {
		w.slot.last.keep(s.key, body, m)
	}
	return m, err
}

func (w *Trainer) decodeModel(
	id, body []byte, schema *schemas.Schema, older bool,
) (*model.Model, error) {
	m, err := model.DecodeAny(body)
	if err != nil {
		return nil, fmt.Errorf("model %x: %w", id, err)
	}
	switch {
	case w.IsKept != nil && w.IsKept(body):
		w.file = nil
	case m.External == nil:
		defer memory.Release(len(body))
	default:
		w.file = body
	}
	if m.Schema != nil && (schema == nil || m.Schema.Digest() != schema.Digest() &&
		!(older && review.WhyIncomparable(schema, m.Schema) == "")) {
		return nil, fmt.Errorf("model %x is for schema %s, which differs from the job's", id,
			m.Schema.Name)
	}
	return m, nil
}

// fetch returns a blob that the current task needs. It runs the download in another goroutine and
// waits for it. Otherwise the download would run on the low-priority training thread, which would
// have to be woken for each chunk.
func (w *Trainer) fetch(ctx context.Context, id []byte) (body []byte, err error) {
	var elsewhere sync.WaitGroup
	elsewhere.Go(func() { body, err = w.Fetch(ctx, id, &w.lastJob.Job) })
	elsewhere.Wait()
	return body, err
}
