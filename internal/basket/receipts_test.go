package basket

import (
	"math"
	"slices"
	"testing"
)

// Each receipt has one of ten menus of four items, scanned seconds apart. Numbers are reused.
func TestReceiptsCountAsCustomersAndAreCompleted(t *testing.T) {
	s := purchaseSchema(t, 40)
	s.Columns[6].By = "order"
	if err := s.Validate(); err != nil {
		t.Fatal(err)
	}
	var sales []sale
	for i := range 400 {
		sales = append(sales, sale{customer: math.NaN(), order: float64(1 + i/4%3),
			day: float64(i/4) + float64(i%4)/1e4, item: float64(1 + i%40)})
	}
	l := logOf(s, sales)
	m := Fit(l)
	if want := slices.Repeat([]float32{9}, 40); !slices.Equal(m.customers[1:], want) {
		t.Errorf("the items have %v customers, want 9 each", m.customers)
	}
	r := NewRecommender(m, l, allowAll)
	if o := r.Validate(); len(o) != 10 || mean(o, SumServed) != 1 || mean(o, SumPopular) > .3 {
		t.Errorf("outcomes %+v, want ten receipts that only the model completes", o)
	}
	numbered, _ := r.Recommend(Query{Customer: 2, K: 5})
	if popular, _ := r.Recommend(Query{Customer: math.NaN(), K: 5}); !slices.Equal(numbered, popular) {
		t.Errorf("a stored receipt's number changes %v to %v", popular, numbered)
	}
}

func TestOwnerThatIsAlsoTheGroupFormsBaskets(t *testing.T) {
	s := purchaseSchema(t, 3)
	s.Columns[0].Group, s.Columns[5].Group = true, false
	l := logOf(s, []sale{{item: 1}, {day: 1e-4, item: 2}, {day: 5, item: 3},
		{day: 5, item: 1, void: 1}})
	var got [][]int32
	for _, b := range l.baskets {
		got = append(got, slices.Collect(b.items))
	}
	if want := [][]int32{{1, 2}, {3}}; !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("baskets %v, want %v", got, want)
	}
}
