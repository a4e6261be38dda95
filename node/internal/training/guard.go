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
	checkRows(w *Trainer, of Needs) error
	// tell returns what coordinators may hear of a difference between two schemas.
	tell(w *Trainer, difference string) string
	// mark begins the strategy's state of a job.
	mark(job *Spec) []byte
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

// plain is the guard of a job without differential privacy.
type plain struct{}

func (plain) admit(*Trainer, *Spec) error { return nil }
func (plain) mark(*Spec) []byte           { return nil }

func (plain) checkCount(w *Trainer, job *Spec, schema *schemas.Schema) error {
	n, err := w.countRows(schema, store.Train)
	most := w.Examples.Budget().Limit(schema, store.Train)
	if err == nil && int64(most) < job.MinimumExamples {
		return refusal.New(fmt.Sprintf("job %s needs at least %d training examples, but round_rows in "+
			"this node's configuration is %d", job.Name, job.MinimumExamples, most),
			reasons.RoundRowsTooLow, job.MinimumExamples)
	}
	if err == nil && w.toldRows(job, schema, min(n, most)) < job.MinimumExamples {
		err = refusal.New(fmt.Sprintf("job %s needs at least %d training examples, but this node has %d",
			job.Name, job.MinimumExamples, n), reasons.TooFewExamples, job.MinimumExamples)
		return w.blameHashes(job, schema, err)
	}
	if err == nil && n < leastOwners && vectors.Needed(schema) {
		return w.blameHashes(job, schema, tooFewOwners(job, n))
	}
	return err
}

// checkRows is content with validation rows alone. Such a node evaluates, and declines the other
// rounds one by one.
func (plain) checkRows(w *Trainer, of Needs) error {
	for _, part := range []store.Part{store.Train, store.Validation} {
		if n, err := w.countRows(of.schema, part); err != nil || n > 0 {
			return err
		}
	}
	return errNoExamples
}

func (plain) tell(w *Trainer, difference string) string {
	if w.HidesRows() {
		return askTheOwner
	}
	return difference
}

// askTheOwner stands for a difference of schemas. A drafted schema's ranges and categories may come
// from a single row, so only the owner of protected rows hears them.
const askTheOwner = "choir node status on its machine names the difference"

func (plain) compute(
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
			return w.fromTensors(ctx, t, s, work)
		}
		return w.fromRows(ctx, t, s, work)
	})
}

func (plain) settle(_ context.Context, _ *Trainer, _ *choirv1.Task, _ *ParsedJob, err error) error {
	return err
}

// HidesRows reports whether the node's rows are protected, by its policy or since its first private
// or masked job. Then no refusal or report may tell of them, whatever job or model it is about.
func (w *Trainer) HidesRows() bool {
	return w.Policy.Protects() || w.Ledger.ProtectsRows() || w.Policy.Masks().On || w.Records.Any()
}
