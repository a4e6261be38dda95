package training

import (
	"fmt"
	"math"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/job/weight"
	"choir.example/node/internal/masking"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Weigh sets the weight of a masked update to the node's public weight. The public weight is a
// coarsely rounded row count, and it is used in statistics, training and evaluation rounds alike.
// In a private job the weight is left unchanged, because it is already a noised count. Weigh must
// be called during Work's callback.
func (w *Trainer) Weigh(
	t Task, s *ParsedJob, round updatecodec.Round, u *fedavg.Update,
) (updatecodec.Round, error) {
	if t.Spec.IsPrivate() {
		return round, nil
	}
	rows, atLeast := max(w.weightRows, round.ExactRows(u)), false
	// If the table's rows were not counted, the row count comes from the update. That count may be
	// too low if it has reached weight_cap, or if the update is an evaluation.
	if w.weightRows == 0 {
		atLeast = rows >= t.Job.WeightCap || t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE
	} else if t.Kind == choirv1.RoundKind_ROUND_KIND_EVALUATE {
		rows = w.weightRows
	}
	public, err := w.Records.Weigh(weightKey(t.Spec, s.Schema), rows, atLeast)
	if err != nil {
		return round, fmt.Errorf("record the public weight: %w", err)
	}
	return round.SetPublicWeight(u, public, w.Policy.MaxShare > 0 && s.Schema != nil), nil
}

// countWeightRows counts the training rows that determine the weight of a masked update. It counts
// all rows, even if the task selects only recent ones. Otherwise coordinators could vary the
// selection and use the weight to count individual rows.
//
// If the node owner limits the node's share of a masked sum, countWeightRows also limits the rows
// that the task reads. This is needed because weight_cap does not apply to evaluations or to sums
// over rows, such as tree histograms. Such a sum then reads at most weight_cap training rows. An
// evaluation reads the same fraction of the validation rows.
func (w *Trainer) countWeightRows(t *choirv1.Task, s *ParsedJob) error {
	if !s.Masks().On || s.spec.IsPrivate() {
		return nil
	}
	rows, err := w.rows.Count(store.Train)
	w.weightRows = int64(rows)
	if err != nil || w.Policy.MaxShare == 0 || w.weightRows <= t.Job.WeightCap {
		return err
	}
	validation, err := w.rows.Count(store.Validation)
	w.rows.Limit(store.Validation, int(max(int64(validation)*t.Job.WeightCap/w.weightRows, 1)))
	if t.Kind == choirv1.RoundKind_ROUND_KIND_TRAIN && s.Counts(t.Key.Round) {
		w.rows.Limit(store.Train, int(t.Job.WeightCap))
	}
	return err
}

// boundWindows enforces the node owner's limit on the node's share of a masked sum when a task
// reads only recent rows (a window).
//
// Suppose that a window selects the newest fraction f of the rows. Every other node then
// contributes at least f × w rows, where w is that node's weight. This node could contribute far
// more, if it has recently received many rows. boundWindows therefore narrows the window to at most
// f × w rows for this node too.
//
// Gradient training needs no such limit, because a gradient is scaled by its node's weight.
func (w *Trainer) boundWindows(
	t *choirv1.Task, s *ParsedJob, train, evalWindow review.Window,
) (_, _ review.Window) {
	if w.weightRows == 0 || w.Policy.MaxShare == 0 {
		return train, evalWindow
	}
	bound := func(window review.Window) review.Window {
		if window.All() {
			return window
		}
		share := int64(window.Newest) * min(t.Job.WeightCap, w.weightRows) / w.weightRows
		return review.Window{At: math.MaxInt64, Newest: uint32(max(share, 1))}
	}
	// For an evaluation round, use the number of the job's last training round. The evaluation's
	// concept drift statistics describe the rows that this training round read.
	round := min(t.Key.Round, t.Job.Rounds)
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS || s.Counts(round) {
		train = bound(train)
	}
	return train, bound(evalWindow)
}

// reportedRows returns the number of training rows to compare with a job's minimum_examples. For a
// masked job, the number is rounded up to the node's public weight (a coarse row count). Otherwise
// the coordinators could find the exact row count by varying the minimum and observing whether the
// node declines.
func (w *Trainer) reportedRows(job *Spec, schema *schemas.Schema, rows int) int64 {
	if !job.Declared.Masks.On || rows < weight.Min {
		return int64(rows)
	}
	return max(w.Records.Weight(weightKey(job, schema), int64(rows)), int64(rows))
}

func weightKey(job *Spec, schema *schemas.Schema) masking.WeightKey {
	if schema == nil {
		return masking.WeightKey{Schema: job.Model}
	}
	return masking.WeightKey{Table: schema.Name, Schema: fmt.Sprintf("%x", schema.Digest())}
}
