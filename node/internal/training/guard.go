package training

import (
	"context"
	"fmt"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/reasons"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// guard is what a job's protection does on a node. All that a round learns from rows passes it.
type guard interface {
	// admit refuses a job that the node cannot afford, or has too few rows for by what it has told.
	admit(w *Trainer, job *Spec) error
	// checkCount refuses a job that wants more rows than the node has.
	checkCount(w *Trainer, job *Spec, schema *schemas.Schema) error
	// checkRows says why the node can do no round of a job with its present rows.
	checkRows(w *Trainer, of Requirements) error
	// publicDifference returns what coordinators may hear of a difference between two schemas.
	publicDifference(w *Trainer, difference string) string
	// statePrefix begins the strategy's state of a job.
	statePrefix(job *Spec) []byte
	compute(ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob) (*fedavg.Update, error)
	// settle receives the outcome of a training, and returns the one that may be told.
	settle(ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob, outcome error) error
}

// admit refuses a job that the owner's policy or the job's guard does not allow.
func (w *Trainer) admit(job *Spec) error {
	if job.malformed != nil {
		return job.malformed
	}
	if err := w.Policy.Allows(job.JobSpec, job.privacy); err != nil {
		return err
	}
	if err := w.Policy.AdmitMasks(job.privacy, w.Key); err != nil {
		return err
	}
	return job.guard.admit(w, job)
}

// plainGuard is the guard of a job without differential privacy.
type plainGuard struct{}

func (plainGuard) admit(*Trainer, *Spec) error { return nil }
func (plainGuard) statePrefix(*Spec) []byte    { return nil }

func (plainGuard) checkCount(w *Trainer, job *Spec, schema *schemas.Schema) error {
	n, err := w.countRows(schema, store.Train)
	maxRows := w.Examples.Budget().Limit(schema, store.Train)
	if err == nil && int64(maxRows) < job.MinimumExamples {
		return refusal.New(fmt.Sprintf("job %s needs at least %d training examples, but round_rows in "+
			"this node's configuration is %d", job.Name, job.MinimumExamples, maxRows),
			reasons.RoundRowsTooLow, job.MinimumExamples)
	}
	if err == nil && w.reportedRows(job, schema, min(n, maxRows)) < job.MinimumExamples {
		err = refusal.New(fmt.Sprintf("job %s needs at least %d training examples, but this node has %d",
			job.Name, job.MinimumExamples, n), reasons.TooFewExamples, job.MinimumExamples)
		return w.withHashedRowsHint(job, schema, err)
	}
	if err == nil && n < minOwners && vectors.NeedsEncoder(schema) {
		return w.withHashedRowsHint(job, schema, tooFewOwners(job, n))
	}
	return err
}

// checkRows is content with validation rows alone. Such a node evaluates, and declines the other
// rounds one by one.
func (plainGuard) checkRows(w *Trainer, of Requirements) error {
	for _, part := range []store.Part{store.Train, store.Validation} {
		if n, err := w.countRows(of.schema, part); err != nil || n > 0 {
			return err
		}
	}
	return errNoExamples
}

func (plainGuard) publicDifference(w *Trainer, difference string) string {
	if w.ProtectsRows() {
		return redactedDifference
	}
	return difference
}

// redactedDifference stands for a difference of schemas. A drafted schema's ranges and categories
// may come from a single row, so only the owner of protected rows hears them.
const redactedDifference = "choir node status on its machine names the difference"

func (plainGuard) compute(
	ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob,
) (*fedavg.Update, error) {
	if err := w.checkOwners(s); err != nil {
		return nil, err
	}
	switch t.Kind {
	case choirv1.RoundKind_ROUND_KIND_STATISTICS:
		return w.statistics(ctx, s)
	case choirv1.RoundKind_ROUND_KIND_EVALUATE:
		return w.evaluate(ctx, t, s)
	}
	return w.train(ctx, t, s, func(work *fedavg.Work) (model.Evaluation, error) {
		if s.Schema == nil {
			return w.prepareFromTensors(ctx, t, s, work)
		}
		return w.prepareFromRows(ctx, t, s, work)
	})
}

func (plainGuard) settle(
	_ context.Context, _ *Trainer, _ *choirv1.Task, _ *ParsedJob, err error,
) error {
	return err
}

// ProtectsRows reports whether the node's rows are protected, by its policy or since its first
// private or masked job. Then no refusal or report may tell of them, whatever job or model it is
// about.
func (w *Trainer) ProtectsRows() bool {
	return w.Policy.Protects() || w.Ledger.ProtectsRows() || w.Policy.Masks().On || w.Records.Any()
}
