package internal_test

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/workflow/central"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// thresholdRows returns rows whose label is true if x is above one half.
func thresholdRows(t *testing.T, inputs string) *central.Dataset {
	t.Helper()
	rows := &central.Rows{Schema: &schemas.Schema{Name: "rows", Unit: "row", Label: "y",
		Columns: []schemas.Column{{Name: "x", Kind: schemas.Numeric, Max: 1},
			{Name: "y", Kind: schemas.Boolean}}}}
	rng := rand.New(rand.NewPCG(1, 2))
	for range 400 {
		x := rng.Float64()
		rows.Train = append(rows.Train, schemas.Row{x, math.Round(x)})
	}
	d, err := central.Load(central.Source{Name: "rows.csv", Rows: rows, Inputs: inputs, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func logistic(t *testing.T) central.Config {
	return central.Config{Data: thresholdRows(t, ""),
		Architecture: central.Architecture{Name: "logistic"}, Seed: 1,
		Training: central.Training{Epochs: 3, Batch: 32, Rate: .5,
			Optimiser: model.Optimiser{Kind: "sgd"}}}
}

func wantAccurate(t *testing.T, sets ...central.Metrics) {
	t.Helper()
	for _, m := range sets {
		if len(m) == 0 || m[0].Name != "accuracy" || m[0].Value < .9 {
			t.Errorf("metrics %v, want an accuracy of 0.9 or more", m)
		}
	}
}

func TestANetworkLearnsAndReportsItsSteps(t *testing.T) {
	c := logistic(t)
	perEpoch, steps := (c.Data.Train.Len()+31)/32, 0
	c.OnStep = func(s central.Step) {
		if s.PerEpoch != perEpoch || s.Epoch*perEpoch+s.Index != steps {
			t.Errorf("step %d is reported as %+v", steps, s)
		}
		steps++
		if s.Epoch == 2 && s.Index == 0 {
			m, _ := s.Validate()
			wantAccurate(t, m)
		}
	}
	r, err := central.Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if r.Steps != 3*perEpoch || steps != r.Steps || r.AtChance {
		t.Errorf("%d steps reported for %+v", steps, r)
	}
	wantAccurate(t, r.Validation, r.Test)
}

func TestTreesLearn(t *testing.T) {
	maxTrees := 0
	r, err := central.Run(t.Context(), central.Config{Data: thresholdRows(t, schemas.InputsBins),
		Architecture: central.Architecture{Name: model.TreesName},
		Boosting:     central.Boosting{Trees: 5, Depth: 2},
		OnTree:       func(_, all int) { maxTrees = all }})
	if err != nil {
		t.Fatal(err)
	}
	if r.Steps != 5 || maxTrees != 5 {
		t.Errorf("%d trees of %d, want 5", r.Steps, maxTrees)
	}
	wantAccurate(t, r.Validation, r.Test)
}

func TestRunRefuses(t *testing.T) {
	wider := func() (model.Spec, error) { return model.Named("logistic", []int{7}, 1) }
	for want, change := range map[string]func(*central.Config){
		"but training has only": func(c *central.Config) { c.Training.Schedule.Warmup = 1000 },
		"needs ids as input, but rows.csv " +
			"contains none": func(c *central.Config) { c.Architecture.Name = "lstm" },
		"m.yaml expects input of shape [7]": func(c *central.Config) {
			c.Architecture = central.Architecture{Name: "m.yaml", ReadSpec: wider}
		},
	} {
		c := logistic(t)
		change(&c)
		if _, err := central.Run(t.Context(), c); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
