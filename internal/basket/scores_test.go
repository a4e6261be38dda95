package basket

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/basket/catalogue"
	"choir.example/internal/data/schemas"
)

// products keeps a catalogue both as an index and as a plain map.
type products struct {
	index *catalogue.Index
	byID  map[string]catalogue.Item
}

func productsOf(r *Recommender) products {
	p := products{catalogue.New([]string{"category", "brand"}), map[string]catalogue.Item{}}
	r.SetCatalogue(p.index)
	return p
}

func (p products) put(id, title string, categories ...string) {
	p.set(catalogue.Item{ID: id, Title: title,
		Attributes: map[string][]string{"category": categories}})
}

func (p products) set(item catalogue.Item) {
	p.index.Put(item)
	p.byID[item.ID] = item
}

func (p products) change(rng *rand.Rand, items int) {
	id := fmt.Sprint("i", 1+rng.IntN(items))
	if rng.IntN(10) == 0 {
		p.index.Remove(id)
		delete(p.byID, id)
		return
	}
	p.set(catalogue.Item{ID: id, Title: fmt.Sprint("w", rng.IntN(30), " w", rng.IntN(30)),
		Unavailable: rng.IntN(5) == 0,
		Attributes: map[string][]string{
			"category": someValues(rng, 4), "brand": someValues(rng, 60)}})
}

func someValues(rng *rand.Rand, of int) (values []string) {
	for range rng.IntN(3) {
		values = append(values, fmt.Sprint(rng.IntN(of)))
	}
	return values
}

func (p products) passes(id string, conditions []catalogue.Condition) bool {
	for _, c := range conditions {
		has := func(v string) bool { return slices.Contains(c.Values, v) }
		if slices.ContainsFunc(p.byID[id].Attributes[c.Attribute], has) == c.Not {
			return false
		}
	}
	return !p.byID[id].Unavailable
}

func (p products) filter(t testing.TB, conditions ...catalogue.Condition) *catalogue.Filter {
	f, err := p.index.Filter(conditions)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func only(attribute string, values ...string) catalogue.Condition {
	return catalogue.Condition{Attribute: attribute, Values: values}
}

func not(attribute string, values ...string) catalogue.Condition {
	return catalogue.Condition{Attribute: attribute, Values: values, Not: true}
}

func idsOf(r *Recommender, names ...string) []int32 {
	ids := make([]int32, len(names))
	for i, name := range names {
		ids[i] = r.served.assortment.find(name, true)
	}
	return ids
}

func recommended(r *Recommender, q Query) (names []string, shares []float64) {
	items, shares := r.Recommend(q)
	for _, item := range items {
		names = append(names, r.Name(item))
	}
	return names, shares
}

// scoreAll scores every item of the log and the catalogue, and sorts those that may be shown. It
// also returns the total that Recommend divides by.
func scoreAll(r *Recommender, q Query, p products, conditions []catalogue.Condition) (
	all []candidate, total float64,
) {
	r.score(&q)
	s := &r.signals
	for item := range int32(r.Log.Items.Len()) {
		s.scored(item)
	}
	for id := range p.byID {
		s.scored(idsOf(r, id)[0])
	}
	for _, c := range s.candidates.list {
		if q.Candidates != nil && !slices.Contains(q.Candidates, c.item) {
			continue
		}
		if p.passes(r.Name(c.item), nil) {
			total += float64(max(c.score, 0))
		}
		if c.score != excluded && p.passes(r.Name(c.item), conditions) {
			all = append(all, c)
		}
	}
	released := r.Log.Items.released
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(b.score, a.score),
			cmp.Compare(min(a.item, released), min(b.item, released)),
			cmp.Compare(r.Name(a.item), r.Name(b.item)))
	})
	return all, total
}

func checkAgainstAll(t *testing.T, r *Recommender, q Query, p products, by []catalogue.Condition) {
	t.Helper()
	q.Filter = p.filter(t, by...)
	got, shares := r.Recommend(q)
	want, total := scoreAll(r, q, p, by)
	distinct := len(slices.Compact(slices.Sorted(slices.Values(got))))
	if len(got) != min(q.K, len(want)) || distinct != len(got) {
		t.Fatalf("%+v %v: got %v, of %d eligible items", q, by, got, len(want))
	}
	for i, item := range got {
		// Items without a score may come in any order.
		at := slices.IndexFunc(want, func(c candidate) bool { return c.item == item })
		if at < 0 || at != i && max(want[i].score, want[at].score) > 0 ||
			math.Abs(shares[i]-float64(want[i].score)*inverse(total)) > 1e-4 {
			t.Fatalf("%+v %v: rank %d has item %d with share %v, want %+v of %v", q, by, i, item,
				shares[i], want[i], total)
		}
	}
}

// The release lists 200 items, the log gains 300 more, and the catalogue has some of 800.
func TestListsEqualExhaustiveScoring(t *testing.T) {
	purchases, events := purchaseSchema(t, 500), eventSchema(t, 500)
	early := slices.DeleteFunc(shop(1, 100, true), func(s sale) bool { return s.item > 200 })
	for table, l := range map[*schemas.Schema]*Log{purchases: logOf(purchaseSchema(t, 200), early),
		events: eventsOf(eventSchema(t, 200), browse(1, 1, 200))} {
		rng := rand.New(rand.NewPCG(1, 0))
		r := tuned(Fit(l), l)
		p := productsOf(r)
		var rows []schemas.Row
		for step := range 500 {
			visitor, changes := float64(1000+rng.IntN(60)), 4
			if step == 300 { // more than a journal keeps
				changes = 40_000
			}
			for range changes {
				item := float64(1 + rng.IntN(1+rng.IntN(500)))
				row := sale{customer: visitor, day: float64(120 + step/100), item: item}.row()
				if table == events {
					row = action{session: visitor, second: float64(200_000 + 800*step),
						item: item}.row()
				}
				if changes < 100 {
					l.Add(table, row, Train)
					rows = append(rows, row)
				}
				p.change(rng, 800)
			}
			gone := rng.IntN(len(rows))
			l.Remove(table, rows[gone])
			rows = slices.Delete(rows, gone, gone+1)

			some := func(n int) (ids []int32) {
				for range n {
					ids = append(ids, idsOf(r, fmt.Sprint("i", 1+rng.IntN(800)))...)
				}
				return slices.DeleteFunc(ids, func(id int32) bool { return id == 0 })
			}
			q := Query{Customer: visitor, Session: visitor, K: []int{1, 10, 10, 900}[rng.IntN(4)],
				With: some(rng.IntN(3)), Exclude: some(rng.IntN(20)), OnlyNew: rng.IntN(3) == 0,
				SharedOnly: rng.IntN(3) == 0, Baseline: rng.IntN(5) == 0,
				Purchase: rng.IntN(4) == 0}
			if rng.IntN(8) == 0 {
				q.Candidates = some(60)
			}
			all := []catalogue.Condition{only("category", someValues(rng, 4)...),
				not("category", "1"), only("brand", someValues(rng, 60)...),
				not("brand", someValues(rng, 60)...)}
			checkAgainstAll(t, r, q, p,
				slices.DeleteFunc(all, func(catalogue.Condition) bool { return rng.IntN(3) > 0 }))
		}
	}
}

// bothKinds returns a recommender of each kind of log, with 200 released items, and a function that
// stores a row of item i201.
func bothKinds(t *testing.T) map[*Recommender]func(visitor float64) {
	sales := slices.DeleteFunc(shop(1, 200, true), func(s sale) bool { return s.item > 200 })
	purchases := logOf(purchaseSchema(t, 200), sales)
	events := eventsOf(eventSchema(t, 200), browse(1, 1, 500))
	return map[*Recommender]func(float64){
		tuned(Fit(purchases), purchases): func(visitor float64) {
			row := sale{customer: visitor, day: 120, item: 201}.row()
			purchases.Add(purchaseSchema(t, 201), row, Train)
		},
		tuned(Fit(events), events): func(visitor float64) {
			row := action{session: visitor, second: 5e5, item: 201}.row()
			events.Add(eventSchema(t, 201), row, Train)
		},
	}
}

func TestNewProductIsRecommendedByItsTitle(t *testing.T) {
	for r := range bothKinds(t) {
		p := productsOf(r)
		p.put("i1", "Red glass vase")
		p.put("i150", "Red glass vase")
		p.put("vase", "Blue glass VASE")
		p.put("lamp", "Desk lamp")
		p.put("花瓶1", "蓝色玻璃花瓶")
		p.put("花瓶2", "白色陶瓷花瓶")
		p.put("台灯", "台灯")
		for given, want := range map[string]string{"花瓶1": "花瓶2", "i1": "vase"} {
			q := Query{Customer: math.NaN(), With: idsOf(r, given), K: 300}
			names, shares := recommended(r, q)
			at := slices.Index(names, want)
			if given == "花瓶1" && at != 0 ||
				given == "i1" && math.Abs(shares[at]-titleShare) > .005 {
				t.Errorf("with %s, %s has rank %d and share %v", given, want, at, shares[at])
			}
			if other := shares[slices.Index(names, "lamp")]; other != 0 {
				t.Errorf("with %s, an unrelated product has the share %v", given, other)
			}
		}
	}
}

func TestCatalogueReplacesSupportButNotPersonalisation(t *testing.T) {
	for r, add := range bothKinds(t) {
		p := productsOf(r)
		for _, id := range []string{"a", "i201", "z"} {
			p.put(id, "Vase", "vases")
		}
		q := Query{Customer: math.NaN(), K: 10, Filter: p.filter(t, only("category", "vases"))}
		shared := q
		shared.SharedOnly = true
		similar := shared
		similar.With = idsOf(r, "a")
		before := fmt.Sprint(recommended(r, shared)) + fmt.Sprint(recommended(r, similar))
		add(9000)
		names, shares := recommended(r, q)
		if len(names) != 3 || names[0] != "i201" || shares[0] <= 0 {
			t.Errorf("after one row of a listed item: %v %v", names, shares)
		}
		after := fmt.Sprint(recommended(r, shared)) + fmt.Sprint(recommended(r, similar))
		if after != before {
			t.Errorf("a row changed the shared predictions from %s to %s", before, after)
		}
		p.index.Remove("i201")
		if offers(r, Query{Customer: math.NaN()}, "i201") {
			t.Error("an item with one visitor is offered although the catalogue lacks it")
		}
	}
}

func TestFinderSplitsNamesAndHidesTheLogFromSharedRequests(t *testing.T) {
	for r, add := range bothKinds(t) {
		productsOf(r).put("i1 gift set", "")
		add(9000)
		released := schemas.NewCatalogue(r.Log.Items.label)
		for shared, want := range map[bool]string{false: "[i1 gift set|i201|i1|] [gift]",
			true: "[i1 gift set|i1|] [i201 gift]"} {
			ids, unknown, _ := r.Finder(released, shared).Find("i1 gift set i201 i1 gift")
			names := ""
			for _, id := range ids {
				names += r.Name(id) + "|"
			}
			if got := fmt.Sprintf("[%s] %v", names, unknown); got != want {
				t.Errorf("shared %t: found %s, want %s", shared, got, want)
			}
		}
	}
}

func TestRerankAppliesTheCatalogue(t *testing.T) {
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 500))
	r := tuned(Fit(l), l)
	p := productsOf(r)
	p.put("new", "", "vases")
	p.put("i51", "", "vases")
	p.set(catalogue.Item{ID: "i10", Unavailable: true})
	results := idsOf(r, "i10", "unknown", "i90", "new", "i51")
	for want, q := range map[string]Query{
		"[4 3 0 1 2]": {Filter: p.filter(t, only("category", "vases"))},
		"[1 2 0 3 4]": {Filter: p.filter(t, not("category", "vases"))},
		"[1 2 3 4 0]": {Baseline: true},
	} {
		q.Customer, q.With = math.NaN(), []int32{50}
		if order, _ := r.Rerank(q, results); fmt.Sprint(order) != want {
			t.Errorf("the order is %v, want %s", order, want)
		}
	}
}

// A report's baseline must have the NDCG of the list that a request gets.
func TestBaselineIsTheStrongerOneOfTheReport(t *testing.T) {
	for _, repeats := range []bool{false, true} {
		s, sales := purchaseSchema(t, 400), shop(1, 150, repeats)
		l := logOf(s, sales)
		r := tuned(Fit(l), l)
		names, _ := recommended(r, Query{Customer: 1007, K: TopK, Baseline: true})
		own, given, _ := r.Backtest(Later{Customer: 1007, Items: names[:4]}, names, nil)
		strong, weak := own.Popular, own.BuyAgain
		if repeats {
			strong, weak = weak, strong
		}
		if given.Served != 1 || strong != 1 || weak == 1 {
			t.Errorf("repeats %t: the baseline's list has the outcome %+v", repeats, own)
		}
	}
	l := eventsOf(eventSchema(t, 200), browse(1, 1, 500), views(600, 10, 20))
	r := tuned(Fit(l), l)
	q := bySession(600)
	q.Baseline = true
	next, _ := r.Recommend(q)
	q.Purchase = true
	bought, _ := r.Recommend(q)
	// These visitors buy what they have viewed, so the recently viewed items beat popularity.
	if !slices.Equal(bought[:2], []int32{20, 10}) || slices.Contains(next, 20) {
		t.Errorf("the baselines are %v for the purchase and %v for the next view", bought, next)
	}
	for _, a := range views(600, 10, 20, float64(next[2]))[2:] {
		l.Add(l.events.schema, a.row(), Test)
	}
	if o := r.Test(1)[0]; o.BuyAgain != discounts[2] {
		t.Errorf("the third item of the baseline has the outcome %+v", o)
	}
}

func TestSupportCountsDistinctVisitors(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 0))
	for range 2000 {
		var s support
		rows, first := map[float64]int{}, float64(rng.IntN(1<<30))
		for range 30 {
			visitor, sign := first+float64(rng.IntN(4)), 1
			if rows[visitor] > 0 && rng.IntN(3) > 0 {
				sign = -1
			}
			s.add(visitor, int32(sign))
			if rows[visitor] += sign; rows[visitor] == 0 {
				delete(rows, visitor)
			}
			if s.suffices() != (len(rows) >= MinCustomers) {
				t.Fatalf("suffices is %t for the rows %v", s.suffices(), rows)
			}
		}
	}
}
