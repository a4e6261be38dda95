package basket

import (
	"math"
	"slices"
	"testing"
)

func offers(r *Recommender, q Query, name string) bool {
	q.K = r.Log.Items.Len()
	items, _ := r.Recommend(q)
	return slices.ContainsFunc(items, func(item int32) bool { return r.Name(item) == name })
}

func TestUnlistedItemNeedsThreeCustomers(t *testing.T) {
	l := logOf(purchaseSchema(t, 400), shop(1, 50, true))
	r := tuned(Fit(l), l)
	grown := purchaseSchema(t, 401)
	name := nameIn(grown.LabelColumn(), 401)
	for i, customer := range []float64{1, 1, 1, 2, 3} {
		l.Add(grown, sale{customer: customer, day: float64(200 + i), item: 401}.row(), Train)
		if got := offers(r, Query{Customer: 9}, name); got != (customer == 3) {
			t.Errorf("after sale %d, offered to a stranger: %t", i+1, got)
		}
		if !offers(r, Query{Customer: 1}, name) {
			t.Errorf("after sale %d, not offered to its buyer", i+1)
		}
	}
	l.Remove(grown, sale{customer: 2, day: 203, item: 401}.row())
	if offers(r, Query{Customer: 9}, name) {
		t.Error("offered after one of three buyers was erased")
	}
}

func TestUnlistedItemNeedsThreeVisitors(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 100))
	r := tuned(Fit(l), l)
	grown := eventSchema(t, 201)
	name := nameIn(grown.LabelColumn(), 201)
	for i, c := range []struct {
		action
		want bool
	}{
		{action{session: 501, item: 201, customer: 7}, false},
		{action{session: 502, item: 201}, false},
		{action{session: 503, item: 201}, true},
		{action{session: 503, item: 5, customer: 7}, false}, // the third visitor was the first
		{action{session: 504, item: 201, customer: 7}, false},
		{action{session: 505, item: 201}, true},
	} {
		c.second = 100_500 + float64(i)
		l.Add(grown, c.row(), Train)
		if got := offers(r, bySession(900), name); got != c.want {
			t.Errorf("after event %d, offered to a stranger: %t", i+1, got)
		}
	}
	l.Remove(grown, action{session: 505, second: 100_505, item: 201}.row())
	store(r, action{session: 506, second: 100_600, item: 5, customer: 7})
	if offers(r, bySession(900), name) || !offers(r, bySession(506), name) {
		t.Error("with two visitors, want the item only in their own later visits")
	}
}

func TestEvaluationHidesUnlistedItemsLikeRequests(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 100))
	r := tuned(Fit(l), l)
	for session := 501.0; session <= 504; session++ {
		for _, a := range views(session, 10, 201) {
			l.Add(eventSchema(t, 201), a.row(), Test)
		}
	}
	var hits []bool
	for _, o := range r.Test(math.MaxInt) {
		hits = append(hits, o.Served > 0)
	}
	if !slices.Equal(hits, []bool{false, false, false, true}) {
		t.Errorf("the item was predicted for its first four visitors: %v", hits)
	}
}

func TestSearchResultNeedsThreeVisitors(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), searches(1, "vase", 11), browse(1, 10, 100))
	r := tuned(Fit(l), l)
	ask := func(term string) ([]int32, []float64) {
		q := bySession(900)
		q.Words = wordsOf(term)
		return r.Recommend(q)
	}
	for i, customer := range []float64{7, 7, 7, 8, 0} {
		a := action{session: float64(500 + i), customer: customer, second: float64(200_000 + i),
			term: "gout", item: 150}
		store(r, a)
		items, shares := ask("gout vase")
		_, unknown := ask("never vase")
		if guest := customer == 0; slices.Equal(shares, unknown) == guest ||
			guest && !slices.Contains(items[:2], 150) {
			t.Errorf("after search %d: %v with %v; an unknown word gives %v", i+1, items, shares, unknown)
		}
	}
}

// visitBy is like views for a customer, who is a guest if 0. An item of 0 is a search for "gout".
func visitBy(customer, session float64, items ...float64) []action {
	actions := views(session, items...)
	for i := range actions {
		actions[i].customer = customer
		if actions[i].item == 0 {
			actions[i].term = "gout"
		}
	}
	return actions
}

// Each case adds visits to two logs. In the second, each event has a visit of its own, so the logs
// have the same popularity, and differ only in what links the items.
func TestLinksNeedThreeOtherVisitors(t *testing.T) {
	const asker, a, b, search = 9, 10, 150, 0
	s := eventSchema(t, 200)
	background := browse(1, 1, 30)
	m := Fit(eventsOf(s, background))
	for name, c := range map[string]struct {
		customers []float64 // each has one visit
		shown     bool
	}{
		"one guest":                 {[]float64{0}, false},
		"two guests":                {[]float64{0, 0}, false},
		"three guests":              {[]float64{0, 0, 0}, true},
		"a regular and a guest":     {[]float64{7, 0, 7, 7}, false},
		"two customers and a guest": {[]float64{7, 0, 7, 8}, true},
	} {
		for _, link := range []struct {
			visit []float64
			query Query
		}{
			{[]float64{a, b}, Query{With: []int32{a}}},
			{[]float64{b, a}, Query{With: []int32{a}}},
			{[]float64{a, b}, Query{With: []int32{a, 90}}},
			{[]float64{search, b}, Query{Words: wordsOf("gout")}},
		} {
			// The asker's own visit must not complete the threshold.
			for _, askerToo := range []bool{false, true} {
				var linked, apart []action
				for i, customer := range c.customers {
					visit := visitBy(customer, float64(100+i), link.visit...)
					linked = append(linked, visit...)
					visit[1].session += 100
					apart = append(apart, visit...)
				}
				own := visitBy(asker, 301, 60)
				if askerToo {
					own = append(own, visitBy(asker, 300, link.visit...)...)
				}
				q := link.query
				q.Customer, q.K = asker, 200
				recommend := func(others []action) ([]int32, []float64) {
					return NewRecommender(m, eventsOf(s, background, others, own), allowAll).Recommend(q)
				}
				items, shares := recommend(linked)
				plainItems, plainShares := recommend(apart)
				same := slices.Equal(items, plainItems) && slices.Equal(shares, plainShares)
				if same == c.shown {
					t.Errorf("%s, %+v, asker too: %t; shown: %t", name, link, askerToo, !same)
				}
			}
		}
	}
}

// votesFor returns the signals that vote for an item in a request.
func votesFor(r *Recommender, q Query, item int32) (signals []signal) {
	q.K = 1
	r.Recommend(q)
	for _, v := range r.events.votes {
		if v.item == item && v.signal.isLocal() {
			signals = append(signals, v.signal)
		}
	}
	slices.Sort(signals)
	return slices.Compact(signals)
}

func TestDirectionOfAPairNeedsThreeVisitors(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), views(1, 150, 10), views(2, 10, 150), views(3, 10, 150))
	r := NewRecommender(Fit(l), l, allowAll)
	q := Query{Customer: math.NaN(), With: []int32{10}}
	if got := votesFor(r, q, 150); !slices.Equal(got, []signal{ownNearLast}) {
		t.Errorf("with two visitors in this direction, the signals are %v", got)
	}
	store(r, views(4, 10, 150)...)
	if got := votesFor(r, q, 150); !slices.Equal(got, []signal{ownAfterLast, ownNearLast}) {
		t.Errorf("with three, the signals are %v", got)
	}
}

func TestCustomersOwnLinksNeedNoThreshold(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), visitBy(7, 1, 0, 10, 150), visitBy(7, 2, 60), views(8, 10, 160))
	r := NewRecommender(Fit(l), l, allowAll)
	q := Query{Customer: 7, With: []int32{10}, Words: wordsOf("gout")}
	want := []signal{ownAfterLast, ownNearLast, termChoice, wordChoice}
	if got := votesFor(r, q, 150); !slices.Equal(got, want) {
		t.Errorf("the customer's own visit gives the signals %v", got)
	}
	q.Customer = 8
	if got := votesFor(r, q, 160); got != nil {
		t.Errorf("a guest whose session equals the customer's id gives the signals %v", got)
	}
}

func TestCustomerGivesNoSupportLongAfterSigningIn(t *testing.T) {
	long := views(4, slices.Repeat([]float64{10}, maxPast+1)...)
	long[0].customer = 7
	l := eventsOf(eventSchema(t, 200), visitBy(7, 1, 10, 150), views(2, 10, 150),
		views(3, 10, 150), long)
	if got := votesFor(NewRecommender(Fit(l), l, allowAll), bySession(4), 150); got != nil {
		t.Errorf("two other visitors give the signals %v", got)
	}
}
