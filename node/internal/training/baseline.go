package training

import (
	"choir.example/internal/eval/baseline"
	"choir.example/model"
	"choir.example/model/task"
)

// baselineCounts returns the counts from which the coordinators compute the baseline's metrics.
// They cover the same validation rows as the node's evaluations. `misses` is true if the
// evaluations include unlisted labels.
func (w *Trainer) baselineCounts(s *ParsedJob, r *reviewer, misses bool) ([]int64, error) {
	if baseline.Len(s.Schema) == 0 {
		return nil, nil
	}
	t, err := task.OfModel(&model.Model{Network: s.Network, Schema: s.Schema, Statistics: r.unit})
	if err != nil {
		return nil, err
	}
	counter := baseline.NewCounter(t, r.unit)
	if counter.Recommends() {
		if err := r.cards.readTraining(w.rows, s); err != nil {
			return nil, err
		}
		counter.SetPopularity(r.cards.known)
	}
	if err := w.rows.Validation(counter.Add); err != nil || !misses {
		return counter.Scalars(), err
	}
	unlisted, err := w.rows.Unlisted()
	counter.AddMisses(unlisted)
	return counter.Scalars(), err
}
