package rowsfile

import (
	"reflect"
	"testing"

	"choir.example/model/data"
)

func TestWidenOnlyAdds(t *testing.T) {
	schema := func(name string, columns ...data.Column) *data.Schema {
		s := &data.Schema{Name: name, Unit: "row", Label: "item", Columns: append(columns,
			data.Column{Name: "user", Kind: data.ID, Hashed: true, Owner: true},
			data.Column{Name: "at", Kind: data.Time})}
		s.Complete()
		if s.Validate() != nil {
			t.Fatal(s.Validate())
		}
		return s
	}
	shop := func(name string, low, high float64, size data.Kind, items ...string) *data.Schema {
		return schema(name, data.Column{Name: "price", Kind: data.Numeric, Min: low, Max: high},
			data.Column{Name: "size", Kind: size, Min: 1, Max: high},
			data.Column{Name: "item", Kind: data.ID, Categories: items},
			data.Column{Name: "history", Kind: data.Sequence, Length: 2, Max: float64(len(items)),
				Of: "item", By: "user"})
	}
	held := shop("monday", 0, 10, data.Numeric, "tea", "jam")
	got := Widen(held, shop("tuesday", 5, 20, data.ID, "bread", "jam"))
	want := shop("monday", 0, 20, data.Numeric, "tea", "jam", "bread")
	want.Columns[1].Max = 10
	if !reflect.DeepEqual(got, want) || !got.Covers(held) {
		t.Errorf("got %s\nwant %s", got.Encode(), want.Encode())
	}

	draft := shop("tuesday", 0, 10, data.Numeric, "tea", "jam")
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
