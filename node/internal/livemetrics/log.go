package livemetrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/inputchange"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/platform/lowpriority"
	"choir.example/node/internal/examples"
)

// logResults holds the results of a model's prediction log. Every evaluation replaces them.
type logResults struct {
	Enabled bool `json:"enabled,omitempty"`
	// InUse is true if enough logged predictions have recent outcomes. They then take the place of
	// the imported rows in the live metric.
	InUse   bool               `json:"in_use,omitempty"`
	Periods []loggedPeriod     `json:"periods,omitempty"`
	Inputs  inputchange.Result `json:"inputs,omitzero"`
}

// recent returns the periods whose outcomes arrived in the last laterDays days.
func (l logResults) recent(now time.Time) []loggedPeriod {
	return slices.DeleteFunc(slices.Clone(l.Periods),
		func(p loggedPeriod) bool { return now.Sub(p.Known) > laterDays*day })
}

func totals(all []loggedPeriod) (periods []Period, open, closed int64) {
	for _, p := range all {
		periods, open, closed = append(periods, p.Period), open+p.Open, closed+p.Closed
	}
	return periods, open, closed
}

// logProgress says when new predictions alone need an evaluation. They mostly change the open share,
// so they have a budget of their own, and never delay the evaluation of new outcomes.
type logProgress struct {
	evaluated int // the recorder's count at the last evaluation
	notBefore time.Time
}

func (w *Monitor) refreshLog(ctx context.Context, name string) {
	l, start := &w.stateOf(name).log, time.Now()
	if w.Recorder.Counts(name).Logged != l.evaluated && !start.Before(l.notBefore) {
		lowpriority.Run(func() { w.update(ctx, name) })
		l.notBefore = restUntil(start)
	}
}

// measureLog scores the logged predictions that have an outcome, and compares their inputs.
func (w *Monitor) measureLog(ctx context.Context, g *scorer, rows *examples.Reader, h *history) error {
	table, name := rows.Snapshot(), g.release.Name
	next := logResults{Enabled: schemas.LogsPredictions(table.Schema())}
	if !next.Enabled {
		h.setLog(next)
		return nil
	}
	j := &joinedLog{Log: table.Predictions(), table: table, pause: w.pause(ctx)}
	err := j.join(name, rows, &w.stateOf(name).arrivals)
	if err != nil {
		return err
	}
	for _, of := range j.Periods(predictionlog.ModelPrefix(name)) {
		p, err := j.score(of, func(*outcome) bool { return true })
		if err != nil {
			return err
		}
		next.Periods = append(next.Periods, p)
	}
	recent := next.recent(table.Now())
	_, _, closed := totals(recent)
	next.InUse = closed >= livequality.MinRows
	if next.Inputs, err = w.compareInputs(g, j, recent); err != nil {
		return err
	}
	h.setLog(next)
	return h.addLoggedPoint(j, dayOf(table.Now()))
}

func (h *history) setLog(next logResults) {
	if h.Log.InUse && !next.InUse {
		h.closeOpen() // the outcomes of these rows may have been reported
	}
	// Scores of imported rows and of logged predictions cannot be compared.
	if next.InUse != h.Log.InUse {
		h.Points, h.Pending, h.LastPointDay = nil, point{}, time.Time{}
	}
	h.Log = next
}

// dropLateInputs notices when a new release lacks a late input. The predictions of earlier releases
// then raise no more alerts, because their cause is fixed.
func (h *history) dropLateInputs(s *schemas.Schema) {
	for _, name := range h.Log.Inputs.Late() {
		if schemas.ColumnIndex(s, name) < 0 {
			h.Fixed, h.Points = h.Release, nil
		}
	}
}

func (h history) isSettled(p loggedPeriod) bool { return !p.isMostlyOpen() && p.Release >= h.Fixed }

// settled returns the periods that may raise a quality alert, by the day of their outcomes.
func (h history) settled() (all []Period) {
	if !h.Log.InUse {
		return h.all()
	}
	for _, p := range h.Log.Periods {
		if h.isSettled(p) {
			p.Day = p.Known
			all = append(all, p.Period)
		}
	}
	slices.SortStableFunc(all, func(a, b Period) int { return a.Day.Compare(b.Day) })
	return all
}

// addLoggedPoint is addPoint for the outcomes of settled periods that no earlier point includes.
func (h *history) addLoggedPoint(j *joinedLog, today time.Time) error {
	if !h.Log.InUse || !today.After(h.LastPointDay) {
		return nil
	}
	next, reported := point{Day: today}, map[string]int64{}
	for _, whole := range h.Log.Periods {
		id := whole.source.Prefix()
		until := max(h.Reported[id], h.ReportedUntil)
		reported[id] = until
		if !h.isSettled(whole) || whole.Release <= h.Withheld || whole.newest <= until {
			continue
		}
		p, err := j.score(whole.source,
			func(o *outcome) bool { return !o.held && o.firstArrived > until })
		if err != nil {
			return err
		}
		if p.Shared.Weight > 0 {
			next = point{today, next.Score.Plus(p.Shared), p.Release, next.Card.plus(p.reported)}
			reported[id] = whole.newest
		}
	}
	if next.Score.Sufficient() {
		h.Reported = reported
		h.appendPoint(next)
	}
	return nil
}

// loggedHeadline returns the result of the recent logged predictions, or nil for too few. Early
// outcomes are not typical, so mostly open periods count only if there are no others.
func (h history) loggedHeadline(now time.Time) *livequality.Headline {
	of := func(some []loggedPeriod) *livequality.Headline {
		periods, open, closed := totals(some)
		line := h.worstRecord(periods).Headline
		if line != nil {
			line.Logged, line.OpenShare = true, float64(open)/float64(open+closed)
		}
		return line
	}
	settled := slices.DeleteFunc(h.Log.recent(now), func(p loggedPeriod) bool { return !h.isSettled(p) })
	closed := slices.DeleteFunc(h.Log.recent(now), loggedPeriod.isMostlyOpen)
	if line := cmp.Or(of(settled), of(closed)); line != nil {
		return line
	}
	line := of(h.Log.recent(now))
	if line != nil {
		line.Verdict = scorecard.TooFewRows
	}
	return line
}
