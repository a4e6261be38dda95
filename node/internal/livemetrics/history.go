package livemetrics

import (
	"slices"
	"time"

	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// history holds the live metrics and drift results of one model. Its slices and maps are
// copy-on-write: they are replaced, never modified in place.
type history struct {
	// Mark is the position after which rows still have to be evaluated. Each earlier row is already
	// counted in Periods, or may have been used for training.
	Mark    examples.Mark `json:"mark"`
	Periods []Period      `json:"periods"`
	Metric  string        `json:"metric"` // key of the metric in Periods, such as auc
	Title   string        `json:"title"`  // display name of the metric
	// Imports holds the days on which each of the table's recent imports added rows, by import id.
	Imports map[string]dayRange `json:"imports,omitempty"`
	// FutureMark keeps an earlier value of Mark that was found to lie in the future. That value is
	// restored when the clock catches up, in case the clock was only set back temporarily.
	FutureMark  examples.Mark `json:"ahead,omitzero"`
	First       examples.Mark `json:"first"`   // value of Mark when the first release arrived
	ReleaseMark examples.Mark `json:"learnt"`  // value of Mark when the current release arrived
	Release     uint64        `json:"release"` // version of the release in use
	Columns     []Columns     `json:"columns,omitempty"`
	Points      []point       `json:"figures,omitempty"` // scores to report, oldest first
	Pending     point         `json:"pending,omitzero"`  // sum of finished periods not yet in Points
	// LastPointDay is the day of the last entry added to Points, even if that entry has since been
	// removed.
	LastPointDay time.Time `json:"told,omitzero"`
	// Withheld is a release version. Live metrics of this and earlier releases are not sent to the
	// coordinators.
	Withheld uint64 `json:"withheld,omitempty"`

	// open is today's unfinished period. It covers the rows after Mark, up to openEnd, and is
	// recomputed whenever the table changes.
	open    *Period
	openEnd examples.Mark
}

// saveKey summarises the parts of the history that cannot be recomputed. The history is saved
// whenever the key changes, which happens a few times a day.
func (h *history) saveKey() (o struct {
	mark                              examples.Mark
	release, withheld                 uint64
	periods, points, columns, drifted int
}) {
	o.mark, o.release, o.periods, o.points = h.Mark, h.Release, len(h.Periods), len(h.Points)
	o.columns, o.withheld = len(h.Columns), h.Withheld
	for _, of := range h.Columns {
		for _, c := range of.Columns {
			o.drifted += min(len(c.How), 1)
		}
	}
	return o
}

// dayRange is an inclusive range of days.
type dayRange struct{ First, Last time.Time }

func (d dayRange) contains(t time.Time) bool { return !t.Before(d.First) && !t.After(d.Last) }

func (h *history) setMetric(f task.Figure) {
	if h.Metric != f.Key {
		h.Metric, h.Title, h.Periods, h.open = f.Key, f.Title, nil, nil
		h.Points, h.Pending = nil, point{}
	}
}

// moveMark advances the mark. It never moves the mark backwards, because hidden rows may become
// visible again and lost rows may be restored.
func (h *history) moveMark(to examples.Mark) {
	if to.Compare(h.Mark) > 0 {
		h.Mark = to
	}
}

// closeOpen moves today's unfinished period into Periods.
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

// all returns all periods, including today's unfinished period.
func (h history) all() []Period {
	h.closeOpen()
	return h.Periods
}

// drop removes the results that were computed from the rows of certain days. The drops callback
// selects the days.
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
	h.moveMark(examples.EndOf(oldest))
	h.drop(oldest.After)
	h.Columns = slices.DeleteFunc(h.Columns,
		func(c Columns) bool { return now.Sub(c.Day) > driftRetentionDays*day })
	if h.LastPointDay.Unix() > horizon { // a day in the future would block all further reports
		h.Points = slices.DeleteFunc(h.Points, func(f point) bool { return f.Day.After(now) })
		h.LastPointDay = dayOf(now)
	}
}

// syncImports updates the list of imports. It removes the results for the days of deleted imports,
// whose rows were probably wrong.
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
