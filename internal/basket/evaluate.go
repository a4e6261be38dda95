package basket

import (
	"cmp"
	"math"
	"slices"
)

const (
	// TopK is the number of recommendations that the metrics cover.
	TopK = 10
	// ShortHistory is the largest number of earlier baskets that counts as a short history.
	ShortHistory = 2
)

// Outcome holds the NDCG@10 of the predictions for one basket or event. They used only earlier rows.
type Outcome struct {
	Customer                  float64
	Served, Popular, BuyAgain float64
	// HasNew is true if the basket has items that are new to the customer. ServedNew and PopularNew
	// are measured on those, with the customer's earlier items excluded.
	HasNew                bool
	ServedNew, PopularNew float64
	Short                 bool // the customer had at most ShortHistory baskets

	// An event's outcome has Next or Purchase set. Its Customer is the visitor, and BuyAgain is the
	// result of listing the recently viewed items.
	Next     bool // the item differs from the current one, which was not offered
	Repeat   bool // Next is true, and the session had the item before; otherwise HasNew is true
	Purchase bool // the item was bought, and was predicted from the events before its order
}

// Loss combines the results on all items and on new items. It is between 0 and 1.
func (o Outcome) Loss() float64 { return 1 - (o.Served+o.ServedNew)/2 }

// Validate evaluates the model on the log's held-out baskets, oldest first. The weights for each
// basket are chosen on the baskets of other customers.
func (r *Recommender) Validate() []Outcome { return r.validate(false) }

// TuneAndValidate is Tune and Validate, with one replay of the held-out baskets for all choices.
func (r *Recommender) TuneAndValidate() []Outcome { return r.validate(true) }

func (r *Recommender) validate(tune bool) (outcomes []Outcome) {
	if r.events != nil {
		return r.validateEvents(tune)
	}
	baskets := r.heldOut()
	compared := r.compare(baskets)
	if tune {
		r.choice = compared.best(-1)
	}
	var choices [foldCount]choice
	for i := range choices {
		choices[i] = compared.best(i)
	}
	r.replay(baskets, func(customer float64, t *target) {
		outcomes = append(outcomes, r.measure(customer, t, choices[foldOf(customer)]))
	})
	return outcomes
}

// Test evaluates the current weights on the baskets that consist of Test rows, oldest first. If
// there are more than `limit`, it takes an evenly spaced sample.
func (r *Recommender) Test(limit int) []Outcome { return r.test(testRows(math.Inf(-1), limit)) }

// TestRecent evaluates what a node served before the Test rows arrived. It skips baskets from the
// training period, such as those of an old export that was imported late.
//
// Unlike Test, it predicts no basket from other Test rows, so it has no outcomes for a node's first
// import. An event is still predicted from all earlier ones, because requests can bring those.
func (r *Recommender) TestRecent(limit int) []Outcome {
	since := r.Log.holdout().time
	if math.IsInf(since, 1) && r.events != nil {
		return r.Test(limit)
	}
	recent := testRows(since, limit)
	recent.hidesTest = true
	return r.test(recent)
}

// TestUnseen is like Test, but skips baskets from the training period, and adds the held-out ones
// that a test split reserves. Tune and Validate never score those.
func (r *Recommender) TestUnseen(limit int) []Outcome {
	held := r.Log.holdout()
	return r.test(selection{limit: limit, has: func(customer, time float64, use Use) bool {
		if use == Test {
			return time >= held.time || math.IsInf(held.time, 1)
		}
		return held.has(customer, time) && r.Log.reserves(customer)
	}})
}

func testRows(since float64, limit int) selection {
	return selection{limit: limit, has: func(_, time float64, use Use) bool {
		return use == Test && time >= since
	}}
}

func (r *Recommender) test(baskets selection) (outcomes []Outcome) {
	if r.events != nil {
		return r.testEvents(baskets)
	}
	r.replay(baskets, func(customer float64, t *target) {
		outcomes = append(outcomes, r.measure(customer, t, r.choice))
	})
	return outcomes
}

func (r *Recommender) measure(customer float64, t *target, c choice) Outcome {
	s := &r.signals
	score := func(w Weights, local bool) (onAll, onNew float64) {
		s.mix(w.allowing(local), local)
		onAll = t.ndcg(s.top(TopK), t.all)
		s.exclude(s.owned...)
		onNew = t.ndcg(s.top(TopK), t.new)
		if !r.Repeats {
			onAll = onNew
		}
		return onAll, onNew
	}
	o := Outcome{Customer: customer, HasNew: t.new > 0, Short: s.baskets <= ShortHistory}
	o.Served, o.ServedNew = score(c.weights, r.Local)
	o.Popular, o.PopularNew = score(popularBaseline(c.sharedBaseline), true)
	o.BuyAgain, _ = score(r.ownBaseline(c.sharedBaseline), true)
	return o
}

// selection describes the baskets or events to evaluate.
type selection struct {
	has   func(customer, time float64, use Use) bool
	limit int
	// hidesTest is true if Test rows count neither in histories nor in popularity.
	hidesTest bool
}

func (r *Recommender) heldOut() selection {
	held := r.Log.holdout()
	return selection{limit: r.Log.maxHeldOut(), has: func(customer, time float64, use Use) bool {
		return use != Test && held.has(customer, time) && !r.Log.reserves(customer)
	}}
}

// replay calls `each` for the selected baskets in time order. During a call, r.signals holds what
// was known before the basket. Without Options.Repeats, it skips baskets that have no new item.
// It also skips a customer's baskets beyond maxReread.
func (r *Recommender) replay(baskets selection, each func(customer float64, t *target)) {
	l, start, selected := r.Log, math.Inf(1), 0
	for customer, b := range l.baskets {
		if baskets.has(customer, b.time(), b.use) {
			start, selected = min(start, b.time()), selected+1
		}
	}
	type event struct {
		customer float64
		basket
	}
	var events []event
	recent := &popularity{}
	recent.grow(l.Items.Len())
	count := func(e event) {
		if !baskets.hidesTest || e.use != Test {
			l.countBasket(recent, e.customer, e.basket, 1)
		}
	}
	for customer, b := range l.baskets {
		if b.time() < start {
			count(event{customer, b})
		} else {
			events = append(events, event{customer, b})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.time(), b.time()) })
	then := r.replaying(recent)
	t, counted, credit := &target{has: make([]bool, l.Items.Len())}, 0, 0
	read := rereads{}
	for _, e := range events {
		if baskets.has(e.customer, e.time(), e.use) {
			credit += min(baskets.limit, selected)
		}
		if credit < selected {
			continue
		}
		credit -= selected
		known := l.known(e.basket)
		if !read.allow(e.customer, len(known)) {
			continue
		}
		for ; events[counted].time() < e.time(); counted++ {
			count(events[counted])
		}
		if baskets.hidesTest && !l.receipts { // a receipt is predicted from its own items
			known = slices.DeleteFunc(slices.Clone(known), func(n line) bool { return n.use == Test })
		}
		if r.Pause != nil {
			r.Pause()
		}
		r.predictFrom(then, known)
		t.set(e.basket, &r.signals, r.Repeats)
		if t.all > 0 {
			each(e.customer, t)
		}
	}
}

// target is a basket to be predicted.
type target struct {
	has      []bool // by item
	all, new int    // the number of its items, and of those that are new to the customer
}

func (t *target) set(b basket, s *signals, repeats bool) {
	clear(t.has)
	t.all, t.new = 0, 0
	for item := range b.items {
		if !s.owns(item) {
			t.new++
		}
		if !s.owns(item) || repeats {
			t.has[item], t.all = true, t.all+1
		}
	}
}

// discounts holds 1/log2(1+rank), for ranks from 1.
var discounts = [TopK]float64{1, .630930, .5, .430677, .386853, .356207, .333333, .315465, .301030,
	.289065}

// ndcg returns the NDCG of a list that could have found the given number of the target's items.
func (t *target) ndcg(list []int32, relevant int) float64 {
	gain := 0.0
	for rank, item := range list {
		if t.has[item] {
			gain += discounts[rank]
		}
	}
	return normalisedGain(gain, relevant)
}

// normalisedGain divides a list's DCG by that of the best list for so many relevant items.
func normalisedGain(gain float64, relevant int) float64 {
	ideal := 0.0
	for _, discount := range discounts[:min(relevant, TopK)] {
		ideal += discount
	}
	return gain * inverse(ideal)
}
