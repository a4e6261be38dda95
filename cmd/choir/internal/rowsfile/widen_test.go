package rowsfile

import (
	"reflect"
	"testing"

	"choir.example/internal/data/schemas"
)

func TestWidenOnlyAdds(t *testing.T) {
	schema := func(name string, columns ...schemas.Column) *schemas.Schema {
		s := &schemas.Schema{Name: name, Unit: "row", Label: "item", Columns: append(columns,
			schemas.Column{Name: "user", Kind: schemas.ID, Hashed: true, Owner: true},
			schemas.Column{Name: "at", Kind: schemas.Time})}
		s.Complete()
		if s.Validate() != nil {
			t.Fatal(s.Validate())
		}
		return s
	}
	shop := func(name string, low, high float64, size schemas.Kind, items ...string) *schemas.Schema {
		return schema(name, schemas.Column{Name: "price", Kind: schemas.Numeric, Min: low, Max: high},
			schemas.Column{Name: "size", Kind: size, Min: 1, Max: high},
			schemas.Column{Name: "item", Kind: schemas.ID, Categories: items},
			schemas.Column{Name: "history", Kind: schemas.Sequence, Length: 2, Max: float64(len(items)),
				Of: "item", By: "user"})
	}
	held := shop("monday", 0, 10, schemas.Numeric, "tea", "jam")
	got := Widen(held, shop("tuesday", 5, 20, schemas.ID, "bread", "jam"))
	want := shop("monday", 0, 20, schemas.Numeric, "tea", "jam", "bread")
	want.Columns[1].Max = 10
	if !reflect.DeepEqual(got, want) || !got.Covers(held) {
		t.Errorf("got %s\nwant %s", got.Encode(), want.Encode())
	}

	draft := shop("tuesday", 0, 10, schemas.Numeric, "tea", "jam")
	held.Columns[0].Aliases, draft.Columns[0].Aliases = []string{"cost"}, []string{"amount", "cost"}
	got, err := WithAliases(held, draft)
	if err != nil || !reflect.DeepEqual(got.Columns[0].Aliases, []string{"cost", "amount"}) {
		t.Errorf("the aliases are %q: %v", got.Columns[0].Aliases, err)
	}
	draft.Columns[0].Aliases, draft.Columns[1].Aliases = nil, []string{"cost"}
	if _, err := WithAliases(held, draft); err == nil {
		t.Error("two columns have one alias")
	}
}
