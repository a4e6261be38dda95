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
