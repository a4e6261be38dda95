package livemetrics

import (
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// history holds the live metrics and drift results of one model. Its slices and maps are
// copy-on-write: they are replaced, never modified in place.
type history struct {
	Totals bool `json:"totals,omitempty"` // whether the model forecasts totals

	// Mark records how far evaluation has progressed through the table's rows, in order of arrival.
	// Rows after Mark still have to be evaluated. Earlier rows are either included in Periods
	// already, or skipped because the model may have been trained on them.
	Mark    examples.Mark `json:"mark"`
	Periods []Period      `json:"periods"`
	Metric  string        `json:"metric"` // key of the metric in Periods, such as auc
	Title   string        `json:"title"`  // display name of the metric
	// Baskets is true if the metric is a basket recommender's, and Events if it has an event log.
	Baskets bool `json:"baskets,omitempty"`
	Events  bool `json:"events,omitempty"`
	// Imports maps the id of each recent import to the range of days on which it added rows. If an
	// import is deleted, the results for those days are removed.
	Imports map[string]dayRange `json:"imports,omitempty"`
	// FutureMark is a backup of the Mark field, which records how far the rows have been evaluated.
	// That field is reset if its time is more than a day ahead of the clock. The clock may be wrong
	// only temporarily, so the field is restored from this backup when the clock catches up.
	FutureMark  examples.Mark `json:"ahead,omitzero"`
	First       examples.Mark `json:"first"`   // the Mark field when the first release arrived
	ReleaseMark examples.Mark `json:"learnt"`  // the Mark field when the current release arrived
	Release     uint64        `json:"release"` // version of the release in use
	Columns     []Columns     `json:"columns,omitempty"`
	// Rollback is the newest release that was a rollback. Earlier releases give no headline, except for
	// the one that it Restores.
	Rollback uint64 `json:"rollback,omitempty"`
	Restores uint64 `json:"restores,omitempty"`
	// Points holds the scores that may be sent to the coordinators, oldest first.
	Points []point `json:"figures,omitempty"`
	// Pending combines the scores of finished periods into one score. It holds that score until the
	// score can be added to the Points field.
	Pending point `json:"pending,omitzero"`
	// LastPointDay is the day of the last score that was added to Points, even if that score has
	// since been removed. It ensures that at most one score is reported per day.
	LastPointDay time.Time `json:"told,omitzero"`
	// Withheld is the newest release version whose live metrics must not be sent to the
	// coordinators. The live metrics of all earlier releases are not sent either.
	Withheld uint64 `json:"withheld,omitempty"`

	Log logResults `json:"log,omitzero"`
	// Fixed is the oldest release whose logged predictions may raise alerts; see noteRemovedInputs.
	Fixed uint64 `json:"fixed,omitempty"`
	// Reported has, for each period of the log, the Unix time of the last reported prediction.
	// Outcomes that arrived up to ReportedUntil may have been reported as imported rows.
	Reported      map[string]int64 `json:"reported,omitempty"`
	ReportedUntil int64            `json:"reported_until,omitempty"`

	// `open` holds provisional scores for the rows that arrived today. These scores are not in the
	// Periods field yet, and are recomputed whenever the table changes. They cover the rows from
	// position `Mark` to position `openEnd`.
	open    *Period
	openEnd examples.Mark
}

// saveKey returns a comparable summary of the parts of the history that could not be recomputed
// after a restart. The history is written to disk whenever this summary changes, which happens a
// few times a day.
func (h *history) saveKey() (o struct {
	lastPoint                         int64
	mark                              examples.Mark
	release, withheld, rollback       uint64
	periods, points, columns, drifted int
}) {
	o.mark, o.release, o.periods, o.points = h.Mark, h.Release, len(h.Periods), len(h.Points)
	o.columns, o.withheld, o.rollback = len(h.Columns), h.Withheld, h.Rollback
	o.lastPoint, o.drifted = h.LastPointDay.Unix(), len(h.Log.Inputs.Late())
	for _, of := range h.Columns {
		for _, c := range of.Columns {
			o.drifted += min(len(c.How), 1) + min(len(c.Skew), 1)
		}
	}
	return o
}

// dayRange is an inclusive range of days.
type dayRange struct{ First, Last time.Time }

func (d dayRange) contains(t time.Time) bool { return !t.Before(d.First) && !t.After(d.Last) }

func (h *history) setMetric(f task.Figure, problem schemas.Problem) {
	baskets := problem.UsesLog()
	events := problem == schemas.Events
	if h.Metric != f.Key || h.Baskets != baskets || h.Events != events {
		h.Metric, h.Title, h.Periods, h.open, h.Events = f.Key, f.Title, nil, nil, events
		h.Points, h.Pending, h.Baskets, h.Log = nil, point{}, baskets, logResults{}
	}
}

// moveMark advances h.Mark, the position up to which rows count as evaluated. It never moves h.Mark
// backwards, even if the newest rows have disappeared. Such rows may become visible again or be
// restored, and must not be evaluated a second time.
func (h *history) moveMark(to examples.Mark) {
	if to.Compare(h.Mark) > 0 {
		h.Mark = to
	}
}

// skipRestored treats the rows that arrived up to a Unix time as older than the release, which they
// may have trained before their backup was restored. It reports whether h.ReleaseMark has moved.
func (h *history) skipRestored(until int64) bool {
	end := examples.EndOf(time.Unix(until+1, 0))
	if until == 0 || end.Compare(h.ReleaseMark) <= 0 {
		return false
	}
	h.moveMark(end)
	h.First, h.ReleaseMark, h.ReportedUntil = end, end, max(h.ReportedUntil, until)
	return true
}

// closeOpen finalises the scores in h.open, which cover the most recently evaluated rows. It adds
// them to h.Periods and advances h.Mark past those rows.
func (h *history) closeOpen() {
	if h.open == nil {
		return
	}
	p := *h.open
	h.moveMark(h.openEnd)
	h.open = nil
	if p.Shared.Rows == 0 {
		return
	}
	h.Periods, h.Pending = slices.Clone(h.Periods), h.pendingWith(p)
	if i := slices.IndexFunc(h.Periods, p.mergesWith); i >= 0 {
		h.Periods[i] = h.Periods[i].plus(p)
	} else {
		h.Periods = append(h.Periods, p)
	}
}

// all returns the scores of all periods, including today's provisional scores in h.open.
func (h history) all() []Period {
	h.closeOpen()
	return h.Periods
}

// drop removes the results of every day for which `drops` returns true.
func (h *history) drop(drops func(day time.Time) bool) {
	h.Periods = slices.DeleteFunc(slices.Clone(h.Periods), func(p Period) bool { return drops(p.Day) })
	h.Points = slices.DeleteFunc(slices.Clone(h.Points), func(f point) bool { return drops(f.Day) })
	h.Columns = slices.DeleteFunc(slices.Clone(h.Columns),
		func(c Columns) bool { return !c.Requests && drops(c.Day) })
	if drops(h.Pending.Day) {
		h.Pending = point{}
	}
	if h.open != nil && drops(h.open.Day) {
		h.open = nil
	}
}

// expire removes results that are too old. It also resets timestamps that are in the future, so
// that a wrong clock cannot block further measurements.
func (h *history) expire(now time.Time, last examples.Mark) {
	oldest, horizon := dayOf(now).Add(-retentionDays*day), now.Add(day).Unix()
	if h.FutureMark.Arrived <= horizon {
		h.moveMark(h.FutureMark)
		h.FutureMark = examples.Mark{}
	}
	if h.Mark.Arrived > horizon {
		marks := []examples.Mark{h.Mark, h.FutureMark}
		h.Mark, h.FutureMark = last, slices.MaxFunc(marks, examples.Mark.Compare)
	}
	if h.ReportedUntil > horizon {
		h.ReportedUntil = now.Unix()
	}
	h.moveMark(examples.EndOf(oldest))
	h.drop(oldest.After)
	h.Columns = slices.DeleteFunc(h.Columns,
		func(c Columns) bool { return now.Sub(c.Day) > driftRetentionDays*day })
	// If the clock was wrong, the last reported day may be in the future. Reset it, because a new
	// score is reported only for a later day.
	if h.LastPointDay.Unix() > horizon {
		h.Points = slices.DeleteFunc(h.Points, func(f point) bool { return f.Day.After(now) })
		h.LastPointDay = dayOf(now)
	}
}

// syncImports updates h.Imports from the table's current list of imports. If an import has been
// deleted, its rows were probably wrong, so the results for the days on which it added rows are
// removed.
func (h *history) syncImports(all []store.Import) {
	next, present := map[string]dayRange{}, map[string]bool{}
	for _, one := range all {
		last, since := dayOf(one.Time), time.Unix(h.Mark.Arrived, 0)
		known, had := h.Imports[one.ID]
		present[one.ID] = true
		switch {
		case had && since.Sub(last) <= retentionDays*day:
			next[one.ID] = dayRange{known.First, last}
		case one.Rows > 0 && !last.Before(dayOf(since)):
			next[one.ID] = dayRange{last, last}
		}
	}
	for id, gone := range h.Imports {
		if !present[id] {
			h.drop(gone.contains)
		}
	}
	h.Imports = next
}
