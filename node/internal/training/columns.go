package training

import (
	"context"

	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/review"
	"choir.example/internal/reasons"
	"choir.example/node/internal/columncheck"
)

// countColumns counts, per column, the values that do not fit the job's schema or statistics. The
// node sends these counts in an evaluation round, together with the other data that is used to
// detect concept drift (see package review).
func (w *Trainer) countColumns(s *ParsedJob, stats *schemas.Statistics) ([]int64, error) {
	counts, err := columncheck.CountExcluded(w.rows.Snapshot(), s.Schema)
	if err == nil {
		err = w.discountHidden(s.Schema, counts)
	}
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

// discountHidden removes from counts the rare values that choir data schema does not print. Merging
// its output could not add them, so they would keep the schema alert raised. Hidden values that are
// frequent still count, by the rule for open columns.
func (w *Trainer) discountHidden(job *schemas.Schema, counts *review.ColumnCounts) error {
	var closed []int
	for i, c := range job.Columns {
		if len(c.Categories) > 0 && !c.Open && counts.Columns[i].LeftOutValues > 0 {
			closed = append(closed, i)
		}
	}
	if closed == nil {
		return nil
	}
	table, err := w.Tables.For(job)
	if err != nil {
		return err
	}
	shared, err := table.SchemaToShare()
	if err != nil {
		return err
	}
	merged, conflict := merge.Extend(job, merge.Source{Schema: shared})
	if conflict != nil {
		return nil // no merge is possible, so every value counts
	}
	hidden, err := columncheck.CountExcluded(w.rows.Snapshot(), merged)
	if err != nil {
		return err
	}
	for _, i := range closed {
		merged.Columns[i].Open = true
	}
	frequent, err := columncheck.CountExcluded(w.rows.Snapshot(), merged)
	for _, i := range closed {
		rare := hidden.Columns[i].LeftOutValues - frequent.Columns[i].LeftOutValues
		counts.Columns[i].LeftOutValues = max(counts.Columns[i].LeftOutValues-rare, 0)
	}
	return err
}

// watchColumns passes a job's column statistics to w.Columns, which checks how well the node's data
// matches those statistics. `stats` is nil if the job has no statistics yet. It returns the result
// of checkUnits.
func (w *Trainer) watchColumns(ctx context.Context, s *ParsedJob, stats *schemas.Statistics) error {
	if w.Columns == nil || s.Schema == nil {
		return nil
	}
	w.Columns.Follow(ctx, w.watchedJob(s), stats)
	return w.checkUnits(ctx, s.spec)
}

// checkUnits returns an error while the node's units seem to differ from the job's.
func (w *Trainer) checkUnits(ctx context.Context, job *Spec) error {
	if w.Columns == nil || !w.waitsForOwner(job) {
		return nil
	}
	if how := w.Columns.OtherUnits(ctx, job.Name); how != "" {
		return w.ownerMustAct(job, "the units seem to differ from those of job "+job.Name+": "+how,
			reasons.OtherUnits)
	}
	return nil
}

// waitsForOwner reports whether the node declines a job while its units seem to differ.
//
// In a private job, participation must not depend on rows; clipping bounds their effect instead.
// A device holds one customer, who may rightly differ from most. An experiment has no owner to ask.
func (w *Trainer) waitsForOwner(job *Spec) bool {
	return !job.IsPrivate() && !job.Declared.Devices && w.Host == nil
}

// watchJob tells w.Columns of a job's restarts and its label, before the node accepts a task.
func (w *Trainer) watchJob(s *ParsedJob) {
	if w.Columns != nil && s.Schema != nil {
		w.Columns.FollowRestarts(w.watchedJob(s))
		w.Columns.FollowLabel(w.watchedJob(s))
	}
}

func (w *Trainer) watchedJob(s *ParsedJob) columncheck.Job {
	return columncheck.Job{Name: s.spec.Name, Model: s.spec.Model, Schema: s.Schema,
		Statuses: s.spec.statuses, Masked: s.Masks().On, Private: s.spec.IsPrivate(),
		Baskets: s.Declared.Family.UsesLog, Waits: w.waitsForOwner(s.spec),
		Recurs: s.spec.EveryMs > 0, Restarts: s.spec.restarts}
}
