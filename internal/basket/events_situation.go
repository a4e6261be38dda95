package basket

import (
	"cmp"
	"math"
	"slices"
	"sort"
)

const (
	// maxPast is the number of a visit's newest events that a prediction reads. It reads as many from
	// the customer's earlier visits.
	maxPast = 50
	// endOfTime is the time of a request, which may read all events.
	endOfTime = math.MaxFloat64
	noVisit   = -1
)

// situation is what is known about a visitor at some time.
type situation struct {
	visit    int32
	time     float64 // other visits are read only before this time
	past     []event // the visit's newest events, oldest first
	customer float64 // NaN for a guest
	words    []float64
	purchase bool // the purchase is to be predicted, rather than the next view
}

// situationOf returns the situation of a request. A customer's newest visit takes the place of a
// session that has no events yet, or that another customer is using.
func (x *eventLog) situationOf(q Query) situation {
	t := situation{visit: noVisit, time: endOfTime, customer: q.Customer, words: q.Words,
		purchase: q.Purchase}
	id, known := x.sessions.find(x.visits, q.Session)
	if known && !x.visits[id].isOfAnother(q.Customer) {
		t.visit = id
	} else if visits := x.newestFirst(x.customers[q.Customer], endOfTime); len(visits) > 0 {
		t.visit = visits[0]
	}
	if t.visit != noVisit {
		t.setPast(&x.visits[t.visit], x.byVisit.Of(t.visit))
	}
	t.past = slices.Clip(t.past) // appending must not write into the visit
	for _, item := range q.With[max(len(q.With)-maxPast, 0):] {
		t.past = append(t.past, event{item: item, kind: x.viewKind()})
	}
	t.past = t.past[max(len(t.past)-maxPast, 0):]
	return t
}

// setPast sets the past to the known events of a visit, and finds the customer in them.
func (t *situation) setPast(v *visit, known []event) {
	t.past = known[max(len(known)-maxPast, 0):]
	if math.IsNaN(t.customer) && slices.ContainsFunc(t.past, func(e event) bool { return e.named }) {
		t.customer = v.visitor
	}
}

// current returns the item that the visitor is looking at, or 0 if they have searched since.
func (t *situation) current() int32 {
	if len(t.past) == 0 || len(t.words) > 0 {
		return 0
	}
	return max(t.past[len(t.past)-1].item, 0)
}

// newestFirst sorts visits by their last event before a time, and omits those without one.
func (x *eventLog) newestFirst(visits []int32, before float64) []int32 {
	last := func(id int32) float64 {
		if events := x.before(id, before); len(events) > 0 {
			return events[len(events)-1].time
		}
		return math.Inf(-1)
	}
	visits = slices.DeleteFunc(slices.Clone(visits),
		func(id int32) bool { return math.IsInf(last(id), -1) })
	slices.SortFunc(visits, func(a, b int32) int {
		return cmp.Or(cmp.Compare(last(b), last(a)), cmp.Compare(b, a))
	})
	return visits
}

// before returns a visit's events before a time.
func (x *eventLog) before(visit int32, time float64) []event {
	events := x.byVisit.Of(visit)
	if n := len(events); n == 0 || events[n-1].time < time {
		return events
	}
	return events[:sort.Search(len(events), func(i int) bool { return events[i].time >= time })]
}
