package job

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
)

func TestMaskedDevicesRefuseRepeatedSums(t *testing.T) {
	const sales = `{"name": "sales", "unit": "purchase", "label": "item", "baskets": true,
		"columns": [{"name": "at", "kind": "time"},
		{"name": "customer", "kind": "id", "min": 1, "max": 9, "owner": true},
		{"name": "history", "kind": "sequence", "length": 4, "max": 9, "of": "item", "by": "customer"},
		{"name": "item", "kind": "id", "min": 1, "max": 9}]}`
	const visits = `{"name": "visits", "unit": "visit", "label": "y",
		"columns": [{"name": "x", "kind": "numeric", "max": 1}, {"name": "y", "kind": "boolean"}]}`
	for i, c := range []struct {
		schema string
		set    func(*Description)
		want   string
	}{
		{visits, func(*Description) {}, ""},
		{sales, func(*Description) {}, ""},
		{sales, func(d *Description) { d.Recommend = "neural" }, ""},
		{sales, func(d *Description) { d.Recommend = "counts" }, "recommend: neural"},
		{sales, func(d *Description) { d.Recommend = "both" }, "recommend: neural"},
		{sales, func(d *Description) { d.Recommend = "baskets" }, "recommend: neural"},
		{visits, func(d *Description) { d.Architecture.Name = "trees" }, "train a network"},
		{visits, func(d *Description) { d.Strategy.Name = "fedsgd" }, "full-batch"},
		{visits, func(d *Description) { d.Local.Optimiser.Kind = "gd" }, "full-batch"},
		{visits, func(d *Description) { d.StopEarly.Patience = 2 }, "not evaluated"},
		{visits, func(d *Description) { d.Release = ReleaseBest }, "not evaluated"},
	} {
		schema, err := schemas.ParseSchema([]byte(c.schema))
		if err != nil {
			t.Fatal(err)
		}
		d := Defaults()
		d.Name, d.Model, d.Rounds, d.Population, d.Privacy.Updates = "j", "m", 3, "devices", "masked"
		c.set(&d)
		spec, err := d.Complete(Basis{Schema: schema}).Spec(schema)
		if err == nil {
			_, err = jobspec.Parse(spec, nil)
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("case %d: %v, want %q", i, err, c.want)
		}
	}
}
