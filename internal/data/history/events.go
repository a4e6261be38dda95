package history

import (
	"cmp"
	"math"
	"slices"

	"choir.example/internal/data/timeline"
)

// event is what the index keeps of a row. A label that is not final is NaN.
type event struct {
	time          uint32 // Unix seconds
	number, label float32
}

// compare is a total order, so that sums do not depend on the order in which rows arrived. The
// label comes last, so that it cannot affect the sum of the numbers.
func (a event) compare(b event) int {
	if a.time != b.time {
		return cmp.Compare(a.time, b.time)
	}
	return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.label, b.label))
}

// total is the sum and the count of the values that are not missing.
type total struct{ sum, n float64 }

func (t total) with(x float32) total {
	if x != x {
		return t
	}
	return total{t.sum + float64(x), t.n + 1}
}

func (t total) minus(o total) total { return total{t.sum - o.sum, t.n - o.n} }

func (t total) mean() float64 {
	if t.n == 0 {
		return math.NaN()
	}
	return t.sum / t.n
}

// totals sums the first events of an entity.
type totals struct{ labels, numbers total }

func (t totals) with(events []event) totals {
	for _, e := range events {
		t = totals{t.labels.with(e.label), t.numbers.with(e.number)}
	}
	return t
}

// checkpointEvery is the number of events between two stored totals. A window of any length then
// takes two searches and at most twice that many additions.
const checkpointEvery = 32

// entities holds the events of all entities of one kind, such as customers.
type entities struct {
	*timeline.Index[event]
	checkpoints map[float64][]totals
	removed     map[float64][]event // applied by settle
}

func newEntities() *entities {
	return &entities{timeline.New[event](), map[float64][]totals{}, map[float64][]event{}}
}

func (e *entities) remove(id float64, old event) {
	e.Touch(id, len(e.Events[id]))
	e.removed[id] = append(e.removed[id], old)
}

// settle sorts and sums the changed entities, from their earliest change on.
func (e *entities) settle() {
	if len(e.Changed) == 0 {
		return
	}
	for id, sorted := range e.Changed {
		events, removed, earliest := e.Events[id], e.removed[id], int64(math.MaxUint32)
		for _, changes := range [][]event{events[sorted:], removed} {
			for _, c := range changes {
				earliest = min(earliest, int64(c.time))
			}
		}
		from := past{events: events[:sorted]}.rows(earliest - 1)
		slices.SortFunc(events[from:], event.compare)
		if removed != nil {
			e.Delete(id, from, onceEach(removed))
		}
		e.sum(id, from)
	}
	e.removed = map[float64][]event{}
	e.Settled()
}

// onceEach returns a test for a sorted sequence of events that is true once for each listed event.
func onceEach(list []event) func(event) bool {
	slices.SortFunc(list, event.compare)
	return func(e event) bool {
		for len(list) > 0 && list[0].compare(e) < 0 {
			list = list[1:]
		}
		listed := len(list) > 0 && list[0].compare(e) == 0
		if listed {
			list = list[1:]
		}
		return listed
	}
}

// sum recomputes the checkpoints that follow an entity's event at position `from`.
func (e *entities) sum(id float64, from int) {
	p := past{e.Events[id], e.checkpoints[id][:from/checkpointEvery]}
	for n := (len(p.checkpoints) + 1) * checkpointEvery; n <= len(p.events); n += checkpointEvery {
		p.checkpoints = append(p.checkpoints, p.first(n-1).with(p.events[n-1:n]))
	}
	if len(p.checkpoints) == 0 {
		delete(e.checkpoints, id)
	} else {
		e.checkpoints[id] = p.checkpoints
	}
}

func (e *entities) of(id float64) past {
	e.settle()
	p := past{events: e.Events[id]}
	if len(p.events) >= checkpointEvery {
		p.checkpoints = e.checkpoints[id]
	}
	return p
}

// past is the sorted events of one entity.
type past struct {
	events      []event
	checkpoints []totals // element k sums the first (k+1)·checkpointEvery events
}

// rows returns the number of events up to and including a time.
func (p past) rows(until int64) int {
	low, high := 0, len(p.events)
	for low < high {
		if middle := int(uint(low+high) >> 1); int64(p.events[middle].time) <= until {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// until sums the events up to and including a time.
func (p past) until(time int64) totals { return p.first(p.rows(time)) }

func (p past) first(n int) (t totals) {
	k := n / checkpointEvery
	if k > 0 {
		t = p.checkpoints[k-1]
	}
	return t.with(p.events[k*checkpointEvery : n])
}
