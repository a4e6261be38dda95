package basket

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

var allowAll = Options{Local: true, Repeats: true}

// purchaseSchema returns the schema of a log whose items are named i1, i2 and so on.
func purchaseSchema(t testing.TB, items int) *schemas.Schema {
	var names []string
	for i := range items {
		names = append(names, fmt.Sprint("i", i+1))
	}
	s := &schemas.Schema{Name: "sales", Unit: "purchase", Label: "item", Baskets: true,
		Columns: []schemas.Column{
			{Name: "customer", Owner: true, Required: true},
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "item", Kind: schemas.ID, Categories: names},
			{Name: "units", Kind: schemas.Numeric, Quantity: true},
			{Name: "void", Kind: schemas.Boolean, Cancelled: true},
			{Name: "order", Group: true},
			{Name: "history", Kind: schemas.Sequence, Length: 1, Max: float64(items), Of: "item",
				By: "customer"},
		}}
	s.Complete()
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	return s
}

// sale is a row. Zero units and order 0 are missing values.
type sale struct{ customer, day, item, units, void, order float64 }

func (s sale) row() schemas.Row {
	row := schemas.Row{s.customer, 86400 * (20000 + s.day), s.item, s.units, s.void, 2 * s.order, 0, 0}
	for _, at := range []int{3, 5} {
		if row[at] == 0 {
			row[at] = math.NaN()
		}
	}
	return row
}

func logOf(s *schemas.Schema, sales []sale) *Log {
	l := NewLog(s)
	for _, one := range sales {
		l.Add(s, one.row(), Train)
	}
	return l
}

// shop generates six baskets for each customer, from one of ten tastes of 40 items. Each basket has
// three new items, and the customer's two staples if `repeats` is true.
func shop(seed uint64, customers int, repeats bool) (sales []sale) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for c := range customers {
		taste, order, day := 40*rng.IntN(10), rng.Perm(40), 0
		for b := range 6 {
			day += 1 + rng.IntN(20)
			items := order[2+3*b:][:3:3]
			if repeats {
				items = append(items, order[:2]...)
			}
			for _, item := range items {
				sales = append(sales, sale{customer: float64(1000*seed) + float64(c), day: float64(day),
					item: float64(1 + taste + item)})
			}
		}
	}
	return sales
}

func TestBasketsAndCancellations(t *testing.T) {
	for name, c := range map[string]struct {
		sales []sale
		want  string
	}{
		"one time":        {[]sale{{item: 2}, {item: 1}, {item: 2}, {day: 1, item: 1}}, "[[1 2] [1]]"},
		"one order":       {[]sale{{day: .01, item: 1, order: 7}, {item: 2, order: 7}}, "[[1 2]]"},
		"cancelled":       {[]sale{{item: 1, void: 1}, {item: 2}}, "[[2]]"},
		"cancelled later": {[]sale{{item: 1, order: 7}, {item: 1, order: 7, void: 1}}, "[]"},
		"ordered again":   {[]sale{{item: 1, order: 7, void: 1}, {item: 1, order: 8}}, "[[1]]"},
		"reused number":   {[]sale{{item: 1, order: 7}, {day: 300, item: 2, order: 7}}, "[[1] [2]]"},
		"without order":   {[]sale{{item: 1}, {item: 1, void: 1}}, "[]"},
		"exported twice":  {[]sale{{item: 1}, {item: 1}, {day: 1, item: 1, units: -1}}, "[]"},
		"credit note":     {[]sale{{item: 1}, {day: 1, item: 1, void: 1}, {day: 2, item: 1, units: -1}}, "[[1]]"},
		"partly returned": {[]sale{{item: 1, units: 3}, {day: 1, item: 1, units: -2}}, "[[1]]"},
		"return first":    {[]sale{{item: 1, units: -1}, {day: 1, item: 1}}, "[[1]]"},
		"latest returned": {[]sale{{item: 1}, {day: 1, item: 1}, {day: 1, item: 2},
			{day: 2, item: 1, units: -1, void: 1}}, "[[1] [2]]"},
	} {
		var got [][]int32
		for _, b := range logOf(purchaseSchema(t, 2), c.sales).baskets {
			got = append(got, slices.Collect(b.items))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: the baskets are %v, want %s", name, got, c.want)
		}
	}
}

func TestShufflingChangesNothing(t *testing.T) {
	release, table, sales := purchaseSchema(t, 350), purchaseSchema(t, 400), shop(1, 100, true)
	results := func() (Model, []Outcome) {
		l := NewLog(release)
		for _, one := range sales {
			l.Add(table, one.row(), Train)
		}
		m := Fit(l)
		return m, NewRecommender(m, l, allowAll).Validate()
	}
	model, outcomes := results()
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(sales), reflect.Swapper(sales))
	again, same := results()
	if len(outcomes) < 60 || !reflect.DeepEqual(model, again) || !slices.Equal(outcomes, same) {
		t.Errorf("shuffling changed the model, or the metrics from %v to %v", Sum(outcomes), Sum(same))
	}
}

func TestEditsMatchAFreshLog(t *testing.T) {
	s, sales := purchaseSchema(t, 400), shop(1, 30, true)
	m, query := Fit(logOf(s, sales)), Query{Customer: 1003, K: 5}
	edited := NewRecommender(m, NewLog(s), allowAll)
	for _, one := range sales {
		mistake := sale{customer: one.customer, day: one.day, item: 7}.row()
		edited.Log.Add(s, one.row(), Train)
		edited.Log.Add(s, mistake, Train)
		edited.Recommend(query)
		edited.Log.Remove(s, mistake)
	}
	got, shares := edited.Recommend(query)
	want, wantShares := NewRecommender(m, logOf(s, sales), allowAll).Recommend(query)
	if !slices.Equal(got, want) || math.Abs(shares[0]-wantShares[0]) > 1e-6 {
		t.Errorf("after edits: %v %v, want %v %v", got, shares, want, wantShares)
	}
}

func TestOneDistantDateDoesNotDominate(t *testing.T) {
	s := purchaseSchema(t, 2)
	l := logOf(s, []sale{{customer: 1, item: 2}, {customer: 2, item: 2}, {customer: 3, day: 9000, item: 1}})
	got, _ := NewRecommender(Fit(l), l, allowAll).Recommend(Query{Customer: math.NaN(), K: 1})
	if got[0] != 2 {
		t.Errorf("the most popular item is %d, want 2", got[0])
	}
}
