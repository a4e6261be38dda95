package merge

import (
	"fmt"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestMergedItemsFitInAJob(t *testing.T) {
	draft := func(name string) Source {
		var items []string
		for i := range 40_000 {
			items = append(items, fmt.Sprint(name, i))
		}
		s := &schemas.Schema{Name: "s", Unit: "row", Label: "item", Grow: true, Baskets: true,
			Columns: []schemas.Column{
				{Name: "at", Kind: schemas.Time},
				{Name: "user", Owner: true},
				{Name: "item", Kind: schemas.ID, Categories: append(items, "both")},
				{Name: "history", Kind: schemas.Sequence, Length: 2, Max: 40_001, Of: "item",
					By: "user"},
			}}
		s.Complete()
		return Source{Name: name, Schema: s}
	}
	s, _, err := Drafts([]Source{draft("a"), draft("b")},
		Options{Name: "s", SameName: func(a, b string) bool { return a == b }})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.WithoutKeys().Validate(); err != nil {
		t.Fatal(err)
	}
	items := s.LabelColumn().Categories
	if len(items) != schemas.MaxNames {
		t.Errorf("%d items are listed", len(items))
	}
	for _, item := range []string{"both", "a32000", "b32000"} {
		if !slices.Contains(items, item) {
			t.Errorf("%s is not listed", item)
		}
	}
	schemas.SetList(s, s.LabelColumn(), append(items, "more"))
	if table, job := s.Validate(), s.WithoutKeys().Validate(); table != nil || job == nil {
		t.Errorf("with one more item, a table gives %v and a job %v", table, job)
	}
}
