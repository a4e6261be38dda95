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
	// If the table's rows were not counted, the row count comes from the update. It is then only a
	// lower bound in two cases: if it has reached weight_cap, and in an evaluation round.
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

// publicWeight returns the weight that Weigh will give to an update that holds no counts.
func (w *Trainer) publicWeight(t *choirv1.Task, s *ParsedJob, u *fedavg.Update) (int64, error) {
	public := fedavg.Update{Weight: u.Weight}
	_, err := w.Weigh(Task{t, s.spec}, s, updatecodec.Round{Shape: fedavg.Shape{WeightCap: s.WeightCap}},
		&public)
	return public.Weight, err
}

// countWeightRows counts the training rows that determine the weight of a masked update. It counts
// all rows, even if the task selects only recent ones. Otherwise coordinators could vary the
// selection and use the weight to count individual rows.
//
// The node owner may limit the node's share of a masked sum. Capping the weight does not enforce
// that limit for evaluations or for sums over rows, such as tree histograms. countWeightRows
// therefore also limits the rows that the task reads. A sum over rows reads at most weight_cap
// training rows, and an evaluation reads a proportional part of the validation rows.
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

// boundWindows enforces the node owner's limit on the node's share of a masked sum. It applies to
// tasks that read only recent rows (a window).
//
// Suppose that a window selects the newest fraction f of the rows. Each of the other nodes then
// contributes at least f times its weight in rows. This node could contribute far more than f times
// its own weight, if it has recently received many rows. boundWindows narrows the window to prevent
// that.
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
	// Treat an evaluation round like the job's last training round, because its concept drift
	// statistics describe the rows that the last training round read.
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
