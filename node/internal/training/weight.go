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

// Weigh sets the weight of a masked update to the node's public weight, which is a coarse row count
// used for all kinds of round. It must be called during Work's callback. The weight of a private
// job is left unchanged, because it is already a noised count.
func (w *Trainer) Weigh(
	t Task, s *ParsedJob, round updatecodec.Round, u *fedavg.Update,
) (updatecodec.Round, error) {
	if t.Spec.IsPrivate() {
		return round, nil
	}
	rows, atLeast := max(w.weightRows, round.ExactRows(u)), false
	if w.weightRows == 0 { // the row count is known only from the update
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

// countWeightRows counts the training rows for a masked task. It includes rows outside the task's
// windows: coordinators can choose windows freely, so a weight that depended on them would let
// coordinators count individual rows.
//
// By itself, weight_cap does not limit evaluations or tallies (the sums over rows from which models
// such as trees learn). If the node owner limits the node's share of a sum, a tally therefore reads
// at most weight_cap rows. An evaluation reads the same fraction of the validation rows.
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

// boundWindows narrows a task's windows to enforce the node owner's limit on the node's share of a
// sum.
//
// Suppose that a window selects a fraction f of the rows. Each peer then contributes at least f
// times its weight in rows. This node therefore contributes at most f times its own weight, even if
// it has received many rows since the window's reference time. Gradient rounds need no such limit,
// since a gradient contributes only according to its weight.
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
	// A review reports on the window of the last training round.
	round := min(t.Key.Round, t.Job.Rounds)
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS || s.Counts(round) {
		train = bound(train)
	}
	return train, bound(evalWindow)
}

// reportedRows returns the number of training rows that is compared with a job's minimum_examples.
// With secure aggregation it is rounded up to the node's public weight, because otherwise refusals
// would reveal the exact row count.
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
