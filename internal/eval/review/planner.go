package review

import "fmt"

// This file plans the runs of a recurring job. A scheduled run trains on the same rows as the
// served model, plus all newer rows. Its evaluation may reveal a problem, such as concept drift or
// outdated column statistics. An extra run, called a trial, then follows immediately. The trial
// trains from scratch, on a different range of rows or with new statistics. Its model is then
// compared with the served model to decide whether to release it; see Plan.Margin.

// Past is the history of a job that Next uses to plan the next run.
type Past struct {
	Memory
	Plan  Plan   // plan of the last run
	Train Window // range of rows that the served release was trained on
	// Restarts is true if the job can fully retrain a model: it can start from an untrained model,
	// and train until the model stops improving.
	Restarts bool
	// Grows is true if further training can only add to the model and never changes its existing
	// parts, as with tree ensembles.
	Grows bool
	// ByPeriod is true if the job's schema has splitBy.
	ByPeriod bool
	// KeepsStatistics is true if the next run cannot collect new statistics. KeepsWeights is true
	// if a run from scratch keeps the job's pretrained weights.
	KeepsStatistics, KeepsWeights bool
}

const (
	// A run is normally evaluated on the newest eighth of its rows. minEvaluationRows is the
	// minimum number of rows in that range. Only about a fifth of them are validation rows, so a
	// smaller range would give noisy metrics, which could stop training too early.
	minEvaluationRows = 4000
	// A trial's model is released only if it beats the served model by a margin (see Plan.Margin).
	// These constants are the margins, in tenths of a standard error. A negative margin allows the
	// trial's model to be worse.
	//
	//   - shrinkMargin is for a trial that drops old rows. Its model must be clearly better. The
	//     comparison is biased in its favour, because it uses the rows that decided when the trial
	//     stopped training.
	//   - widenMargin is for a trial that adds older rows. Its model may be slightly worse.
	//   - RenewMargin is for a trial with new column statistics. This margin is the most lenient,
	//     because the new statistics will also fit future rows better.
	shrinkMargin, widenMargin, RenewMargin = 15, -5, -10
	// A trial is normally repeated only after many new rows have arrived. maxRunsBetweenTrials is
	// the number of scheduled runs after which it may be repeated regardless.
	maxRunsBetweenTrials = 16
	// maxWarmStarts is the maximum number of consecutive runs that continue training the served
	// model.
	maxWarmStarts = 6
)

// Next plans the next run of a recurring job. If a scheduled run is due, Next plans that run.
// Otherwise it plans a trial if the last run's results call for one. `ok` is false if no run is
// needed.
//
// Call Next only if the job's approved terms allow the column statistics to be recomputed.
func Next(p Past, now int64, due bool) (plan Plan, ok bool) {
	plan, ok = p.next(now, due)
	if plan.FromScratch && p.KeepsStatistics {
		plan.FromScratch = false
		plan.NewWeights = !p.KeepsWeights
	}
	return plan, ok
}

func (p Past) next(now int64, due bool) (plan Plan, ok bool) {
	switch {
	case p.Review == nil:
		retrains := due && p.Estimated && p.Restarts && p.SinceScratch >= maxWarmStarts
		return Plan{Train: p.Train, Validation: p.Train, FromScratch: retrains}, due
	case due:
		return Plan{Train: p.Train, Validation: p.validationWindow(p.Ended),
			FromScratch: p.needsRetraining()}, true
	case !p.Plan.Trial:
		if plan, ok = p.statisticsTrial(now); !ok {
			plan, ok = p.windowTrial(now)
		}
	// The last run was a trial with new column statistics. New statistics may not have been enough
	// to fix the model, so consider a second trial that drops old rows.
	case p.Plan.isStatisticsTrial():
		plan, ok = p.windowTrial(now)
		ok = ok && plan.Margin == shrinkMargin
	case p.Plan.Margin == shrinkMargin && (p.Plan.FromScratch || p.Plan.NewWeights) && p.Window.Lost &&
		!p.Restarts:
		// The last trial dropped old rows and trained from scratch, but its model was not released.
		// The job's fixed number of rounds may have been too small for a new model to match the
		// served one. Repeat the trial, this time starting from the served model.
		plan = p.Plan
		plan.FromScratch, plan.NewWeights = false, false
		return plan, true
	}
	if !ok {
		return Plan{}, false
	}
	plan.Trial, plan.FromScratch = true, true
	return plan, true
}

// isStatisticsTrial reports whether a trial tests new column statistics rather than a different
// range of rows.
func (p Plan) isStatisticsTrial() bool { return p.Margin == RenewMargin }

// needsRetraining reports whether a scheduled run should train from scratch instead of continuing
// from the served model. If every run continued the same model, it would overfit its oldest rows,
// so it must be retrained from time to time.
//
// Tree ensembles are retrained in every run, because additional trees can never undo that
// overfitting. Training a new ensemble also takes only a few more rounds than extending the old
// one.
func (p Past) needsRetraining() bool {
	return p.Restarts && (p.Grows || p.SinceScratch >= maxWarmStarts || 4*p.ServedRows >= 5*p.ScratchRows)
}

// validationWindow returns the range of recent rows on which to evaluate a run. It assumes that the
// run trains on the same range of rows as the served release.
//
// If older rows were dropped from training because of concept drift, the result covers at most the
// newer half of the training rows. The older half may still include rows from before the drift.
func (p Past) validationWindow(at int64) Window {
	rows := min(max(minEvaluationRows, p.ServedRows/8), p.ServedRows)
	if p.Train != (Window{}) {
		rows = min(rows, p.ServedRows/2)
	}
	return Window{at, p.Review.shareOf(rows)}
}

// statisticsTrial plans a trial if the job's column statistics no longer fit the data, because too
// many recent values are out of range. The trial recomputes the statistics and trains from scratch.
// It does not change the range of training rows.
func (p Past) statisticsTrial(now int64) (Plan, bool) {
	column, misfit := p.Review.Misfit()
	if !misfit || p.Plan.FromScratch || p.KeepsStatistics ||
		p.Renewal.Lost && !p.mayRetry(p.Renewal, p.Review.CheckedRows) {
		return Plan{}, false
	}
	what := "column " + column
	// In a masked job, the column's name was removed because it could identify a node (see
	// Review.HideNodes).
	if column == "" {
		what = "the rows"
	}
	return Plan{Train: p.Train, Validation: p.validationWindow(now), Margin: RenewMargin,
		Why: "the statistics no longer fit " + what}, true
}

// windowTrial plans a trial with a different range of training rows: those that arrived after the
// last sudden change in the loss. It plans no trial if that range is similar in size to the served
// release's range.
func (p Past) windowTrial(now int64) (Plan, bool) {
	band, used := p.lastChangePoint(), p.ServedRows
	rows, w := p.Review.rowsUpTo(band), Window{now, BandEnd(band)}
	switch {
	case p.shrinksWindow(band) && (!p.Window.Lost || p.mayRetry(p.Window, rows)):
		return Plan{Train: w, Validation: Window{now, BandEnd(p.bandAfterChange(band))},
			Margin: shrinkMargin,
			Why:    fmt.Sprintf("the newest %d rows differ from older ones", rows)}, true
	case 2*rows >= 3*used && p.mayRetry(p.Window, used):
		if band == Bands-1 {
			w = Window{}
		}
		return Plan{Train: w, Validation: p.validationWindow(now), Margin: widenMargin,
			Why: "older rows are like the newest ones"}, true
	}
	return Plan{}, false
}

// shrinksWindow reports whether the given age band and all newer bands hold far fewer rows than the
// served release was trained on. "Far fewer" means at most 75%.
func (p Past) shrinksWindow(band int) bool { return 4*p.Review.rowsUpTo(band) <= 3*p.ServedRows }

// bandAfterChange returns the oldest age band to include when evaluating a trial that drops old
// rows. `band` is the oldest band that the trial trains on. It may contain rows from before the
// concept drift, so the result is normally the next newer band. If that would leave too few
// validation rows, the result is `band` itself.
func (p Past) bandAfterChange(band int) int {
	var rows int64
	for _, model := range p.Review.Models[:min(len(p.Review.Models), 1)] {
		for _, m := range model.Ages[:min(band, len(model.Ages))] {
			rows += m.Count
		}
	}
	if rows < 2*minSegmentRows {
		return band
	}
	return band - 1
}

// lastChangePoint finds the most recent sudden change in the loss across the age bands. It returns
// the oldest band whose rows arrived after that change.
//
// Each evaluated model has its own losses, and the model that was served before the last run is
// examined first. It was trained on the fewest recent rows, so it shows a change most clearly.
func (p Past) lastChangePoint() int {
	models, band := p.Review.Models, Bands-1
	// All nodes validate on the same days, and may share their weather and holidays. Assume that
	// their losses have a correlation of one half.
	inflation := 1.0
	if p.ByPeriod {
		inflation = float64(1+max(p.Review.Nodes, 1)) / 2
	}
	if p.Served && (!p.Plan.Trial || !p.Released) {
		band = lossChangePoint(models[len(models)-1].Ages, inflation)
	}
	if p.Winner < 0 || p.Winner >= len(models) {
		return band
	}
	if band == Bands-1 {
		band = lossChangePoint(models[p.Winner].Ages, inflation)
	}
	if !p.Served || p.Plan.Trial || p.shrinksWindow(band) {
		return band
	}
	at, ok := gainChangePoint(models[len(models)-1], models[p.Winner], band, inflation)
	if ok && p.shrinksWindow(at) {
		return at
	}
	return band
}

// mayRetry reports whether the trial t is worth repeating. It returns true once
// maxRunsBetweenTrials runs have passed, or once the new rows since the trial amount to 40% of
// `rows`. As the table grows, reaching 40% takes longer, so trials for a persistent problem become
// less frequent.
//
// The number of new rows is estimated in two ways, and the larger estimate is used:
//
//   - The increase in the total number of rows. This is too low if old rows expire.
//   - The number of new rows in the last run, multiplied by the number of runs since the trial.
func (p Past) mayRetry(t Tried, rows int64) bool {
	came := p.Review.rowsUpTo(Bands-1) - t.Rows
	if p.Plan.Validation != (Window{}) {
		came = max(came, int64(t.Since)*p.Review.NewRows)
	}
	return t.Since >= maxRunsBetweenTrials || 5*came >= 2*rows
}

// rowsUpTo returns the number of rows in the given age band and all newer bands.
func (r *Review) rowsUpTo(band int) (rows int64) {
	for _, n := range r.Rows[:min(band+1, len(r.Rows))] {
		rows += n
	}
	return rows
}

// shareOf converts a number of rows to a fraction of all rows, in millionths. The result is at
// least 1.
func (r *Review) shareOf(rows int64) uint32 {
	return uint32(min(max(1e6*float64(rows)/float64(max(r.rowsUpTo(Bands-1), 1)), 1), 1e6))
}
