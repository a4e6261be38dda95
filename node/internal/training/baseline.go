package training

import (
	"errors"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/model"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// baselineCounts returns the counts from which the coordinators compute the baseline's metrics.
// They cover the same validation rows as the node's evaluations. `stats` belongs to the first model
// that the round evaluates. `misses` is true if the evaluations include unlisted labels.
func (w *Trainer) baselineCounts(
	s *ParsedJob, stats *schemas.Statistics, misses bool,
) ([]int64, error) {
	if baseline.Len(s.Schema) == 0 {
		return nil, nil
	}
	t, err := task.OfModel(&model.Model{Network: s.Network, Schema: s.Schema, Statistics: stats})
	if err != nil {
		return nil, err
	}
	counter := baseline.NewCounter(t, stats)
	if counter.Recommends() {
		err := w.rows.Each(store.Train, func(rows []schemas.Row) error {
			counter.AddTraining(rows)
			return nil
		})
		if err != nil && !errors.Is(err, examples.ErrNoRows) {
			return nil, err
		}
	}
	if err := w.rows.Validation(counter.Add); err != nil || !misses {
		return counter.Scalars(), err
	}
	unlisted, err := w.rows.Unlisted()
	counter.AddMisses(unlisted)
	return counter.Scalars(), err
}
