package schemas

import (
	"slices"
	"strings"
	"testing"
)

// purchaseLogs returns a purchase log with and without baskets, quantity and cancelled.
func purchaseLogs(t *testing.T) (baskets, plain *Schema) {
	t.Helper()
	s := &Schema{Name: "s", Unit: "row", Label: "item", Baskets: true, Columns: []Column{
		{Name: "units", Quantity: true},
		{Name: "status", OneOf: []string{"voided"}, Cancelled: true},
		{Name: "price", Kind: Numeric, Max: 10},
		{Name: "customer", Owner: true},
		{Name: "at", Kind: Time},
		{Name: "item", Kind: ID, Categories: []string{"jam", "tea"}},
		{Name: "history", Kind: Sequence, Length: 1, Max: 2, Of: "item", By: "customer"},
	}}
	s.Complete()
	baskets, err := ParseSchema(s.Encode())
	if err != nil {
		t.Fatal(err)
	}
	s.Baskets, s.Columns = false, s.Columns[2:]
	return baskets, s
}

func TestQuantityAndCancelledAreNotInputs(t *testing.T) {
	baskets, plain := purchaseLogs(t)
	a, b := Row{-3, 0, 2, 7, 100, 1, 0}, Row{5, 1, 8, 7, 200, 2, 1}
	for _, inputs := range []string{InputsStandard, InputsPiecewise, InputsBins} {
		read := func(s *Schema, rows ...Row) ([]int64, []float32) {
			s, err := s.WithInputs(inputs)
			if err != nil {
				t.Fatal(err)
			}
			sums := Collect(s, rows)
			stats, err := NewStatistics(s, sums)
			if err != nil {
				t.Fatal(err)
			}
			for i, c := range s.Columns {
				if n := stats.Seen(i).Values; c.qualifiesPurchase() && n != 0 {
					t.Errorf("%s: column %s has statistics of %d values", inputs, c.Name, n)
				}
			}
			x, _ := stats.Matrix(rows)
			return sums, x
		}
		sums, x := read(baskets, a, b)
		wantSums, want := read(plain, a[2:], b[2:])
		if !slices.Equal(sums, wantSums) || !slices.Equal(x, want) {
			t.Errorf("%s: %d sums and features %v, want %d and %v", inputs, len(sums), x,
				len(wantSums), want)
		}
	}
}

func TestBasketsExtendAPurchaseLog(t *testing.T) {
	baskets, plain := purchaseLogs(t)
	if !baskets.Covers(plain) || !SameInputs(baskets, plain) || Renumbering(baskets, plain) == nil {
		t.Error("a model of the plain schema does not fit the schema with baskets")
	}
	if joined, _ := plain.Join(baskets); joined.Digest() != baskets.Digest() {
		t.Errorf("the older schema file changes the table to %s", joined.Encode())
	}
	other, _ := purchaseLogs(t)
	other.Columns[1].OneOf = []string{"已取消"}
	if !other.Covers(baskets) || !NewTerms(other, baskets).Related() {
		t.Error("shops with different words for a cancellation are incompatible")
	}
}

func TestInvalidBaskets(t *testing.T) {
	for want, edit := range map[string]func(*Schema){
		"require baskets":      func(s *Schema) { s.Baskets = false },
		"baskets requires":     func(s *Schema) { s.Columns = s.Columns[:6] },
		"cannot be required":   func(s *Schema) { s.Columns[0].Required = true },
		"only one column":      func(s *Schema) { s.Columns[2].Quantity = true },
		"cannot set cancelled": func(s *Schema) { s.Columns[2].Cancelled = true },
	} {
		s, _ := purchaseLogs(t)
		edit(s)
		if err := s.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
