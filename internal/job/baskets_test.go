package job

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

func TestBasketsAreTheDefaultOnlyWhereTheyWork(t *testing.T) {
	for name, c := range map[string]struct {
		set     func(*Description, *Basis)
		baskets bool
	}{
		"no settings":  {func(*Description, *Basis) {}, true},
		"counts":       {func(d *Description, _ *Basis) { d.Recommend, d.Rounds = "counts", 1 }, true},
		"masked":       {func(d *Description, _ *Basis) { d.Privacy.Updates = "masked" }, true},
		"older schema": {func(_ *Description, b *Basis) { b.Schema.Baskets = false }, false},
		"by name": {func(d *Description, b *Basis) {
			d.Recommend, b.Schema.Baskets = model.RecommendBaskets, false
		}, true},
		"neural":     {func(d *Description, _ *Basis) { d.Recommend = "neural" }, false},
		"recency":    {func(d *Description, _ *Basis) { d.Recommend, d.Recency = "counts", 1 }, false},
		"private":    {func(d *Description, _ *Basis) { d.Privacy.Protect = "example" }, false},
		"validation": {func(d *Description, _ *Basis) { d.Validation = "rows.csv" }, false},
		"optimiser":  {func(d *Description, _ *Basis) { d.Local.Epochs = 2 }, false},
		"experiment": {func(_ *Description, b *Basis) { b.Sequences = true }, false},
	} {
		schema, err := schemas.ParseSchema([]byte(`{"name": "sales", "unit": "purchase", "label": "item",
			"baskets": true, "columns": [{"name": "at", "kind": "time"},
			{"name": "customer", "kind": "id", "min": 1, "max": 9, "owner": true},
			{"name": "history", "kind": "sequence", "length": 4, "max": 9, "of": "item", "by": "customer"},
			{"name": "item", "kind": "id", "min": 1, "max": 9}]}`))
		if err != nil {
			t.Fatal(err)
		}
		d, b := Defaults(), Basis{Schema: schema}
		c.set(&d, &b)
		d = d.Complete(b)
		if d.FamilyPart().UsesLog != c.baskets || d.Repeats != c.baskets ||
			d.Personalises() != c.baskets || c.baskets && d.Rounds != 2 {
			t.Errorf("%s: recommend %q, repeats %v, personalise %v, %d rounds; want baskets: %v", name,
				d.Recommend, d.Repeats, d.Personalises(), d.Rounds, c.baskets)
		}
	}
}
