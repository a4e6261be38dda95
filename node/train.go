package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/canon/seeds"
	"choir.example/internal/job/encoding"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/protect"
	"choir.example/internal/platform/memory"
	"choir.example/internal/protocol"
	"choir.example/internal/rpc"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/lowpriority"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// trainer works on tasks with the node's own data. It keeps features and buffers between rounds.
type trainer struct {
	tables *store.Tables
	fetch  func(ctx context.Context, id []byte) ([]byte, error)
	// of the node; its random seeds derive from the round's seed and this name
	name string
	// called before each training step, to let predictions go first; may be nil
	pause         func()
	busy          atomic.Bool // works on a task now
	epochTimes    epochTimes
	strategyState *strategyState
	testbed       Lab             // nil except in an experiment
	algorithm     jobspec.Builder // nil: use the job's algorithm
	lastJob       *parsedJob      // job of the last task
	policy        Policy
	ledger        *ledger
	now           func() time.Time // the node's time; nil: the machine's
	chance        protect.RandSource
	programs      programs
	runner        runner // has the model of the present task; may be nil
	ownSlot       Place
	slot          *Place       // slot of the present task
	cache         fedavg.Cache // of the slot's examples
	examples      *examples.Pool
	rows          *examples.Reader // of the present task; nil if its job has no schema
	source        *store.Snapshot  // that its update came from, until use returns

	key      ed25519.PublicKey // of the node
	records  *masking.Records
	sessions *masking.Sessions
}

// parsedJob is a parsed job.
type parsedJob struct {
	jobspec.Job
	key     string // equal for equal jobs
	guard   guard
	backend backend
}

// parseJob parses a job unless it is the same as before.
func (w *trainer) parseJob(job *choirv1.JobSpec) (*parsedJob, error) {
	spec, err := proto.MarshalOptions{Deterministic: true}.Marshal(job)
	if err != nil {
		return nil, err
	}
	if w.lastJob != nil && w.lastJob.key == string(spec) {
		return w.lastJob, nil
	}
	s := &parsedJob{key: string(spec), guard: guardOf(job), backend: backendOf(job)}
	if s.Job, err = jobspec.Parse(job, w.algorithm); err != nil {
		return nil, err
	}
	w.lastJob, w.cache = s, fedavg.Cache{}
	return s, nil
}

// work computes the update for a task and calls use with it and the round's encoding. The update is
// valid until use returns.
func (w *trainer) work(
	ctx context.Context, t *choirv1.Task, use func(*fedavg.Update, encoding.Encoding) error,
) error {
	s, err := w.check(t)
	if err != nil {
		return err
	}
	leave, err := w.takeSlot(ctx)
	if err != nil {
		return err
	}
	defer func() { leave(); w.source = nil }()
	defer w.takeBack()
	var u *fedavg.Update
	do := lowpriority.Run
	if w.testbed != nil { // an experiment needs no background thread
		do = func(f func()) { f() }
	}
	w.busy.Store(true)
	bounded, cancel := s.backend.bound(ctx, t)
	defer cancel()
	do(func() { u, err = w.compute(bounded, t, s) })
	w.busy.Store(false)
	w.dropBuffers(s)
	if lie := w.reportUpdate(t, u, err); lie != nil {
		leave()
		leave = func() {}
		u, err = lie(ctx)
	}
	if err != nil {
		return err
	}
	shape := s.At(t.Steps).ShapeOf(t.Kind, t.Key.GetRound(), len(t.Candidates))
	if err := use(u, encoding.Of(shape).In(t.Protocol)); err != nil {
		return fmt.Errorf("round %d of job %s: %w", t.Key.GetRound(), t.Job.Name, err)
	}
	return nil
}

// dropBuffers frees what training a large model took. The update has memory of its own.
func (w *trainer) dropBuffers(s *parsedJob) {
	if bytes := 4 * s.Network.Size(); bytes >= memory.Large && w.slot == &w.ownSlot {
		w.ownSlot.client = nil
		memory.Release(bytes)
	}
}

// erasureTries is how often a node begins a piece of work whose rows are erased meanwhile.
const erasureTries = 20

// compute makes a task's update from one snapshot of the job's table. If rows are erased or expire
// meanwhile, it starts again without them.
func (w *trainer) compute(
	ctx context.Context, t *choirv1.Task, s *parsedJob,
) (u *fedavg.Update, err error) {
	if s.Schema == nil {
		return s.guard.compute(ctx, w, t, s)
	}
	for range erasureTries {
		if u, err = w.computeOnce(ctx, t, s); !errors.Is(err, store.ErrErased) {
			break
		}
	}
	return u, refusalOf(err)
}

func (w *trainer) computeOnce(
	ctx context.Context, t *choirv1.Task, s *parsedJob,
) (*fedavg.Update, error) {
	table, err := w.table(s.Schema)
	if err != nil {
		return nil, err
	}
	rows, err := w.examples.Round(table, s.Schema)
	if err != nil {
		return nil, err
	}
	ctx, stop := rows.Watch(ctx)
	defer func() {
		stop()
		rows.Close()
		w.rows = nil
	}()
	w.rows, w.source = rows, rows.Snapshot()
	u, err := s.guard.compute(ctx, w, t, s)
	if erased := rows.Err(); erased != nil {
		return nil, erased
	}
	return u, err
}

// refusalOf turns an error about the node's rows or memory into a refusal.
func refusalOf(err error) error {
	var short *examples.ShortError
	var read *examples.ReadError
	switch {
	case errors.Is(err, store.ErrErased):
		return err
	case errors.Is(err, examples.ErrNone):
		return errNoExamples
	case errors.As(err, &short):
		public := "the job does not fit into its memory"
		if short.Figures != "" {
			public += ": " + short.Figures
		}
		return refusal.New(short.Error(), public)
	case errors.As(err, &read):
		return unreadable(read)
	}
	return err
}

// check refuses a task that this node cannot or may not do, before any work.
func (w *trainer) check(t *choirv1.Task) (*parsedJob, error) {
	switch {
	case t.Job == nil:
		return nil, errors.New("the task has no job")
	case t.Job.WeightCap < 1 || t.Job.WeightCap > fedavg.MaxWeight:
		return nil, fmt.Errorf("job %s: weight_cap is %d, want 1 to %d", t.Job.Name, t.Job.WeightCap,
			fedavg.MaxWeight)
	case rpc.KindName(t.Kind) == "unknown":
		return nil, fmt.Errorf("this version does not know rounds of kind %v", t.Kind)
	}
	s, err := w.parseJob(t.Job)
	if err != nil {
		return nil, err
	}
	if err := s.CheckSteps(t.Steps); err != nil {
		return nil, fmt.Errorf("job %s: %w", t.Job.Name, err)
	}
	if err := w.admit(t.Job); err != nil {
		return s, err
	}
	if s.Schema == nil && w.testbed != nil && t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN {
		if _, absent := w.testbed.Part(w.name, t.Job.Name, t.Key.GetRound()); absent != "" {
			return s, refusal.New(absent, absent)
		}
		return s, nil
	}
	if err := w.checkData(t.Job, s.Schema); err != nil {
		return s, err
	}
	if s.Schema == nil && t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS {
		return s, fmt.Errorf("job %s has no schema to gather statistics of", t.Job.Name)
	}
	return s, refusalOf(w.examples.Budget().CheckModel(memoryFor(t, s),
		w.sessions.Held(t.Job.Name)))
}

// checkData explains why the node's data do not suit a job. schema is the job's, nil if it needs
// tensors.
func (w *trainer) checkData(job *choirv1.JobSpec, schema *data.Schema) error {
	if err := backendOf(job).check(w, job, schema); err != nil || schema == nil {
		return err
	}
	if err := w.checkTable(job, schema); err != nil {
		return err
	}
	return guardOf(job).checkCount(w, job, schema)
}

// countRows returns the number of rows that a job's schema can use.
func (w *trainer) countRows(schema *data.Schema, part store.Part) (int, error) {
	table, err := w.table(schema)
	if err != nil {
		return 0, err
	}
	n, err := table.CountAs(schema, part)
	if err != nil {
		return 0, unreadable(err)
	}
	return n, nil
}

// errNoExamples says that the node has no training examples.
var errNoExamples = refusal.New("the node has no training examples; import some",
	"it has no training examples")

// unreadable says that the node cannot read its own rows.
func unreadable(err error) error {
	return refusal.New(err.Error()+"; choir node status says what to do", "its data are damaged")
}

// statistics sums up what preprocessing needs to know about the training rows.
func (w *trainer) statistics(job *choirv1.JobSpec) (*fedavg.Update, error) {
	sums, rows, err := w.rows.Statistics(job.WeightCap)
	if err != nil {
		return nil, err
	}
	return &fedavg.Update{Scalars: sums, Weight: rows}, nil
}

// train trains on the model and the examples that begin puts into the work, and has measured. It
// returns the difference on the job's grid, and what else the strategy sends. The job's guard
// settles the outcome before anything is kept or told.
func (w *trainer) train(
	ctx context.Context, t *choirv1.Task, s *parsedJob,
	begin func(*fedavg.Work) (model.Evaluation, error),
) (*fedavg.Update, error) {
	w.epochTimes.begin()
	work := fedavg.Work{Seed: nodeSeed(t, w.name), Round: t.Key.Round, Steps: t.Steps, Pause: w.pause}
	before, err := begin(&work)
	if err != nil {
		return nil, err
	}
	if work.Shared, err = w.shared(ctx, t, s); err != nil {
		return nil, err
	}
	needs := s.Strategy.Needs()
	if needs.Memory > 0 {
		if work.Memory, err = w.strategyState.load(t.Job, needs.Memory, s.Size()); err != nil {
			return nil, err
		}
	}
	client, err := w.slot.clientFor(s)
	if err != nil {
		return nil, err
	}
	if w.testbed == nil { // the testbed decides the number of epochs
		work.Epochs = w.epochTimes.plan(t, s)
	}
	u, err := w.runner.update(ctx, client, work)
	if w.rows != nil && w.rows.Err() != nil {
		return nil, w.rows.Err() // the outcome is dropped unseen, so it costs nothing
	}
	if err := s.guard.settle(ctx, w, t, s, err); err != nil {
		return nil, err
	}
	w.epochTimes.end(t.Job.Name)
	if t.Protocol >= protocol.V2 {
		u.Cut = fedavg.Cut{Updates: 1, Coordinates: int64(client.Saturated())}
	}
	if needs.Memory > 0 {
		if err := w.strategyState.savePending(t, client.Memory()); err != nil {
			return nil, err
		}
	}
	before.Add(model.Evaluation{Reported: w.runner.trained()})
	u.Evaluations = []model.Evaluation{before}
	return u, nil
}

// nodeSeed returns the seed for all random choices of a node in a round.
func nodeSeed(t *choirv1.Task, node string) uint64 {
	return seeds.Derive("choir/node/v1", t.Seed, node, t.Key.Round)
}

// fromRows prepares training on the node's rows, and evaluates the model on the validation part.
func (w *trainer) fromRows(
	ctx context.Context, t *choirv1.Task, s *parsedJob, work *fedavg.Work,
) (before model.Evaluation, err error) {
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return before, err
	}
	if err := w.rows.Train(m.Statistics, work, s.Counts(t.Key.Round)); err != nil {
		return before, err
	}
	work.Global = m.Params
	return w.measure(ctx, t, s, m)
}

// measure evaluates a model on the validation part, or on the trainer's own data. The model stays
// with the runner.
func (w *trainer) measure(
	ctx context.Context, t *choirv1.Task, s *parsedJob, m *model.Model,
) (e model.Evaluation, err error) {
	if err := w.handOver(t, s, m); err != nil {
		return e, err
	}
	if s.Schema == nil {
		return w.runner.evaluateOwn(ctx)
	}
	judge, err := task.OfModel(&model.Model{Network: m.Network, Schema: s.Schema,
		Statistics: m.Statistics})
	if err != nil {
		return e, err
	}
	p := &task.Asking{Ask: w.runner.predictor(ctx)}
	e, err = w.rows.Evaluate(m.Statistics, judge, p, m.Network.Outputs())
	if t.Protocol < protocol.V2 {
		e.Sums = nil // an older coordinator cannot read them
	}
	return e, cmp.Or(err, p.Err())
}

// globalModel fetches the model to train. In protocol V1 a model of several classes has its
// statistics in another blob.
func (w *trainer) globalModel(
	ctx context.Context, t *choirv1.Task, s *parsedJob,
) (*model.Model, error) {
	m, err := w.model(ctx, t.Model, s.Schema)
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
		if m.Statistics, err = data.DecodeStatistics(s.Schema, body); err != nil {
			return nil, fmt.Errorf("statistics %x: %w", t.Statistics, err)
		}
	}
	return m, s.fits(t.Model, m.Network)
}

// fromTensors prepares training on the examples of an experiment, which has no validation part, or
// on a trainer's own data.
func (w *trainer) fromTensors(
	ctx context.Context, t *choirv1.Task, s *parsedJob, work *fedavg.Work,
) (none model.Evaluation, err error) {
	m, err := w.globalModel(ctx, t, s)
	if err != nil {
		return none, err
	}
	work.Global, work.X, work.Y, work.Cache = m.Params, w.slot.X, w.slot.Y, &w.cache
	if w.testbed == nil {
		return w.measure(ctx, t, s, m)
	}
	work.Epochs, _ = w.testbed.Part(w.name, t.Job.Name, t.Key.Round)
	return none, w.handOver(t, s, m)
}

// fits refuses a model with another architecture than the job's.
func (s *parsedJob) fits(id []byte, network *model.Network) error {
	if !reflect.DeepEqual(network.Spec(), s.Network.Spec()) {
		return fmt.Errorf("model %x does not have the job's architecture", id)
	}
	return nil
}

// shared fetches the server state that the strategy shares with nodes.
func (w *trainer) shared(ctx context.Context, t *choirv1.Task, s *parsedJob) ([][]float32, error) {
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
		return nil, fmt.Errorf("state %x of the strategy: %w", t.StrategyState, err)
	}
	return s.Shared(state), nil
}

// evaluate evaluates each candidate on the validation part.
func (w *trainer) evaluate(
	ctx context.Context, t *choirv1.Task, s *parsedJob,
) (*fedavg.Update, error) {
	if n := len(t.Candidates); n < 1 || n > fedavg.MaxParts {
		return nil, fmt.Errorf("%d candidates to evaluate, want 1 to %d", n, fedavg.MaxParts)
	}
	u := &fedavg.Update{}
	for _, id := range t.Candidates {
		w.takeBack() // one model at a time
		memory.Release(4 * s.Network.Size())
		m, err := w.model(ctx, id, s.Schema)
		if err == nil && m.Schema == nil && s.Schema != nil {
			err = fmt.Errorf("model %x has no schema", id)
		}
		if err != nil {
			return nil, err
		}
		e, err := w.measure(ctx, t, s, m)
		if err != nil {
			return nil, err
		}
		u.Evaluations = append(u.Evaluations, e)
		u.Weight = min(max(e.Examples, 1), t.Job.WeightCap)
	}
	return u, nil
}

// model fetches a model. If the model has a schema, it must be the job's.
func (w *trainer) model(
	ctx context.Context, id []byte, schema *data.Schema,
) (*model.Model, error) {
	body, err := w.fetch(ctx, id)
	if err != nil {
		return nil, err
	}
	defer memory.Release(len(body))
	m, err := model.DecodeAny(body)
	if err != nil {
		return nil, fmt.Errorf("model %x: %w", id, err)
	}
	if m.Schema != nil && (schema == nil || m.Schema.Digest() != schema.Digest()) {
		return nil, fmt.Errorf("model %x is for schema %s, which differs from the job's", id,
			m.Schema.Name)
	}
	return m, nil
}
