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

// maxEncodeWait bounds how long a large backlog of texts keeps the node from other jobs.
const maxEncodeWait = time.Minute

// encodeTexts encodes what the background has not come to, so that no round uses a part of the
// rows. It refuses the task if that would take half of the round's time. Where rows are hidden, the
// task takes as long as it must: a refusal would tell of them.
func (w *Trainer) encodeTexts(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, table *store.Store,
) error {
	if w.Examples.Backlog == nil || !vectors.NeedsEncoder(s.Schema) {
		return nil
	}
	// Only noised statistics read vectors.
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS && !s.spec.IsPrivate() {
		_, _ = embedding.Want(ctx, table, s.Schema) // the next task tells what is wrong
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
	case errors.Is(err, embedding.ErrNotSaved) && hidden: // its readers encode what they need
		return nil
	default:
		return err
	}
}

func (w *Trainer) hidesBacklog(job *Spec) bool {
	return job.IsPrivate() || job.Declared.Masks.On || w.ProtectsRows()
}

func backlogError(job *Spec, rows int) error {
	return &refusal.Error{Public: reasons.New(reasons.EncodesTexts), Preparing: true,
		Text: fmt.Sprintf("job %s needs the vectors of %d more texts; the node takes part when it has "+
			"encoded them", job.Name, rows)}
}

// checkBacklog says that a job must wait for the background.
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

// minOwners is the fewest owners, or rows without one, whose vectors an update without noise sums
// up. The sum of fewer comes close to a single text's vector, which reveals the text.
const minOwners = 10

func tooFewOwners(job *Spec, n int) error {
	return refusal.New(fmt.Sprintf("job %s has an encoder and no privacy, so a round needs training "+
		"rows of %d owners, or as many rows without one, but this node has %d; import more",
		job.Name, minOwners, n), reasons.TooFewOwners, minOwners)
}

// withHashedRowsHint adds the cure to a refusal for too few rows, if the job's encoder leaves out
// rows that have only hashes. Where rows are hidden, only the node's owner hears of those.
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

// checkOwners refuses a round of a plain job with an encoder, unless it has enough owners. Windows
// widen to so many rows, but not to so many owners.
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

// minTrainRows is the number of training rows that a round's window holds, if the table has them.
func minTrainRows(t *choirv1.Task, s *ParsedJob) int {
	minRows := int(min(t.Job.MinimumExamples, fedavg.MaxWeight))
	if vectors.NeedsEncoder(s.Schema) {
		return max(minRows, minOwners)
	}
	return minRows
}
