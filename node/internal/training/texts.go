package training

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/reasons"
	"choir.example/internal/textencoder/vectors"
	"choir.example/node/internal/embedding"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/refusal"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// maxEncodeWait limits how long encoding a large backlog of texts may block the node's other jobs.
const maxEncodeWait = time.Minute

// encodeTexts runs the text encoder on the rows that background encoding has not reached yet, so
// that a round never trains on only some of the rows. The node declines the task if this would take
// longer than maxEncodeWait or half of the round's remaining time. If the rows are protected there
// is no time limit, because declining would reveal information about them.
func (w *Trainer) encodeTexts(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, table *store.Store,
) error {
	if w.Examples.Backlog == nil || !vectors.NeedsEncoder(s.Schema) {
		return nil
	}
	// The statistics round of a non-private job does not use the encoded texts. Schedule the
	// encoding in the background instead of waiting for it.
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS && !s.spec.IsPrivate() {
		// The error can be ignored here, because the job's next task reports it.
		_, _ = embedding.Want(ctx, table, s.Schema)
		return nil
	}
	timeout, hidden := maxEncodeWait, w.hidesBacklog(s.spec)
	if hidden {
		timeout = math.MaxInt64
	} else if left := (Task{Task: t}).TimeLeft(); left > 0 {
		timeout = min(timeout, left/2)
	}
	switch err := w.Examples.Backlog.Finish(ctx, table, s.Schema, timeout); {
	case errors.Is(err, embedding.ErrBacklogTooLong):
		return backlogError(s.spec, embedding.Remaining(table, s.Schema))
	// The text vectors could not be saved. A node with protected rows must not decline the task for
	// that reason. Continue the round, and encode the unsaved texts when they are read.
	case errors.Is(err, embedding.ErrNotSaved) && hidden:
		return nil
	default:
		return err
	}
}

func (w *Trainer) hidesBacklog(job *Spec) bool {
	return job.IsPrivate() || job.Declared.Masks.On || w.ProtectsRowsOf(job)
}

func backlogError(job *Spec, rows int) error {
	return &refusal.Error{Public: reasons.New(reasons.EncodesTexts), Preparing: true,
		Text: fmt.Sprintf("job %s needs %d more texts to be encoded; the node will participate when "+
			"encoding is complete", job.Name, rows)}
}

// checkBacklog returns an error if a job must wait for background encoding to catch up.
func (w *Trainer) checkBacklog(job *Spec, schema *schemas.Schema) error {
	if !vectors.NeedsEncoder(schema) || w.hidesBacklog(job) {
		return nil
	}
	table, err := w.table(schema)
	if err != nil {
		return err
	}
	if left := embedding.Remaining(table, schema); left > embedding.SmallBacklog && embedding.IsWanted(table, schema) {
		return backlogError(job, left)
	}
	return nil
}

// minOwners is the minimum number of row owners whose texts an update must combine. It applies to
// jobs that use a text encoder without differential privacy. With fewer owners, the update would be
// close to the vector of a single text, and would reveal that text. Each row without an owner
// counts as a separate owner.
const minOwners = 10

func tooFewOwners(job *Spec, n int) error {
	return refusal.New(fmt.Sprintf("job %s uses an encoder without differential privacy, so it "+
		"requires training rows of at least %d customers, but this node has %d; import more rows (each "+
		"row without a customer counts as one customer)",
		job.Name, minOwners, n), reasons.TooFewOwners, minOwners)
}

// withHashedRowsHint extends an error about too few rows with a possible cause: a job with a text
// encoder skips rows that store only hashes of their text. The hint is added only if the table has
// such rows. If the node's rows are protected, only the node owner sees the hint.
func (w *Trainer) withHashedRowsHint(job *Spec, schema *schemas.Schema, tooFew error) error {
	why, refused := errors.AsType[*refusal.Error](tooFew)
	if !refused || !vectors.NeedsEncoder(schema) {
		return tooFew
	}
	table, err := w.table(schema)
	if err != nil {
		return tooFew
	}
	if n, _ := table.HashedRows(); n == 0 {
		return tooFew
	}
	hashed := reasons.New(reasons.HashedRows)
	public := *why
	public.Text += "; " + hashed.String()
	if !w.hidesBacklog(job) {
		public.Public = reasons.Join(public.Public, hashed)
	}
	return &public
}

// checkOwners returns an error if the round's training rows belong to fewer than minOwners
// different owners (customers). It applies only to non-private jobs that use a text encoder.
// Counting rows would not be enough, because several rows may have the same owner.
func (w *Trainer) checkOwners(s *ParsedJob) error {
	if !vectors.NeedsEncoder(s.Schema) {
		return nil
	}
	n, err := w.rows.Owners(minOwners)
	if errors.Is(err, examples.ErrNoRows) || err == nil && n < minOwners {
		return w.withHashedRowsHint(s.spec, s.Schema, tooFewOwners(s.spec, n))
	}
	return err
}

// minTrainRows returns the minimum number of training rows that a round reads. If the task selects
// fewer recent rows, the selection is widened to this number, as far as the table allows.
func minTrainRows(t *choirv1.Task, s *ParsedJob) int {
	minRows := int(min(t.Job.MinimumExamples, fedavg.MaxWeight))
	if vectors.NeedsEncoder(s.Schema) {
		return max(minRows, minOwners)
	}
	return minRows
}
