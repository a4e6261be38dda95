package training

import (
	"context"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/columncheck"
)

// countColumns counts, per column, the values that do not fit the job's schema or statistics. The
// node sends these counts in an evaluation round, together with the other data that is used to
// detect concept drift (see package review).
func (w *Trainer) countColumns(s *ParsedJob, stats *schemas.Statistics) ([]int64, error) {
	counts, err := columncheck.CountExcluded(w.rows.Snapshot(), s.Schema)
	if err != nil {
		return nil, unreadable(err)
	}
	if stats != nil {
		beyond := columncheck.NewRangeCounter(stats, counts)
		err = w.rows.EachInEvalWindow(func(rows []schemas.Row) error {
			beyond.Add(rows)
			return nil
		})
	}
	return counts.Integers(), err
}

// watchColumns passes a job's column statistics to w.Columns, which checks how well the node's data
// matches those statistics. `stats` is nil if the job has no statistics yet. The results of that
// check never affect what a task computes or reports.
func (w *Trainer) watchColumns(ctx context.Context, s *ParsedJob, stats *schemas.Statistics) {
	if w.Columns != nil && s.Schema != nil {
		w.Columns.Follow(ctx, columncheck.Job{Name: s.spec.Name, Model: s.spec.Model, Schema: s.Schema,
			Masked: s.Masks().On, Private: s.spec.IsPrivate(), Baskets: s.Declared.Family.Baskets}, stats)
	}
}
