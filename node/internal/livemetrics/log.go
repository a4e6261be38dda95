package livemetrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/inputchange"
	"choir.example/internal/eval/livequality"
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
	// InputsDigest identifies the release and the outcomes behind Inputs.
	InputsDigest uint64 `json:"inputs_digest,omitempty"`
	// LastOutcome is the day on which the newest outcome of a logged prediction arrived.
	LastOutcome time.Time `json:"last_outcome,omitzero"`
}

// recent returns the periods whose outcomes arrived in the last laterDays days.
func (l logResults) recent(now time.Time) []loggedPeriod {
	return slices.DeleteFunc(slices.Clone(l.Periods),
		func(p loggedPeriod) bool { return now.Sub(p.Known) > laterDays*day })
}

func countOutcomes(all []loggedPeriod) (periods []Period, open, closed int64) {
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
	j := &joinedLog{Log: table.Predictions(), table: table, totals: rows.Totals(), pause: w.pause(ctx)}
	err := j.join(name, rows, &w.stateOf(name).arrivals)
	if err != nil {
		return err
	}
	if next.Periods, err = h.scorePeriods(j); err != nil {
		return err
	}
	recent := next.recent(table.Now())
	next.InputsDigest = g.version
	for _, p := range recent {
		next.InputsDigest += p.Digest + uint64(p.Finished.Unix())
		if last := dayOf(time.Unix(p.lastOutcome, 0)); last.After(next.LastOutcome) {
			next.LastOutcome = last
		}
	}
	_, _, closed := countOutcomes(recent)
	next.InUse = closed >= livequality.MinRows &&
		!h.hasRowsAfter(next.LastOutcome.Add(livequality.RecentDays*day))
	next.Inputs = h.Log.Inputs
	if j.totals != nil { // the log of totals keeps no inputs
		next.Inputs = inputchange.Result{}
	} else if next.InputsDigest != h.Log.InputsDigest {
		var inputs inputchange.Result
		if inputs, err = w.compareInputs(g, j, recent); err == nil {
			next.Inputs = inputs
		} else {
			next.InputsDigest = 0
		}
	}
	h.setLog(next)
	h.withdrawIncomplete()
	h.noteRemovedInputs(j, g.release.Schema)
	return cmp.Or(h.addLoggedPoint(j, dayOf(table.Now())), err, j.damage)
}

// scorePeriods scores the periods whose outcomes have changed, and keeps the scores of the others.
func (h history) scorePeriods(j *joinedLog) (all []loggedPeriod, err error) {
	all = j.summarise()
	for i := 0; err == nil && i < len(all); i++ {
		p := &all[i]
		k := slices.IndexFunc(h.Log.Periods, func(old loggedPeriod) bool {
			return old.Digest == p.Digest && old.Release == p.Release && old.Day.Equal(p.Day)
		})
		if k >= 0 {
			p.Period = h.Log.Periods[k].Period
		} else if p.Closed > 0 {
			p.Period, err = j.score(p.source, func(*outcome) bool { return true })
		}
	}
	return all, err
}

// hasRowsAfter reports whether labelled rows have arrived on a later day.
func (h history) hasRowsAfter(d time.Time) bool {
	return slices.ContainsFunc(h.all(), func(p Period) bool { return p.Day.After(d) })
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

// noteRemovedInputs finds the releases that had an input which the served one lacks. Their
// predictions raise no more alerts: the input may have been late, even if only another node saw it.
func (h *history) noteRemovedInputs(j *joinedLog, served *schemas.Schema) {
	removed := func(c schemas.Column) bool {
		return c.Feature() && schemas.ColumnIndex(served, c.Name) < 0
	}
	for _, p := range j.periods {
		if p.Release < h.Fixed || p.Release >= h.Release {
			continue
		}
		if s := j.schemaOf(p); s != nil && slices.ContainsFunc(s.Columns, removed) {
			h.Fixed, h.Points, h.LastPointDay = p.Release+1, nil, time.Time{}
		}
	}
}
