package job

import (
	"slices"
	"strings"
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
)

func TestChangesShowTheDefaultOfAnUnsetKey(t *testing.T) {
	schema := &schemas.Schema{Name: "toy", Unit: "row", Label: "y", Columns: []schemas.Column{
		{Name: "x", Kind: schemas.Numeric, Max: 1}, {Name: "y", Kind: schemas.Boolean}}}
	for want, edit := range map[string]func(*Description){
		"local.batch: from 64 to the default (32)": func(d *Description) { d.Local.Batch = 64 },
		"local.learning_rate: from 0.5 to the default (0.1)": func(d *Description) {
			d.Local.LearningRate = .5
		},
		"local.epochs: from none to 1; local.steps: from 5 to none": func(d *Description) {
			d.Local = fedavg.LocalSettings{Steps: 5}
		},
		"strategy.name: from fedadam to the default": func(d *Description) {
			d.Strategy.Name = "fedadam"
		},
		"publish: from none to the default": func(d *Description) { d.Publish = "none" },
		"personalise: from true to false": func(d *Description) {
			d.Personalise = new(true)
		},
		"robust.f: from 2 to 0": func(d *Description) { d.Robust.F = 2 },
	} {
		base := Defaults()
		base.Name = "j"
		base.Model = "j"
		base.Local.Epochs = 1
		edited := base
		edit(&edited)
		from, err := edited.Spec(schema)
		if err != nil {
			t.Fatal(err)
		}
		to, err := base.Spec(schema)
		if err != nil {
			t.Fatal(err)
		}
		changes, err := SettingsChanges(from, to)
		var got []string
		for _, c := range changes {
			got = append(got, c.Key+": "+c.How)
		}
		if err != nil || !slices.Equal(got, strings.Split(want, "; ")) {
			t.Errorf("%q, want %q: %v", got, want, err)
		}
	}
}
