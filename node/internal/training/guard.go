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

// guard enforces a job's privacy protection on a node. Everything that a round computes from the
// node's rows goes through it.
type guard interface {
	// admit returns an error if the node lacks the privacy budget for a private job. It also
	// returns an error if the noised row count that the node has reported is below the job's
	// minimum.
	admit(w *Trainer, job *Spec) error
	// checkCount returns an error if a job requires more rows than the node has.
	checkCount(w *Trainer, job *Spec, schema *schemas.Schema) error
	// checkRows returns an error if the node lacks the rows to participate in any round of a job.
	// It returns nil if the rows are enough for at least one kind of round.
	checkRows(w *Trainer, of Requirements) error
	// publicDifference takes a description of how the node's schema differs from a job's, and
	// returns the text that may be sent to the coordinators. If the node's rows are protected, that
	// text contains no details.
	publicDifference(w *Trainer, job *Spec, difference string) string
	// statePrefix returns the prefix with which a job's saved strategy state must start.
	statePrefix(job *Spec) []byte
	compute(ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob) (*fedavg.Update, error)
	// settle is called after local training. `outcome` is the training error, or nil. For a private
	// job, settle spends the privacy budget before the node reveals whether training succeeded. It
	// returns the error that the node may report.
	settle(ctx context.Context, w *Trainer, t *choirv1.Task, s *ParsedJob, outcome error) error
}

// admit returns an error if the node must not participate in a job, because the node owner's policy
// forbids the job or the node's privacy budget does not cover it.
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

// checkRows returns an error if the node has neither training nor validation rows. A node with only
// validation rows passes the check. It participates in the job's evaluation rounds, and declines
// each of the other rounds.
func (plainGuard) checkRows(w *Trainer, of Requirements) error {
	for _, part := range []store.Part{store.Train, store.Validation} {
		if n, err := w.countRows(of.schema, part); err != nil || n > 0 {
			return err
		}
	}
	return errNoExamples
}

func (plainGuard) publicDifference(w *Trainer, job *Spec, difference string) string {
	if w.ProtectsRowsOf(job) {
		return redactedDifference
	}
	return difference
}

// redactedDifference is sent to the coordinators instead of the details of a schema mismatch if the
// node's rows are protected. A schema that was inferred from the data may contain a range or
// category taken from a single row, so only the node owner may see the details.
const redactedDifference = "run choir node status on the node to see the difference"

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
	if s.Schema != nil {
		return w.trainOnRows(ctx, t, s)
	}
	return w.train(ctx, t, s, func(work *fedavg.Work) (model.Evaluation, error) {
		return w.prepareFromTensors(ctx, t, s, work)
	})
}

func (plainGuard) settle(
	_ context.Context, _ *Trainer, _ *choirv1.Task, _ *ParsedJob, err error,
) error {
	return err
}
