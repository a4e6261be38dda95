package livemetrics

import (
	"slices"
	"time"

	"choir.example/model/task"
	"choir.example/node/internal/examples"
	"choir.example/node/store"
)

// history is what is known of a model. Its slices and maps are replaced, and never changed.
type history struct {
	Mark    examples.Mark `json:"mark"` // of the last row in Periods, or that a model may have learnt
	Periods []Period      `json:"periods"`
	Metric  string        `json:"metric"` // the key of the periods' metric, such as auc
	Title   string        `json:"title"`  // its name for people
	// the days of the table's recent imports, by id
	Imports map[string]days `json:"imports,omitempty"`
	// a mark that lay in the future. It holds again if the clock was only put back for a while.
	Ahead    examples.Mark `json:"ahead,omitzero"`
	First    examples.Mark `json:"first"`   // the mark when the first release came
	Learnt   examples.Mark `json:"learnt"`  // and when the one in use came
	Release  uint64        `json:"release"` // that one's version
	Columns  []Columns     `json:"columns,omitempty"`
	Figures  []figure      `json:"figures,omitempty"`  // oldest first
	Pending  figure        `json:"pending,omitzero"`   // the closed periods that no figure has
	Told     time.Time     `json:"told,omitzero"`      // day of the last figure, even a dropped one
	Withheld uint64        `json:"withheld,omitempty"` // no figure has rows of releases up to this one

	// Today's rows after the mark, up to openEnd. They are measured anew at each change.
	open    *Period
	openEnd examples.Mark
}

// outline changes a few times a day, whenever something is to be saved that cannot be measured
// again.
func (h *history) outline() (o struct {
	mark                               examples.Mark
	release, withheld                  uint64
	periods, figures, columns, drifted int
}) {
	o.mark, o.release, o.periods, o.figures = h.Mark, h.Release, len(h.Periods), len(h.Figures)
	o.columns, o.withheld = len(h.Columns), h.Withheld
	for _, of := range h.Columns {
		for _, c := range of.Columns {
			o.drifted += min(len(c.How), 1)
		}
	}
	return o
}

// days are those from one to another.
type days struct{ First, Last time.Time }

func (d days) has(t time.Time) bool { return !t.Before(d.First) && !t.After(d.Last) }

func (h *history) setMetric(f task.Figure) {
	if h.Metric != f.Key {
		h.Metric, h.Title, h.Periods, h.open = f.Key, f.Title, nil, nil
		h.Figures, h.Pending = nil, figure{}
	}
}

// moveMark never goes back: hidden rows may be shown again, and lost ones restored.
func (h *history) moveMark(to examples.Mark) {
	if to.Compare(h.Mark) > 0 {
		h.Mark = to
	}
}

// closeOpen adds the open period to the others.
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
	if i := slices.IndexFunc(h.Periods, p.isLike); i >= 0 {
		h.Periods[i] = h.Periods[i].plus(p)
	} else {
		h.Periods = append(h.Periods, p)
	}
}

// all returns the periods with today's.
func (h history) all() []Period {
	h.closeOpen()
	return h.Periods
}

// drop drops what is known of the rows of some days.
func (h *history) drop(drops func(day time.Time) bool) {
	h.Periods = slices.DeleteFunc(slices.Clone(h.Periods), func(p Period) bool { return drops(p.Day) })
	h.Figures = slices.DeleteFunc(slices.Clone(h.Figures), func(f figure) bool { return drops(f.Day) })
	h.Columns = slices.DeleteFunc(slices.Clone(h.Columns),
		func(c Columns) bool { return !c.Requests && drops(c.Day) })
	if drops(h.Pending.Day) {
		h.Pending = figure{}
	}
	if h.open != nil && drops(h.open.Day) {
		h.open = nil
	}
}

// followClock drops what is too old, and keeps a wrong clock from stopping the measurements.
func (h *history) followClock(now time.Time, last examples.Mark) {
	oldest, horizon := dayOf(now).Add(-keptDays*day), now.Add(day).Unix()
	if h.Ahead.Arrived <= horizon {
		h.moveMark(h.Ahead)
		h.Ahead = examples.Mark{}
	}
	if h.Mark.Arrived > horizon {
		h.Mark, h.Ahead = last, slices.MaxFunc([]examples.Mark{h.Mark, h.Ahead}, examples.Mark.Compare)
	}
	h.moveMark(examples.EndOf(oldest))
	h.drop(oldest.After)
	h.Columns = slices.DeleteFunc(h.Columns,
		func(c Columns) bool { return now.Sub(c.Day) > columnDays*day })
	if h.Told.Unix() > horizon { // it would block all further figures
		h.Figures = slices.DeleteFunc(h.Figures, func(f figure) bool { return f.Day.After(now) })
		h.Told = dayOf(now)
	}
}

// keepImports drops the days of imports that are gone: they were probably wrong.
func (h *history) keepImports(all []store.Import) {
	next, present := map[string]days{}, map[string]bool{}
	for _, one := range all {
		last, since := dayOf(one.Time), time.Unix(h.Mark.Arrived, 0)
		known, had := h.Imports[one.ID]
		present[one.ID] = true
		switch {
		case had && since.Sub(last) <= keptDays*day:
			next[one.ID] = days{known.First, last}
		case one.Rows > 0 && !last.Before(dayOf(since)):
			next[one.ID] = days{last, last}
		}
	}
	for id, gone := range h.Imports {
		if !present[id] {
			h.drop(gone.has)
		}
	}
	h.Imports = next
}
