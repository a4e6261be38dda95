package training

import (
	"context"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/baseline"
	"choir.example/internal/job/jobspec"
	"choir.example/model"
	"choir.example/model/task"
	choirv1 "choir.example/proto/choir/v1"
)

// baselineCounts returns the counts from which the coordinators compute the baseline's metrics.
// They cover the same validation rows as the node's evaluations.
func (w *Trainer) baselineCounts(s *ParsedJob, r *reviewer) ([]int64, error) {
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
	if err := w.rows.Validation(counter.Add); err != nil {
		return counter.Scalars(), err
	}
	unlisted, err := w.rows.Unlisted()
	counter.AddMisses(unlisted)
	return counter.Scalars(), err
}

// untunedCounts is baselineCounts for a text label. It has the trainer score the job's untuned
// model.
func (w *Trainer) untunedCounts(
	ctx context.Context, t *choirv1.Task, s *ParsedJob, r *reviewer,
) ([]int64, error) {
	id := jobspec.Untuned(t.Job)
	if id == nil {
		return nil, fmt.Errorf("job %s: invalid task: the job has no untuned model", t.Job.Name)
	}
	m, err := w.fetchModel(ctx, id, s.Schema, true)
	if err == nil {
		m.External = m.External.TrainedBy(s.Code) // a baseline is never served
		err = w.openRunner(t, s, m)
	}
	if err != nil {
		return nil, err
	}
	// The initial file predates the column statistics, so it gets those of the release.
	e, err := w.runValidation(ctx, t, s, &model.Model{Network: m.Network, Statistics: r.unit}, nil)
	if err != nil {
		return nil, err
	}
	groups := schemas.NewGroupCounter(s.Schema)
	err = w.rows.Validation(func(rows []schemas.Row, _ [][]int32) {
		for _, row := range rows {
			groups.Add(row)
		}
	})
	return baseline.UntunedCounts(s.Schema, &e, groups.Count()), err
}
