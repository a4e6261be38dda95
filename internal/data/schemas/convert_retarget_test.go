package schemas

import (
	"fmt"
	"testing"
)

func TestRetargetAgreesWithNewTerms(t *testing.T) {
	withItems := func(items []string) *Schema {
		s := &Schema{Name: "s", Unit: "row", Label: "item", Columns: []Column{
			{Name: "item", Kind: ID, Categories: items},
			{Name: "past", Kind: Sequence, Length: 1, Max: float64(len(items)), Of: "item"}}}
		s.Complete()
		return s
	}
	converted := func(terms *Terms) string {
		return fmt.Sprint(terms.Convert(Row{1, 2}), terms.Convert(Row{2, 3}),
			terms.Convert(Row{3, 1}))
	}
	from := withItems([]string{"a", "b", "c"})
	var terms *Terms
	for _, items := range [][]string{{"x", "a"}, {"x", "a", "y"}, {"x", "a", "y", "c"},
		{"x", "a", "y", "c", "b"}, {"c", "a"}} {
		to := withItems(items)
		earlier := terms
		terms = Retarget(earlier, from, to)
		if got, want := converted(terms), converted(NewTerms(from, to)); got != want {
			t.Errorf("%q: %s, want %s", items, got, want)
		}
		if earlier != nil && converted(earlier) != converted(NewTerms(from, earlier.to)) {
			t.Errorf("%q changed the earlier conversion", items)
		}
	}

	var many []string
	for i := range 1000 {
		many = append(many, fmt.Sprint("p", i))
	}
	terms = NewTerms(from, withItems(many[:999]))
	next := Retarget(terms, from, withItems(many))
	if &next.words[0][0] != &terms.words[0][0] {
		t.Error("a new item made the conversion start again")
	}
}
