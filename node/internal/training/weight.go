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

// Weigh gives a masked update the node's public weight, while Work's use runs. That is one coarse
// number for rounds of all kinds. A private job's weight stays: it is a noised count.
func (w *Trainer) Weigh(
	t Task, s *ParsedJob, round updatecodec.Round, u *fedavg.Update,
) (updatecodec.Round, error) {
	if t.Spec.IsPrivate() {
		return round, nil
	}
	rows, atLeast := max(w.weightRows, round.ExactRows(u)), false
	if w.weightRows == 0 { // only the update tells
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

// countWeightRows counts the training rows of a masked task. It counts those outside its windows,
// too: coordinators choose windows freely, so weights that followed them would count single rows.
//
// weight_cap alone limits neither tallies nor evaluations. So if the owner bounds the node's share,
// a tally reads no more rows than the cap, and an evaluation the same part of the validation rows.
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

// boundWindows keeps an owner's bound on the node's share. Weights say how many rows the peers have
// at least in a window: its share of theirs. So the node sums up no more than that share of its own
// weight, however many rows it got since the window's time. A gradient counts by its weight alone.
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
	// A review tells the window of the last training round.
	round := min(t.Key.Round, t.Job.Rounds)
	if t.Kind == choirv1.RoundKind_ROUND_KIND_STATISTICS || s.Counts(round) {
		train = bound(train)
	}
	return train, bound(evalWindow)
}

// reportedRows returns the number of training rows by which a node meets a job's minimum_examples.
// Under masks that is its public weight, or else refusals would count its rows.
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
