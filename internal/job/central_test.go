package job

import (
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
)

func TestCentralNoiseRefusals(t *testing.T) {
	// History features of any entity are allowed.
	schema, err := schemas.ParseSchema([]byte(`{"name":"v","unit":"row","label":"y","labelDelay":"1d",
		"history":{"by":["shop"]},"columns":[{"name":"at","kind":"time","required":true},
		{"name":"shop","kind":"key","entity":true},
		{"name":"x","kind":"numeric","max":10},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	schema = schema.WithoutKeys()
	for want, change := range map[string]func(*Description){
		"":                          func(*Description) {},
		"needs population: devices": func(d *Description) { d.Population = "" },
		"use protect: node":         func(d *Description) { d.Privacy.Protect = "example" },
		"privacy.updates cannot":    func(d *Description) { d.Privacy.Updates = "masked" },
		"privacy.user cannot":       func(d *Description) { d.Privacy.User = "shop" },
		"only to protect: example":  func(d *Description) { d.Privacy.SampleRate = .1 },
		"raise epsilon":             func(d *Description) { d.Privacy.NoiseMultiplier = .5 },
		"contributions is -1":       func(d *Description) { d.Privacy.Contributions = -1 },
		"window cannot":             func(d *Description) { d.Window = "7d" },
		"every cannot":              func(d *Description) { d.Every = time.Hour },
		"minimum_examples cannot":   func(d *Description) { d.MinimumExamples = 5 },
		"robust cannot":             func(d *Description) { d.Robust.Rule = "median" },
		"compression cannot":        func(d *Description) { d.Compression.Codec = "adaptive" },
		"expected fedavg":           func(d *Description) { d.Strategy.Name = "fednova" },
		"stop_early":                func(d *Description) { d.StopEarly.Patience = 2 },
		"trees":                     func(d *Description) { d.Architecture.Name = "trees" },
	} {
		d := Defaults()
		d.Name, d.Model, d.Population = "job", "model", "devices"
		d.Privacy = fedavg.Privacy{Protect: "node", Epsilon: 8}
		change(&d)
		spec, err := d.Complete(Basis{Schema: schema, Codec: true}).Spec(schema)
		if err == nil {
			_, err = jobspec.Parse(spec, nil)
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
