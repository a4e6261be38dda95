package basket

import (
	"cmp"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

const (
	viewed = iota
	carted
	removed
	purchased
)

// eventSchema returns the schema of an event log with the items of purchaseSchema.
func eventSchema(t testing.TB, items int) *schemas.Schema {
	s := &schemas.Schema{Name: "events", Unit: "event", Label: "item", Baskets: true,
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "session", Session: true},
			{Name: "customer", Owner: true},
			{Name: "kind", Event: true, Categories: []string{"view", "cart", "remove", "buy"},
				Purchase: []string{"buy"}},
			*purchaseSchema(t, items).LabelColumn(),
			{Name: "term", Search: true},
			{Name: "history", Kind: schemas.Sequence, Length: 1, Max: float64(items), Of: "item",
				By: "session"},
		}}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

// action is a row of an event log. A session, customer or item of 0 is missing.
type action struct {
	session, customer, second, kind, item float64
	term                                  string
}

func orMissing(x float64) float64 { return cmp.Or(x, math.NaN()) }

func wordsOf(term string) (words []float64) {
	ids := make([]float32, schemas.SearchWords)
	schemas.Tokeniser{Buckets: schemas.MaxID, Words: 2}.IDs(term, ids)
	for _, id := range ids {
		if id > 0 {
			words = append(words, float64(id))
		}
	}
	return words
}

func (a action) row() schemas.Row {
	row := make(schemas.Row, 7+schemas.SearchWords)
	copy(row, []float64{1.7e9 + a.second, orMissing(a.session), 0, orMissing(a.customer), a.kind,
		orMissing(a.item)})
	copy(row[6:], wordsOf(a.term))
	return row
}

func eventsOf(s *schemas.Schema, actions ...[]action) *Log {
	l := NewLog(s)
	for _, a := range slices.Concat(actions...) {
		l.Add(s, a.row(), Train)
	}
	return l
}

// views returns a guest's session, which starts 1,000 seconds after the one before it.
func views(session float64, items ...float64) (actions []action) {
	for i, item := range items {
		actions = append(actions, action{session: session, second: 1000*session + float64(i), item: item})
	}
	return actions
}

// browse generates sessions in a shop of 200 items. Visitors mostly go on to the next item, put some
// in the cart, remove a third of those, and buy the rest.
func browse(seed uint64, first, sessions int) (actions []action) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for session := float64(first); session < float64(first+sessions); session++ {
		second, item, cart := 1000*session, rng.IntN(200), []int(nil)
		add := func(kind float64, item int) {
			second++
			actions = append(actions, action{session: session, second: second, kind: kind,
				item: float64(item + 1)})
		}
		for range 2 + rng.IntN(6) {
			item = (item + []int{1, 1, 1, 2, 5}[rng.IntN(5)]) % 200
			add(viewed, item)
			if rng.IntN(4) == 0 {
				add(carted, item)
				if rng.IntN(3) == 0 {
					add(removed, item)
				} else {
					cart = append(cart, item)
				}
			}
		}
		for _, item := range cart {
			add(purchased, item)
		}
	}
	return actions
}

func tuned(m Model, l *Log) *Recommender {
	r := NewRecommender(m, l, allowAll)
	r.Tune()
	return r
}

func bySession(session float64) Query { return Query{Session: session, Customer: math.NaN(), K: 10} }

func first(r *Recommender, q Query) int32 {
	items, _ := r.Recommend(q)
	return items[0]
}

func store(r *Recommender, actions ...action) {
	for _, a := range actions {
		r.Log.Add(r.Log.events.schema, a.row(), Train)
	}
}

func TestPredictionFollowsTheLastEvent(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 2000))
	r := tuned(Fit(l), l)
	for _, a := range views(5000, 50, 120, 48) {
		store(r, a)
		items, _ := r.Recommend(bySession(5000))
		if items[0] != int32(a.item)+1 || slices.Contains(items, int32(a.item)) {
			t.Errorf("after a view of %v: %v", a.item, items)
		}
	}
	q := bySession(5000)
	q.OnlyNew, q.Exclude = true, []int32{49}
	if items, _ := r.Recommend(q); slices.Contains(items, 50) || slices.Contains(items, 49) {
		t.Errorf("without seen items and 49: %v", items)
	}
	if got := first(r, Query{Customer: math.NaN(), With: []int32{90, 30}, K: 1}); got != 31 {
		t.Errorf("after the history 90 30: %d", got)
	}
}

func TestCartOutranksRemovedItemForThePurchase(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 1000))
	r, rng := tuned(Fit(l), l), rand.New(rand.NewPCG(2, 0))
	for session := 5000.0; session < 5100; session++ {
		items := rng.Perm(200)
		kept, gone := float64(items[0]+1), float64(items[1]+1)
		// The removed item is the newer one, and another view does not take an item out of the cart.
		for i, a := range []action{{kind: carted, item: kept}, {item: kept}, {item: gone},
			{kind: carted, item: gone}, {kind: removed, item: gone}} {
			a.session, a.second = session, 1000*session+float64(i)
			store(r, a)
		}
		q := bySession(session)
		q.Purchase = true
		if got := first(r, q); got != int32(kept) {
			t.Fatalf("with %v in the cart and %v removed, the purchase is %d", kept, gone, got)
		}
	}
}

func TestFederatedPairsHelpASmallNode(t *testing.T) {
	s := eventSchema(t, 200)
	small, large := eventsOf(s, browse(1, 1, 60)), eventsOf(s, browse(2, 1, 2000))
	together, alone := tuned(Fit(small, large), small), tuned(Fit(small), small)
	for _, a := range browse(3, 100, 30) {
		small.Add(s, a.row(), Test)
	}
	with, without := together.Test(1000), alone.Test(1000)
	if a, b := mean(with, SumNewServed), mean(without, SumNewServed); a < b+.03 {
		t.Errorf("new items: federated %.3f, alone %.3f", a, b)
	}
	if a, b := mean(with, SumServed), mean(with, SumBuyAgain); a < b+.1 {
		t.Errorf("served %.3f, recently viewed %.3f", a, b)
	}
}

func TestEventEvaluationEqualsEarlierPrediction(t *testing.T) {
	s, later := eventSchema(t, 200), browse(2, 400, 20)
	served, evaluated := eventsOf(s, browse(1, 1, 300)), eventsOf(s, browse(1, 1, 300))
	m := Fit(served)
	live, offline := tuned(m, served), tuned(m, evaluated)
	var want []float64
	for i, a := range later {
		for _, purchase := range []bool{false, true} {
			if i > 0 && later[i-1].session == a.session &&
				(purchase && a.kind == purchased || !purchase && later[i-1].item != a.item) {
				q := bySession(a.session)
				q.Purchase = purchase
				items, _ := live.Recommend(q)
				want = append(want, gainOf(items, int32(a.item)))
			}
		}
		store(live, a)
		evaluated.Add(s, a.row(), Test)
	}
	var got []float64
	for _, o := range offline.Test(math.MaxInt) {
		got = append(got, o.Served)
	}
	if len(got) < 50 || !slices.Equal(got, want) {
		t.Errorf("evaluated %v\nserved    %v", got, want)
	}
}

// linkOf returns what the model knows about going from a to b.
func (m Model) linkOf(a, b int32) link {
	for other, l := range m.steps(a, m.width) {
		if other == b {
			return l
		}
	}
	return link{}
}

func TestPairsNeedThreeVisitorsOverAllNodes(t *testing.T) {
	for _, items := range []int{20, maxFrequentEvents + 500} {
		s := eventSchema(t, items)
		// Every item has four visitors, so that a and b are frequent only in the small catalogue.
		var background []action
		for k := range 4 * items {
			background = append(background, views(float64(100+k), float64(k%items+1))...)
			if k%items < maxFrequentEvents {
				background = append(background, views(float64(10000+k), float64(k%items+1))...)
			}
		}
		background = append(background, views(20000, slices.Repeat([]float64{1}, 2*maxHeldOutEvents)...)...)
		a, b, c := float64(items), float64(items-1), float64(items-2)
		regular := slices.Concat(views(1, a, c), views(2, a, c), views(3, a, c))
		for i := range regular {
			if i%2 == 1 { // the customer signs in after the first view
				regular[i].customer = 7
			}
		}
		m := Fit(eventsOf(s, background, views(4, a, b, a, b), regular), eventsOf(s, views(1, a, a, b)),
			eventsOf(s, views(1, a, b), views(2, a, c)))
		// Three visitors went from a to b, one from b to a, and two from a to c.
		want := link{3.0 / (3 + pairShrinkage), 3.0 / (3 + pairShrinkage)}
		if ab, ba, ac := m.linkOf(int32(a), int32(b)), m.linkOf(int32(b), int32(a)),
			m.linkOf(int32(a), int32(c)); ab != want || ba != (link{nearby: want.nearby}) || ac.sum() != 0 {
			t.Errorf("%d items: a to b %v, b to a %v, a to c %v", items, ab, ba, ac)
		}
	}
}

func TestAnyEventSumGivesAValidModel(t *testing.T) {
	rng, ids := rand.New(rand.NewPCG(1, 0)), maxFrequentEvents+20
	params := make([]float32, ids*(3*EventWidth(ids)+2))
	m, sum := ViewEvents(params, ids), make([]int64, EventCountsLen(ids))
	for range Rounds {
		for i := range sum {
			sum[i] = []int64{0, 0, 0, 3, -5, math.MaxInt64}[rng.IntN(6)]
		}
		m.Advance(sum)
	}
	isFinite := func(x float32) bool { return x-x == 0 }
	if !m.Valid() || len(slices.DeleteFunc(params, isFinite)) > 0 {
		t.Error("the model is invalid")
	}
}

func searches(first float64, term string, item float64) (actions []action) {
	for session := first; session < first+5; session++ {
		actions = append(actions, action{session: session, second: 1000 * session, term: term},
			action{session: session, second: 1000*session + 1, item: item})
	}
	return actions
}

func TestWordsBringUpWhatVisitorsChoseAndStayOnTheNode(t *testing.T) {
	s := eventSchema(t, 200)
	all := slices.Concat(searches(1, "glass vase", 11), searches(11, "glass lamp", 22),
		searches(21, "玻璃花瓶", 33), searches(31, "台灯", 44), browse(1, 100, 300))
	l := eventsOf(s, all)
	m := Fit(l)
	r := tuned(m, l)
	for term, want := range map[string]int32{"Glass Vase": 11, "a lamp of glass": 22, "花瓶": 33,
		"白色台灯": 44} {
		q := bySession(5000)
		q.Words = wordsOf(term)
		if got := first(r, q); got != want {
			t.Errorf("%s brings up %d, want %d", term, got, want)
		}
		q.SharedOnly = true
		shared, _ := r.Recommend(q)
		q.Words = nil
		if plain, _ := r.Recommend(q); !slices.Equal(shared, plain) {
			t.Errorf("the shared prediction depends on the term %s", term)
		}
	}
	store(r, action{session: 5000, second: 5e6, item: 100}, action{session: 5000, second: 5e6, term: "花瓶"})
	if got := first(r, bySession(5000)); got != 33 {
		t.Errorf("a stored search brings up %d", got)
	}
	silent := slices.DeleteFunc(slices.Clone(all), func(a action) bool { return a.term != "" })
	if !slices.Equal(eventsOf(s, all).Count(m), eventsOf(s, silent).Count(m)) {
		t.Error("searches change a node's update")
	}
}

func TestOwnPairsNeedPersonalisation(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 2, 100))
	r := tuned(Fit(l), l)
	store(r, slices.Concat(views(201, 10, 150), views(202, 10, 150), views(203, 10, 150))...)
	q := Query{Customer: math.NaN(), With: []int32{10}, K: 10}
	if items, _ := r.Recommend(q); !slices.Contains(items, 150) {
		t.Errorf("the node's own pair is missing in %v", items)
	}
	q.SharedOnly = true
	if items, _ := r.Recommend(q); slices.Contains(items, 150) {
		t.Errorf("the shared prediction %v reveals the node's visits", items)
	}
}

func TestCustomerHasTheirSessionsButNoOtherCustomers(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 2000))
	r := tuned(Fit(l), l)
	byCustomer := func(customer float64) int32 { return first(r, Query{Customer: customer, K: 1}) }
	store(r, action{session: 5000, customer: 7, second: 5e6, item: 20},
		action{session: 5001, customer: 7, second: 6e6, item: 40},
		action{session: 5001, second: 6e6 + 1, item: 60},
		action{session: 5001, customer: 8, second: 6e6 + 2, item: 80},
		action{customer: 9, second: 6e6, item: 100})
	// A late row of the first customer does not hand the session back to them.
	store(r, action{session: 5001, customer: 7, second: 6e6 - 1, item: 30})
	got := []int32{byCustomer(7), byCustomer(8), first(r, bySession(5001)), byCustomer(9),
		first(r, Query{Session: 6000, Customer: 7, K: 1}), first(r, Query{Session: 5001, Customer: 9, K: 1})}
	if want := []int32{61, 81, 81, 101, 61, 101}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if !l.KnowsVisitor(5000, math.NaN()) || !l.KnowsVisitor(math.NaN(), 9) || l.KnowsVisitor(1e6, 1) {
		t.Error("KnowsVisitor is wrong")
	}
}

func TestEventsWithinASecondAreSorted(t *testing.T) {
	s := eventSchema(t, 200)
	l := eventsOf(s, browse(1, 1, 2000))
	r := tuned(Fit(l), l)
	for _, a := range []action{{second: 5e6 + .9, item: 20}, {second: 5e6 + .1, item: 90}} {
		a.session = 5000
		row := a.row()
		row[0] *= 1000 // milliseconds
		l.Add(s, row, Train)
	}
	if got := first(r, bySession(5000)); got != 21 {
		t.Errorf("got %d, want the item after 20", got)
	}
}

func TestRerankKeepsEveryCandidate(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 2000))
	r, results := tuned(Fit(l), l), []int32{0, 150, 0, 90, 51, 10}
	rerank := func(q Query, want ...int) {
		t.Helper()
		if got, shares := r.Rerank(q, results); !slices.Equal(got, want) || len(shares) != len(want) {
			t.Errorf("the order is %v, want %v", got, want)
		}
	}
	q := bySession(5000)
	q.Words = wordsOf("never searched")
	rerank(q, 0, 1, 2, 3, 4, 5)
	store(r, views(5000, 50)...)
	q.Words = nil
	rerank(q, 4, 0, 1, 2, 3, 5)
	q.Exclude = []int32{51, 150}
	rerank(q, 0, 2, 3, 5, 1, 4)
}

func TestEventOrderAndEditsMatchAFreshLog(t *testing.T) {
	s, all, extra := eventSchema(t, 200), browse(1, 1, 200), browse(2, 50, 20)
	for i := range extra {
		extra[i].second += .5
	}
	shuffled := slices.Concat(all, extra)
	rand.New(rand.NewPCG(1, 0)).Shuffle(len(shuffled),
		func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	fresh, edited := eventsOf(s, all), eventsOf(s, shuffled)
	for _, a := range extra {
		edited.Remove(s, a.row())
	}
	m := Fit(fresh)
	if edited.Len() != fresh.Len() || !reflect.DeepEqual(Fit(edited), m) {
		t.Fatal("the models differ")
	}
	want, _ := tuned(m, fresh).Recommend(bySession(60))
	if got, _ := tuned(m, edited).Recommend(bySession(60)); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHeldOutEventsAreNotCounted(t *testing.T) {
	s := eventSchema(t, 200)
	newest := slices.Concat(views(3000, 10, 150), views(3001, 10, 150), views(3002, 10, 150))
	m := Fit(eventsOf(s, browse(1, 1, 2000), newest))
	if m.linkOf(10, 150).sum() != 0 || m.linkOf(10, 11).after == 0 {
		t.Errorf("newest pair %v, older pair %v", m.linkOf(10, 150), m.linkOf(10, 11))
	}
}
