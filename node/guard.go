package node

import (
	"context"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// guard is what a job's protection does on a node. All that a round learns from rows passes it.
type guard interface {
	// admit refuses a job that the node cannot afford, or has too few rows for by what it has told.
	admit(w *trainer, job *choirv1.JobSpec, p fedavg.Privacy) error
	// checkCount refuses a job that wants more rows than the node has.
	checkCount(w *trainer, job *choirv1.JobSpec, schema *data.Schema) error
	// checkRows says why the node can do no round of a job with its present rows.
	checkRows(w *trainer, of dataNeeds) error
	// tell returns what coordinators may hear of a difference between two schemas.
	tell(w *trainer, difference string) string
	// mark begins the strategy's state of a job.
	mark(job *choirv1.JobSpec) []byte
	compute(ctx context.Context, w *trainer, t *choirv1.Task, s *parsedJob) (*fedavg.Update, error)
	// settle receives the outcome of a training, and returns the one that may be told.
	settle(ctx context.Context, w *trainer, t *choirv1.Task, s *parsedJob, outcome error) error
}

func guardOf(job *choirv1.JobSpec) guard {
	if jobspec.Declare(job).Privacy.Protects() {
		return private{}
	}
	return plain{}
}

// admit refuses a job that the owner's policy or the job's guard does not allow.
func (w *trainer) admit(job *choirv1.JobSpec) error {
	settings, err := jobspec.Settings(job)
	if err != nil {
		return err
	}
	if err := w.policy.allows(job, settings.Privacy); err != nil {
		return err
	}
	if err := w.admitMasks(settings.Privacy); err != nil {
		return err
	}
	return guardOf(job).admit(w, job, settings.Privacy)
}

// plain is the guard of a job without differential privacy.
type plain struct{}

func (plain) admit(*trainer, *choirv1.JobSpec, fedavg.Privacy) error { return nil }
func (plain) mark(*choirv1.JobSpec) []byte                           { return nil }

func (plain) checkCount(w *trainer, job *choirv1.JobSpec, schema *data.Schema) error {
	n, err := w.countRows(schema, store.Train)
	if most := w.examples.Budget().Limit(schema, store.Train); err == nil &&
		int64(most) < job.MinimumExamples {
		return refusal.New(fmt.Sprintf("job %s needs at least %d training examples, but round_rows in "+
			"this node's configuration is %d", job.Name, job.MinimumExamples, most),
			fmt.Sprintf("it trains on fewer than %d examples", job.MinimumExamples))
	}
	if err == nil && int64(n) < job.MinimumExamples {
		err = refusal.New(fmt.Sprintf("job %s needs at least %d training examples, but this node has %d",
			job.Name, job.MinimumExamples, n),
			fmt.Sprintf("it has fewer than %d training examples", job.MinimumExamples))
	}
	return err
}

// checkRows is content with validation rows alone. Such a node evaluates, and declines the other
// rounds one by one.
func (plain) checkRows(w *trainer, of dataNeeds) error {
	for _, part := range []store.Part{store.Train, store.Validation} {
		if n, err := w.countRows(of.schema, part); err != nil || n > 0 {
			return err
		}
	}
	return errNoExamples
}

func (plain) tell(w *trainer, difference string) string {
	if w.hidesRows() {
		return askTheOwner
	}
	return difference
}

// askTheOwner stands for a difference of schemas. A drafted schema's ranges and categories may come
// from a single row, so only the owner of protected rows hears them.
const askTheOwner = "choir node status on its machine names the difference"

func (plain) compute(
	ctx context.Context, w *trainer, t *choirv1.Task, s *parsedJob,
) (*fedavg.Update, error) {
	switch t.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return w.statistics(t.Job)
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		return w.evaluate(ctx, t, s)
	}
	return w.train(ctx, t, s, func(work *fedavg.Work) (model.Evaluation, error) {
		if s.Schema == nil {
			return w.fromTensors(ctx, t, s, work)
		}
		return w.fromRows(ctx, t, s, work)
	})
}

func (plain) settle(_ context.Context, _ *trainer, _ *choirv1.Task, _ *parsedJob, err error) error {
	return err
}
