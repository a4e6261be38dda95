package basket

import (
	"cmp"
	"math"
	"slices"
)

const (
	// maxHeldOutEvents replaces maxHeldOut in an event log, whose mixture has more weights to fit.
	maxHeldOutEvents = 2500
	// Purchases are rare, so their weights are fitted on up to maxHeldOut of those among this many of
	// the newest events. The release may have counted their visits.
	purchaseWindow = 100_000
)

// eventCase is an event that can be predicted. An event gives a case of the next item if the visit
// has an earlier event, and its item is not the current one. A purchase also gives a case of the
// purchase, which is predicted from the events before its order.
type eventCase struct {
	visit     int32
	at, known int32 // the event's position, and the number of events that it is predicted from
	purchase  bool
}

func (x *eventLog) eventOf(c eventCase) event { return x.byVisit.Of(c.visit)[c.at] }

// cases returns the cases of the events that `has` selects, oldest first.
func (x *eventLog) cases(has func(visitor float64, e event) bool) (cases []eventCase) {
	for id := range int32(len(x.visits)) {
		v := &x.visits[id]
		events := x.byVisit.Of(id)
		order := int32(0)
		for at := int32(1); at < int32(len(events)); at++ {
			e := events[at]
			previous := events[at-1]
			if !e.purchase || !previous.purchase || secondOf(previous.time) != secondOf(e.time) {
				order = at
			}
			if e.isSearch() || !has(v.visitor, e) {
				continue
			}
			if order == at && e.item != previous.item {
				cases = append(cases, eventCase{id, at, at, false})
			}
			if e.purchase && order > 0 {
				cases = append(cases, eventCase{id, at, order, true})
			}
		}
	}
	slices.SortStableFunc(cases, func(a, b eventCase) int {
		return cmp.Compare(x.eventOf(a).time, x.eventOf(b).time)
	})
	return cases
}

// selectCases returns an evenly spaced sample of the selected cases.
func (x *eventLog) selectCases(events selection) (sample []eventCase) {
	all := x.cases(func(visitor float64, e event) bool { return events.has(visitor, e.time, e.use) })
	credit := 0
	for _, c := range all {
		credit += min(events.limit, len(all))
		if credit >= len(all) {
			credit -= len(all)
			sample = append(sample, c)
		}
	}
	return sample
}

// replayEvents calls `each` for cases that are in time order. During a call, r.events holds what was
// known before the case. Without Options.Repeats, it skips cases whose item the visit already has.
// It also skips a customer's cases beyond maxReread.
func (r *Recommender) replayEvents(cases []eventCase, each func(visitor float64, item int32)) {
	if len(cases) == 0 {
		return
	}
	l, x, s := r.Log, r.Log.events, r.events
	start, end := x.eventOf(cases[0]).time, x.eventOf(cases[len(cases)-1]).time
	type visitorEvent struct {
		visitor float64
		event
	}
	var later []visitorEvent
	for visitor, e := range x.withItems {
		if e.time >= start && e.time < end {
			later = append(later, visitorEvent{visitor, e})
		}
	}
	slices.SortStableFunc(later, func(a, b visitorEvent) int { return cmp.Compare(a.time, b.time) })
	then := r.replaying(new(l.popularityBefore(start)))
	read := rereads{}
	for _, c := range cases {
		v, e := &x.visits[c.visit], x.eventOf(c)
		t := situation{visit: c.visit, time: e.time, customer: math.NaN(), purchase: c.purchase}
		t.setPast(v, x.byVisit.Of(c.visit)[:c.known])
		if !read.allow(t.customer, len(x.customers[t.customer])) {
			continue
		}
		for ; len(later) > 0 && later[0].time < e.time; later = later[1:] {
			then.recent.addItem(later[0].item, l.calendar.weight(later[0].time), 1)
			l.countVisitor(then.recent, later[0].item, later[0].visitor, 1)
		}
		if r.Pause != nil {
			r.Pause()
		}
		s.begin(then, nil)
		s.set(t, r.Local)
		if r.Repeats || !s.owns(e.item) {
			each(v.visitor, e.item)
		}
	}
}

// examples returns the examples that the weights are fitted on.
func (r *Recommender) examples(held selection) (examples []example) {
	x, times := r.Log.events, r.Log.sortedTimes()
	if len(times) == 0 {
		return nil
	}
	since := times[max(len(times)-purchaseWindow, 0)]
	isPurchase := func(c eventCase) bool { return c.purchase }
	purchases := slices.DeleteFunc(x.cases(func(visitor float64, e event) bool {
		return e.purchase && e.use != Test && e.time >= since && !r.Log.reserves(visitor)
	}), func(c eventCase) bool { return !c.purchase })
	add := func(visitor float64, item int32) {
		e := r.events.example(item, visitor)
		e.ownLead = r.ownLead(item)
		examples = append(examples, e)
	}
	r.replayEvents(slices.DeleteFunc(x.selectCases(held), isPurchase), add)
	r.replayEvents(purchases[max(len(purchases)-maxHeldOut, 0):], add)
	return examples
}

func (r *Recommender) tuneEvents(examples []example) {
	r.fitted = chooseForEvents(examples, -1, slices.Compact([]bool{false, r.Local})...)
}

// validateEvents is Recommender.validate for an event log.
func (r *Recommender) validateEvents(tune bool) (outcomes []Outcome) {
	held := r.heldOut()
	examples := r.examples(held)
	if tune {
		r.tuneEvents(examples)
	}
	var choices [foldCount]eventChoice
	for i := range choices {
		choices[i] = chooseForEvents(examples, i, r.Local)
	}
	r.replayEvents(r.Log.events.selectCases(held), func(visitor float64, item int32) {
		outcomes = append(outcomes, r.measureEvent(visitor, item, choices[foldOf(visitor)]))
	})
	return outcomes
}

func (r *Recommender) testEvents(events selection) (outcomes []Outcome) {
	r.Log.settle()
	r.replayEvents(r.Log.events.selectCases(events), func(visitor float64, item int32) {
		outcomes = append(outcomes, r.measureEvent(visitor, item, r.fitted))
	})
	return outcomes
}

// measureEvent compares the predictions from the signals that are set with the visitor's choice.
func (r *Recommender) measureEvent(visitor float64, item int32, c eventChoice) Outcome {
	s := r.events
	o := Outcome{Customer: visitor, Purchase: s.purchase, Next: !s.purchase}
	o.Repeat = o.Next && s.owns(item)
	o.HasNew = o.Next && !o.Repeat
	gains := func() (onAll, onNew float64) {
		s.exclude(s.hidden())
		if r.Repeats {
			onAll = gainOf(s.top(TopK), item)
		}
		if o.HasNew || !r.Repeats {
			s.exclude(s.owned...)
			onNew = gainOf(s.top(TopK), item)
		}
		if !r.Repeats {
			onAll = onNew
		}
		if !o.HasNew {
			onNew = 0
		}
		return onAll, onNew
	}
	s.score(c.weights[[2]bool{s.purchase, r.Local}], r.Local)
	o.Served, o.ServedNew = gains()
	s.mix(popularBaseline(c.sharedBaseline), true)
	o.Popular, o.PopularNew = gains()
	s.mix(r.ownBaseline(c.sharedBaseline), true)
	o.BuyAgain, _ = gains()
	return o
}

// gainOf returns the NDCG of a list for a single item.
func gainOf(list []int32, item int32) float64 {
	if rank := slices.Index(list, item); rank >= 0 {
		return discounts[rank]
	}
	return 0
}
