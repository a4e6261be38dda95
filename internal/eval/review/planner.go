package review

import "fmt"

// A recurring job trains once when it is due, on the served model's rows and all that came since.
// Only if the review of that run gives a reason, a trial follows at once. It trains from scratch,
// on other rows or with new statistics, and the release rule decides whether that paid.

// Past is what the next plan of a job follows from.
type Past struct {
	Memory
	Plan  Plan   // of the last run
	Train Window // the rows that the served release learnt from
	// whether a run from scratch begins from nothing, and trains until its model stops improving
	Restarts bool
	Grows    bool // training on adds to the model, as with trees, and changes nothing in it
}

const (
	// A run is evaluated on the newest eighth of its rows, but on at least this many, of which
	// about a fifth are validation rows. With fewer, noise would stop training.
	minEvaluationRows = 4000
	// To forget rows, a trial must win clearly, since it also stops on the rows that judge it. To
	// use more rows, it must only not lose. Newer statistics also serve the rows that are to come.
	shrinkMargin, widenMargin, renewMargin = 15, -5, -10
	// maxRunsBetweenTrials is the number of runs after which a trial is repeated in any case.
	maxRunsBetweenTrials = 16
	// maxWarmStarts is the number of runs in a row that train on from the served model.
	maxWarmStarts = 6
)

// Next plans the next run of a job whose terms allow new statistics. If the run is not due yet, it
// plans a trial or returns false.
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
	case p.Plan.isStatisticsTrial(): // new statistics may not have been enough
		plan, ok = p.windowTrial(now)
		ok = ok && plan.Margin == shrinkMargin
	case p.Plan.Margin == shrinkMargin && p.Plan.Anew && p.Window.Lost && !p.Restarts:
		// A few fixed rounds from nothing may not catch up with a model that has trained for
		// months.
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

// isStatisticsTrial reports whether a trial is one of new statistics, and not of other rows.
func (p Plan) isStatisticsTrial() bool { return p.Margin == renewMargin }

// needsRetraining reports whether an ordinary run trains from scratch. A model that is warm-started
// run after run overfits its oldest rows. Trees can never undo that, and a new forest takes few
// more rounds than extending an old one.
func (p Past) needsRetraining() bool {
	return p.Restarts && (p.Grows || p.SinceAnew >= maxWarmStarts || 4*p.ServedRows >= 5*p.AnewRows)
}

// validationWindow returns the window on which a run on the served release's rows is evaluated.
// After concept drift it has at most half of them, because the oldest may predate the drift.
func (p Past) validationWindow(at int64) Window {
	rows := min(max(minEvaluationRows, p.ServedRows/8), p.ServedRows)
	if p.Train != (Window{}) {
		rows = min(rows, p.ServedRows/2)
	}
	return Window{at, p.Review.shareOf(rows)}
}

// statisticsTrial plans a run from scratch on the same rows, if the statistics no longer fit them.
func (p Past) statisticsTrial(now int64) (Plan, bool) {
	column, misfit := p.Review.Misfit()
	if !misfit || p.Plan.Anew || p.Renewal.Lost && !p.mayRetry(p.Renewal, p.Review.CheckedRows) {
		return Plan{}, false
	}
	what := "column " + column
	if column == "" { // see HideNodes
		what = "the rows"
	}
	return Plan{Train: p.Train, Judge: p.validationWindow(now), Margin: renewMargin,
		Why: "the statistics no longer fit " + what}, true
}

// windowTrial plans a run on the rows since the last change, if those are far fewer or far more
// than the served release has learnt from.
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

// shrinksWindow reports whether a band and all newer ones have far fewer rows than the served
// release has learnt from.
func (p Past) shrinksWindow(band int) bool { return 4*p.Review.rowsUpTo(band) <= 3*p.ServedRows }

// bandAfterChange returns the band before the one in which a change lies, unless that leaves too
// few rows.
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

// lastChangePoint returns the oldest band since the last change. The model from before the run
// shows a change most sharply, because it has learnt least from the new rows.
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

// mayRetry reports whether enough of the newest rows arrived after a trial for another one to end
// differently. A lasting cause is thus retried ever more rarely, and a new one at once. Where old
// rows expire the total does not grow, so the last run's new rows stand for those of each run.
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

// shareOf returns the share that so many rows have of all, in millionths from 1.
func (r *Review) shareOf(rows int64) uint32 {
	return uint32(min(max(1e6*float64(rows)/float64(max(r.rowsUpTo(Bands-1), 1)), 1), 1e6))
}
