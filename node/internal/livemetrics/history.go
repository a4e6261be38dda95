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
	Imports map[string]dayRange `json:"imports,omitempty"`
	// a mark that lay in the future. It holds again if the clock was only put back for a while.
	FutureMark   examples.Mark `json:"ahead,omitzero"`
	First        examples.Mark `json:"first"`   // the mark when the first release came
	ReleaseMark  examples.Mark `json:"learnt"`  // and when the one in use came
	Release      uint64        `json:"release"` // that one's version
	Columns      []Columns     `json:"columns,omitempty"`
	Points       []point       `json:"figures,omitempty"`  // oldest first
	Pending      point         `json:"pending,omitzero"`   // the closed periods that no point has
	LastPointDay time.Time     `json:"told,omitzero"`      // even if that point was dropped
	Withheld     uint64        `json:"withheld,omitempty"` // the last release without points

	// Today's rows after the mark, up to openEnd. They are measured again at each change.
	open    *Period
	openEnd examples.Mark
}

// saveKey changes a few times a day, whenever something is to be saved that cannot be measured
// again.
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

// dayRange are those from one to another.
type dayRange struct{ First, Last time.Time }

func (d dayRange) contains(t time.Time) bool { return !t.Before(d.First) && !t.After(d.Last) }

func (h *history) setMetric(f task.Figure) {
	if h.Metric != f.Key {
		h.Metric, h.Title, h.Periods, h.open = f.Key, f.Title, nil, nil
		h.Points, h.Pending = nil, point{}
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
	if i := slices.IndexFunc(h.Periods, p.mergesWith); i >= 0 {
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

// expire drops what is too old, and keeps a wrong clock from stopping the measurements.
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
	if h.LastPointDay.Unix() > horizon { // it would block all further points
		h.Points = slices.DeleteFunc(h.Points, func(f point) bool { return f.Day.After(now) })
		h.LastPointDay = dayOf(now)
	}
}

// syncImports drops the days of imports that are gone: they were probably wrong.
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
