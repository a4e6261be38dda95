package training

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	outside "choir.example/internal/job/trainer"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/reasons"
	"choir.example/model"
	"choir.example/node/internal/refusal"
	choirv1 "choir.example/proto/choir/v1"
)

// backend runs a job's models on a node, using either choir's built-in code or the node's external
// trainer.
type backend interface {
	// check returns an error if the node cannot run a job with this backend. For example, the job
	// may need an external trainer that the node does not have. The schema is nil for a job that
	// does not train on table rows.
	check(w *Trainer, job *Spec, schema *schemas.Schema) error
	// prepare is called before a task reads any rows.
	prepare(ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob) error
	// withDeadline applies the backend's time limit for a task to ctx.
	withDeadline(ctx context.Context, t *choirv1.Task) (context.Context, context.CancelFunc)
	// stage returns the progress stage that the node reports to the coordinators while it computes
	// an update. The stage shows whether an external trainer is running.
	stage() choirv1.Stage
	open(w *Trainer, t *choirv1.Task, s *ParsedJob, m *model.Model) (runner, error)
}

// runner trains and evaluates one model for a task.
type runner interface {
	predictor(ctx context.Context) func(x, out []float32) error
	// evaluateOwn evaluates the model on data that an external trainer reads itself. It is used for
	// jobs without a schema, which do not read the node's tables.
	evaluateOwn(ctx context.Context) (model.Evaluation, error)
	update(ctx context.Context, client *fedavg.Client, work fedavg.Work) (*fedavg.Update, error)
	// trainMetrics returns the metrics that the runner reported for the last update.
	trainMetrics() []trainermetrics.Metric
	close()
}

// openRunner replaces the current runner with a new one for a task's model.
func (w *Trainer) openRunner(t *choirv1.Task, s *ParsedJob, m *model.Model) (err error) {
	w.closeRunner()
	w.runner, err = s.spec.backend.open(w, t, s, m)
	return err
}

// closeRunner closes the runner, if there is one.
func (w *Trainer) closeRunner() {
	if w.runner != nil {
		w.runner.close()
		w.runner = nil
	}
}

// builtinBackend is the backend for choir's built-in models. The same type also implements runner:
// the open method returns a builtinBackend whose model field holds the model to run.
type builtinBackend struct{ model *model.Model }

func (builtinBackend) check(_ *Trainer, job *Spec, schema *schemas.Schema) error {
	if schema == nil {
		return refusal.New(fmt.Sprintf("job %s trains on raw tensors, but this node has only table rows",
			job.Name),
			reasons.NoTensors)
	}
	return nil
}

func (builtinBackend) prepare(context.Context, *Trainer, *choirv1.Task, *ParsedJob) error {
	return nil
}

func (builtinBackend) withDeadline(
	ctx context.Context, _ *choirv1.Task,
) (context.Context, context.CancelFunc) {
	return ctx, func() {}
}

func (builtinBackend) stage() choirv1.Stage {
	return choirv1.Stage_STAGE_COMPUTING
}
func (builtinBackend) trainMetrics() []trainermetrics.Metric { return nil }
func (builtinBackend) close()                                {}

func (builtinBackend) open(
	_ *Trainer, _ *choirv1.Task, _ *ParsedJob, m *model.Model,
) (runner, error) {
	return builtinBackend{m}, capability.Check(family.Part(m.Network.Family()),
		capability.Part{Name: "this job", Needs: capability.Native,
			Instead: "evaluate it in a separate job"})
}

func (r builtinBackend) predictor(context.Context) func(x, out []float32) error {
	p := r.model.Predictor()
	return func(x, out []float32) error { p.Predict(x, out); return nil }
}

func (builtinBackend) evaluateOwn(context.Context) (model.Evaluation, error) {
	return model.Evaluation{}, errors.New("the job has no schema, so there are no rows to evaluate")
}

func (builtinBackend) update(
	ctx context.Context, client *fedavg.Client, work fedavg.Work,
) (*fedavg.Update, error) {
	// Let training overwrite the global parameters, which saves a model-sized buffer. This is safe
	// because each task decodes its own copy of a model that is trained by gradient descent. Trees
	// reuse their parameters in the next task, but their training never writes to them.
	work.Spend = true
	return client.Update(ctx, work)
}

// externalBackend is the backend for models that run in an external trainer program. The same type
// also implements runner: the open method returns an externalBackend that holds a session with that
// program.
type externalBackend struct {
	w       *Trainer
	session *outside.Session
	release func() // frees the session's program
}

func (externalBackend) check(w *Trainer, job *Spec, schema *schemas.Schema) error {
	if w.Programs.rounds == nil {
		return ErrNoTrainer
	}
	if schema == nil && !w.Programs.ownData {
		return refusal.New(fmt.Sprintf("job %s has no schema, so the trainer would have to read its "+
			"own data, which trainer.tables_only forbids", job.Name), reasons.TablesOnly)
	}
	return w.Runs.knownOtherCode(job, w.now())
}

// withDeadline sets the deadline slightly before the end of the round, leaving time to report a
// hung trainer to the coordinators.
func (externalBackend) withDeadline(
	ctx context.Context, t *choirv1.Task,
) (context.Context, context.CancelFunc) {
	left := time.Duration(min(cmp.Or(t.RemainingMs, maxRoundMs), maxRoundMs)) * time.Millisecond
	return context.WithTimeout(ctx, left-left/20)
}

func (externalBackend) open(
	w *Trainer, t *choirv1.Task, s *ParsedJob, m *model.Model,
) (runner, error) {
	if len(t.Candidates) > 0 && t.Job.Imported &&
		family.Part(m.Network.Family()).Has(capability.Native) {
		// The task evaluates a variant of the external model that choir's built-in code can run, so
		// the trainer program is not needed.
		return builtinBackend{m}, nil
	}
	if err := s.checkArchitecture(t.Model, m.Network); err != nil {
		return nil, err
	}
	programs := w.Programs.of(t.GetJob().GetModel())
	program := cmp.Or(w.slot.Trainer, programs.rounds)
	code := s.Code.Files
	release := func() {}
	// A model is trained with the job's code, but evaluated as nodes would serve it.
	evaluates := t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE
	if evaluates && m.External.Code.Digest() != s.Declared.Code {
		if native, err := m.Native(); err == nil {
			return builtinBackend{native}, nil
		}
		code = m.External.Code
		program = programs.predictions.of(code)
		release = programs.predictions.hold(program)
	}
	session, err := w.session(program, m, t.Key.GetRound(), w.taskKey())
	if err != nil {
		release()
		return nil, err
	}
	session.Code = code
	session.Rounds = t.GetJob().GetRounds()
	session.SetSchema(s.Schema)
	session.Settings = []byte(s.spec.Declared.Settings)
	session.Reports = s.ReportsTrainerMetrics()
	return externalBackend{w, session, release}, nil
}

func (r externalBackend) trainMetrics() []trainermetrics.Metric { return r.session.Trained }

func (externalBackend) stage() choirv1.Stage { return choirv1.Stage_STAGE_TRAINER }

// close closes the session with the trainer program. It also drops the slot's fedavg.Client, so
// that the model's memory can be freed.
func (r externalBackend) close() {
	r.session.Close()
	r.release()
	r.w.ownSlot.client = nil
}

func (r externalBackend) predictor(ctx context.Context) func(x, out []float32) error {
	return func(x, out []float32) error { return r.session.Predict(ctx, x, out) }
}

func (r externalBackend) evaluateOwn(ctx context.Context) (model.Evaluation, error) {
	return r.session.Evaluate(ctx)
}

func (r externalBackend) update(
	ctx context.Context, client *fedavg.Client, work fedavg.Work,
) (*fedavg.Update, error) {
	s := r.session
	s.X, s.Y, s.Source = work.X, work.Y, work.Source
	work.Trainer = s
	work.Spend = r.w.Algorithm == nil && r.w.file != nil
	u, err := client.Update(ctx, work)
	if err != nil {
		return u, err
	}
	return u, r.w.StrategyState.savePersonal(s.Job(), work.Round, s.Personal, s.Erasable,
		r.w.taskKey())
}
