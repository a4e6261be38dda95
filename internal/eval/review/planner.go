package review

import "fmt"

// When a recurring job is due, it trains once, on the rows that the served model was trained on and
// all rows that arrived since. If the review of that run shows concept drift or outdated
// statistics, for example, a trial follows immediately. The trial trains from scratch, on a
// different window of rows or with new statistics. Its model replaces the served one only if it
// passes the comparison that Plan.Margin sets.

// Past is the history of a job that Next uses to plan the next run.
type Past struct {
	Memory
	Plan  Plan   // plan of the last run
	Train Window // rows that the served release was trained on
	// Restarts is true if the job can fully retrain a model: a run from scratch then starts with an
	// untrained model and continues until the model stops improving.
	Restarts bool
	Grows    bool // whether further training only extends the model, as with trees
}

const (
	// minEvaluationRows is the minimum size of the window on which a run is evaluated. The window
	// is normally the newest eighth of the run's rows. Only about a fifth of its rows are
	// validation rows, and with fewer of those, noise would trigger early stopping.
	minEvaluationRows = 4000
	// These are the values of Plan.Margin for each kind of trial. A trial that drops old rows must
	// be clearly better, because it uses the same rows for early stopping and for evaluation, which
	// favours it. A trial that adds rows passes unless it is worse. A trial with new statistics has
	// the most lenient margin, because the new statistics will also fit future rows better.
	shrinkMargin, widenMargin, renewMargin = 15, -5, -10
	// maxRunsBetweenTrials is the number of runs after which a trial may be repeated even if few
	// new rows have arrived.
	maxRunsBetweenTrials = 16
	// maxWarmStarts is the maximum number of consecutive runs that continue training the served
	// model.
	maxWarmStarts = 6
)

// Next plans the next run of a recurring job. It is only for jobs whose approved terms allow the
// statistics to be recomputed. If a regular run is due, Next plans that run. Otherwise it plans a
// trial if one is needed, and returns false if not.
func Next(p Past, now int64, due bool) (plan Plan, ok bool) {
	switch {
	case p.Review == nil:
		return Plan{Train: p.Train, Judge: p.Train}, due
	case due:
		return Plan{Train: p.Train, Judge: p.validationWindow(p.Ended),
			Anew: p.needsRetraining()}, true
	case !p.Plan.Trial:
		if plan, ok = p.statisticsTrial(now); !ok {
			plan, ok = p.windowTrial(now)
		}
	case p.Plan.isStatisticsTrial(): // the statistics trial may not have fixed the problem
		plan, ok = p.windowTrial(now)
		ok = ok && plan.Margin == shrinkMargin
	case p.Plan.Margin == shrinkMargin && p.Plan.Anew && p.Window.Lost && !p.Restarts:
		// Retry with a warm start: a small, fixed number of rounds from scratch may not catch up
		// with a model that has been trained for months.
		plan = p.Plan
		plan.Anew = false
		return plan, true
	}
	if !ok {
		return Plan{}, false
	}
	plan.Trial, plan.Anew = true, true
	return plan, true
}

// isStatisticsTrial reports whether a trial tests new statistics rather than a different window of
// rows.
func (p Plan) isStatisticsTrial() bool { return p.Margin == renewMargin }

// needsRetraining reports whether a regular run should train from scratch. A model that is
// warm-started run after run overfits its oldest rows. Tree ensembles are retrained in every run,
// because further trees can never undo that overfitting, and a new ensemble takes only a few more
// rounds than extending the old one.
func (p Past) needsRetraining() bool {
	return p.Restarts && (p.Grows || p.SinceAnew >= maxWarmStarts || 4*p.ServedRows >= 5*p.AnewRows)
}

// validationWindow returns the window of rows on which to evaluate a run that trains on the same
// rows as the served release. If the training window was narrowed because of concept drift, the
// result covers at most its newer half, because its oldest rows may predate the drift.
func (p Past) validationWindow(at int64) Window {
	rows := min(max(minEvaluationRows, p.ServedRows/8), p.ServedRows)
	if p.Train != (Window{}) {
		rows = min(rows, p.ServedRows/2)
	}
	return Window{at, p.Review.shareOf(rows)}
}

// statisticsTrial plans a run from scratch on the same rows if too many recent values are outside
// the range of the statistics.
func (p Past) statisticsTrial(now int64) (Plan, bool) {
	column, misfit := p.Review.Misfit()
	if !misfit || p.Plan.Anew || p.Renewal.Lost && !p.mayRetry(p.Renewal, p.Review.CheckedRows) {
		return Plan{}, false
	}
	what := "column " + column
	if column == "" { // HideNodes removed the name
		what = "the rows"
	}
	return Plan{Train: p.Train, Judge: p.validationWindow(now), Margin: renewMargin,
		Why: "the statistics no longer fit " + what}, true
}

// windowTrial plans a trial that trains on the rows since the last change point in the loss. It
// does so only if the number of these rows is far below or far above the number that the served
// release was trained on.
func (p Past) windowTrial(now int64) (Plan, bool) {
	band, used := p.lastChangePoint(), p.ServedRows
	rows, w := p.Review.rowsUpTo(band), Window{now, BandEnd(band)}
	switch {
	case p.shrinksWindow(band) && (!p.Window.Lost || p.mayRetry(p.Window, rows)):
		return Plan{Train: w, Judge: Window{now, BandEnd(p.bandAfterChange(band))},
			Margin: shrinkMargin,
			Why:    fmt.Sprintf("the newest %d rows differ from older ones", rows)}, true
	case 2*rows >= 3*used && p.mayRetry(p.Window, used):
		if band == Bands-1 {
			w = Window{}
		}
		return Plan{Train: w, Judge: p.validationWindow(now), Margin: widenMargin,
			Why: "older rows are like the newest ones"}, true
	}
	return Plan{}, false
}

// shrinksWindow reports whether the given band and all newer bands together have far fewer rows
// than the served release was trained on.
func (p Past) shrinksWindow(band int) bool { return 4*p.Review.rowsUpTo(band) <= 3*p.ServedRows }

// bandAfterChange takes the age band that contains a change point, and returns the next newer band.
// If the newer bands have too few validation rows, it returns the given band.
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

// lastChangePoint returns the oldest age band that is newer than the most recent change point in
// the loss. It checks the previously served model first: that model has seen the fewest new rows,
// so its loss shows a change most clearly.
func (p Past) lastChangePoint() int {
	models, band := p.Review.Models, Bands-1
	if p.Served && (!p.Plan.Trial || !p.Released) {
		band = lossChangePoint(models[len(models)-1].Ages)
	}
	if p.Winner < 0 || p.Winner >= len(models) {
		return band
	}
	if band == Bands-1 {
		band = lossChangePoint(models[p.Winner].Ages)
	}
	if !p.Served || p.Plan.Trial || p.shrinksWindow(band) {
		return band
	}
	at, ok := gainChangePoint(models[len(models)-1], models[p.Winner], band)
	if ok && p.shrinksWindow(at) {
		return at
	}
	return band
}

// mayRetry reports whether enough rows have arrived since the trial t that another trial could have
// a different outcome. The arrivals must amount to two fifths of the rows argument, unless
// maxRunsBetweenTrials runs have passed. Trials for a persistent problem thus become less and less
// frequent, while a new problem triggers one immediately.
//
// If old rows expire, the total number of rows does not grow. The arrivals are therefore also
// estimated as the last run's new rows times the number of runs since the trial.
func (p Past) mayRetry(t Tried, rows int64) bool {
	came := p.Review.rowsUpTo(Bands-1) - t.Rows
	if p.Plan.Judge != (Window{}) {
		came = max(came, int64(t.Since)*p.Review.NewRows)
	}
	return t.Since >= maxRunsBetweenTrials || 5*came >= 2*rows
}

// rowsUpTo returns the number of rows in a band and all newer ones.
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
