package job

import (
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

func TestWhichJobsPersonalise(t *testing.T) {
	table, trees := schemaOf(number, yes), model.Architecture{Name: model.TreesName}
	private := fedavg.Privacy{Protect: fedavg.ProtectExample, Epsilon: 3}
	for name, c := range map[string]struct {
		schema *schemas.Schema
		keys   func(*Description)
		want   string // on, off, or part of an error
	}{
		"no keys": {table, func(*Description) {}, "on"},
		"a number": {schemaOf(yes, number),
			func(d *Description) { d.Quantiles = []float64{.1, .9} }, "on"},
		"classes":  {schemaOf(text, channel), func(*Description) {}, "on"},
		"trees":    {table, func(d *Description) { d.Architecture = trees }, "on"},
		"masked":   {table, func(d *Description) { d.Privacy.Updates = mechanism.Masked }, "on"},
		"switched": {table, func(d *Description) { d.Personalise = new(false) }, "off"},
		"deeper": {table,
			func(d *Description) { d.Architecture, d.Architecture.Depth = trees, 8 }, "off"},
		"own steps": {table, func(d *Description) { d.Local.Epochs = 2 }, "off"},
		"asked for": {table,
			func(d *Description) { d.Local.Epochs, d.Personalise = 2, new(true) }, "on"},
		"private": {table, func(d *Description) { d.Privacy = private }, "off"},
		"private, asked for": {table,
			func(d *Description) { d.Privacy, d.Personalise = private, new(true) }, "node.yaml"},
		"recommender": {schemaOf(user, item), func(*Description) {}, "off"},
		"recommender, asked for": {schemaOf(user, item),
			func(d *Description) { d.Personalise = new(true) }, "only for networks and trees"},
	} {
		d := Defaults()
		d.Name, d.Model = "j", "m"
		c.keys(&d)
		spec, err := d.Complete(Basis{Schema: c.schema}).Spec(c.schema)
		got := map[bool]string{true: "on", false: "off"}[spec.GetPersonalise()]
		if err != nil && len(c.want) > len("off") && strings.Contains(err.Error(), c.want) {
			continue
		}
		if err != nil || got != c.want {
			t.Errorf("%s: %s, %v; want %s", name, got, err, c.want)
		}
	}
}
