package basket

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// mean returns one of the sums of outcomes, divided by their number.
func mean(outcomes []Outcome, sum int) float64 {
	return float64(Sum(outcomes).Sums[sum]) / SumUnit / float64(len(outcomes))
}

func TestOneModelServesShopsWithAndWithoutRepeats(t *testing.T) {
	s := purchaseSchema(t, 400)
	grocer, bookshop := logOf(s, shop(1, 150, true)), logOf(s, shop(2, 150, false))
	m := Fit(grocer, bookshop)
	for name, l := range map[string]*Log{"grocer": grocer, "bookshop": bookshop} {
		o := NewRecommender(m, l, allowAll).Validate()
		best := max(mean(o, SumBuyAgain), mean(o, SumPopular))
		if mean(o, SumServed) < best || mean(o, SumNewServed) < 3*mean(o, SumNewPopular) {
			t.Errorf("%s: the sums are %v, want the mixture to beat the baselines", name, Sum(o).Sums)
		}
	}
}

// Customers buy their staples only in the first weeks. The default weights expect repeats, and only
// the held-out baskets show that there are none now.
func TestTuneFollowsHeldOutBaskets(t *testing.T) {
	early := slices.DeleteFunc(shop(1, 150, true), func(s sale) bool { return s.day > 40 })
	l := logOf(purchaseSchema(t, 400), append(early, shop(1, 150, false)...))
	r := NewRecommender(Fit(l), l, allowAll)
	r.Tune()
	if w := r.Weights(); !l.hasRepeats() || w.Own > .1 || w.BuyAgain > 0 {
		t.Errorf("the weights are %+v, want almost none on earlier purchases", w)
	}
}

func TestFederationHelpsASmallShop(t *testing.T) {
	s := purchaseSchema(t, 400)
	small := logOf(s, shop(1, 25, false))
	alone := NewRecommender(Fit(small), small, allowAll).Validate()
	federated := NewRecommender(Fit(small, logOf(s, shop(2, 300, false))), small, allowAll).Validate()
	if a, f := mean(alone, SumNewServed), mean(federated, SumNewServed); f < 1.5*a {
		t.Errorf("NDCG on new items is %.3f federated and %.3f alone", f, a)
	}
}

// The evaluation of a basket must equal that of a request made just before it.
func TestEvaluationEqualsEarlierPrediction(t *testing.T) {
	s, sales := purchaseSchema(t, 400), shop(1, 100, true)
	before, after := logOf(s, sales), logOf(s, sales)
	served := NewRecommender(Fit(before), before, allowAll)
	served.Tune()
	list, _ := served.Recommend(Query{Customer: 1007, K: 11})
	for _, rank := range []int{1, 6, 10} {
		after.Add(s, sale{customer: 1007, day: 200, item: float64(list[rank])}.row(), Test)
	}
	for c := range 50 { // these sales would make the missed item popular
		after.Add(s, sale{customer: float64(2000 + c), day: 200, item: float64(list[10])}.row(), Test)
	}
	after.Add(s, sale{customer: 1, day: sales[0].day, item: 1}.row(), Test) // imported late
	r := NewRecommender(Fit(before), after, allowAll)
	r.Tune()
	want := (1/math.Log2(3) + 1/math.Log2(8)) / (1 + 1/math.Log2(3) + .5)
	got := r.TestRecent(100)
	if len(got) != 51 || math.Abs(got[0].Served-want) > 1e-5 || got[0].Short || !got[1].Short {
		t.Errorf("%d outcomes begin with %+v, want NDCG %v", len(got), got[:2], want)
	}
	if n := len(r.Test(100)); n != 52 {
		t.Errorf("Test evaluates %d baskets, want 52 with the old one", n)
	}
	if n := len(r.Test(20)); n != 20 {
		t.Errorf("a sample has %d baskets, want 20", n)
	}
}

// A node that imports once a month has served all that month without the month's purchases.
func TestRecentBasketsAreNotPredictedFromTheirImport(t *testing.T) {
	s := purchaseSchema(t, 400)
	sales := shop(1, 100, true)
	l := logOf(s, sales)
	m := Fit(l)
	served := NewRecommender(m, l, allowAll)
	served.Tune()
	list, _ := served.Recommend(Query{Customer: 1007, K: TopK})
	missed := int32(1)
	for slices.Contains(list, missed) {
		missed++
	}
	l = logOf(s, sales)
	first := logOf(s, nil)
	for day := 200; day < 230; day++ {
		for customer := 1007; customer < 1017; customer++ {
			row := sale{customer: float64(customer), day: float64(day), item: float64(missed)}.row()
			l.Add(s, row, Test)
			first.Add(s, row, Test)
		}
	}
	r := NewRecommender(m, l, allowAll)
	r.Tune()
	outcomes := r.TestRecent(1000)
	isHit := func(o Outcome) bool { return o.Customer == 1007 && o.Served > 0 }
	if len(outcomes) != 300 || slices.ContainsFunc(outcomes, isHit) {
		t.Errorf("%d outcomes, want 300 in which the item that was not listed is missed", len(outcomes))
	}
	if n := len(NewRecommender(m, first, allowAll).TestRecent(1000)); n > 0 {
		t.Errorf("a first import has %d outcomes", n)
	}
}

func TestHeldOutBasketsAreNotCounted(t *testing.T) {
	s, sales := purchaseSchema(t, 400), shop(1, 100, true)
	l := logOf(s, sales)
	cutoff, changed := l.holdout().time, 0
	for i, one := range sales {
		if one.row()[1] >= cutoff {
			sales[i].item, changed = 1, changed+1
		}
	}
	if changed < len(sales)/10 || !reflect.DeepEqual(Fit(l), Fit(logOf(s, sales))) {
		t.Errorf("the model depends on the %d held-out rows, or they are too few", changed)
	}
}

func TestItemsQueryMatchesTheModelAlone(t *testing.T) {
	l := logOf(purchaseSchema(t, 400), shop(1, 200, false))
	m, scores := Fit(l), make([]float32, 401)
	m.Related(scores, []int32{41, 42})
	got, shares := NewRecommender(m, l, Options{}).Recommend(Query{With: []int32{42, 41, 42}, K: 10})
	for i, item := range got {
		want := float64(scores[item] / (1 - scores[41] - scores[42]))
		if item < 43 || item > 80 || math.Abs(shares[i]-want) > 1e-5 {
			t.Errorf("item %d has share %v, want an item of the same taste with %v", item, shares[i], want)
		}
	}
}

func TestOneBusyDayIsNotAllHeldOut(t *testing.T) {
	sales := []sale{{item: 1}}
	for customer := range 1000 {
		sales = append(sales, sale{customer: float64(1 + customer), day: 1, item: 2})
	}
	l := logOf(purchaseSchema(t, 2), sales)
	m := Fit(l)
	held := len(NewRecommender(m, l, allowAll).Validate())
	if held < 70 || held > 130 || int(m.customers[2])+held != 1000 {
		t.Errorf("%v baskets are counted and %d held out, want about 900 and 100", m.customers[2], held)
	}
}

func TestPopularityBaselineIsTheStrongerOne(t *testing.T) {
	s, rng := purchaseSchema(t, 400), rand.New(rand.NewPCG(1, 0))
	// A fifth of the sales go to ten best sellers, of which the first is given.
	steady := func(baskets, days, first int) *Log {
		var sales []sale
		for i := range baskets {
			item := 1 + rng.IntN(400)
			if i%5 == 0 {
				item = first + rng.IntN(10)
			}
			sales = append(sales, sale{customer: float64(i), day: float64(i * days / baskets), item: float64(item)})
		}
		return logOf(s, sales)
	}
	small, different := steady(1000, 1000, 1), steady(1000, 10, 101)
	m := Fit(small, different, steady(9000, 10, 1))
	for l, want := range map[*Log]bool{small: true, different: false} {
		r := NewRecommender(m, l, allowAll)
		r.Tune()
		if r.sharedBaseline != want {
			t.Errorf("the baseline is federated: %v, want %v", r.sharedBaseline, want)
		}
	}
}

func TestTuneAndValidateEqualsBothCalls(t *testing.T) {
	for name, l := range map[string]*Log{
		"purchases": logOf(purchaseSchema(t, 400), shop(1, 100, true)),
		"events":    eventsOf(eventSchema(t, 200), untidyEvents()),
	} {
		m := Fit(l)
		untuned := NewRecommender(m, l, allowAll)
		apart := NewRecommender(m, l, allowAll)
		together := NewRecommender(m, l, allowAll)
		apart.Tune()
		if got, want := together.TuneAndValidate(), untuned.Validate(); !slices.Equal(got, want) {
			t.Errorf("%s: validated as %v, want %v", name, Sum(got), Sum(want))
		}
		chosen := func(r *Recommender) []any { return []any{r.choice, r.fitted} }
		if !reflect.DeepEqual(chosen(together), chosen(apart)) ||
			reflect.DeepEqual(chosen(untuned), chosen(apart)) {
			t.Errorf("%s: chose %v, want %v instead of the default %v", name, chosen(together),
				chosen(apart), chosen(untuned))
		}
	}
}
