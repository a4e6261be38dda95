package internal_test

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/inputchange"
	"choir.example/internal/eval/scorecard"
	"choir.example/model/task"
)

// orders returns a model that relies on a tag, a fee and a rare flag, and rows that fit it.
func orders(t *testing.T, kind string,
	rng *rand.Rand) (check func(edit func(schemas.Row)) inputchange.Result) {
	s, err := schemas.ParseSchema([]byte(`{"name":"t","unit":"row","label":"y","columns":[
		{"name":"tag","kind":"boolean"},{"name":"fee","kind":"numeric","max":1},
		{"name":"flag","kind":"boolean"},{"name":"address","kind":"numeric","max":1},
		{"name":"y",` + kind + `}]}`))
	if err != nil {
		t.Fatal(err)
	}
	numeric := s.LabelColumn().Kind == schemas.Numeric
	truth := func(r schemas.Row) float64 { return 3*r[0] + 4*r[1] + 5*r[2] - 4 }
	var after []schemas.Row
	for range 2000 {
		r := schemas.Row{chance(rng, .3), rng.Float64(), chance(rng, .05), rng.Float64(), 0}
		r[4] = chance(rng, 1/(1+math.Exp(-truth(r))))
		if numeric {
			r[4] = truth(r) + rng.NormFloat64()/4
		}
		after = append(after, r)
	}
	scorer := scorecard.Scorer{Outputs: 1}
	if scorer.Stats, err = schemas.NewStatistics(s, schemas.Collect(s, after)); err != nil {
		t.Fatal(err)
	}
	scorer.Task, _ = task.For(s, scorer.Stats)
	predict := func(b scorecard.Batch, _, outputs []float32) {
		for i, r := range b.Rows {
			outputs[i] = float32(truth(r))
			if numeric {
				outputs[i] = scorer.OutputsFor(truth(r))[0]
			}
		}
	}
	return func(edit func(schemas.Row)) inputchange.Result {
		var before []schemas.Row
		for _, r := range after {
			before = append(before, slices.Clone(r))
			edit(before[len(before)-1])
		}
		return inputchange.Check(scorer, predict, before, after)
	}
}

func chance(rng *rand.Rand, p float64) float64 { return math.Floor(rng.Float64() + p) }

var labelKinds = []string{`"kind":"boolean"`, `"kind":"numeric","min":-9,"max":19`}

func TestLateInputs(t *testing.T) {
	for _, kind := range labelKinds {
		rng := rand.New(rand.NewPCG(1, 1))
		check := orders(t, kind, rng)
		for name, c := range map[string]struct {
			edit    func(before schemas.Row)
			changed int
			late    []string
		}{
			"a tag is added":          {func(r schemas.Row) { r[0] = 0 }, 1, []string{"tag"}},
			"every fee is set later":  {func(r schemas.Row) { r[1] = 0 }, 1, []string{"fee"}},
			"both":                    {func(r schemas.Row) { r[0], r[1] = 0, 0 }, 2, []string{"fee", "tag"}},
			"requests use float32":    {func(r schemas.Row) { r[1] = float64(float32(r[1])) }, 0, nil},
			"an unused input follows": {func(r schemas.Row) { r[3] *= min(max(r[4], 0), 1) }, 1, nil},
			"30 % of fees are wrong":  {func(r schemas.Row) { r[1] = math.Abs(r[1] - chance(rng, .3)) }, 1, nil},
		} {
			if r := check(c.edit); len(r.Changes) != c.changed || !slices.Equal(r.Late(), c.late) {
				t.Errorf("%s, %s: %+v is late in %v", kind, name, r.Late(), r.Changes)
			}
		}
	}
}

// The corrections improve the metric, and those of the rare flag depend on the label.
func TestRandomCorrectionsAreNotLate(t *testing.T) {
	for seed := range uint64(20) {
		for _, kind := range labelKinds {
			rng := rand.New(rand.NewPCG(seed, 2))
			r := orders(t, kind, rng)(func(r schemas.Row) {
				for i, x := range []float64{chance(rng, .3), rng.Float64(), chance(rng, .05), rng.Float64()} {
					if rng.Float64() < .05 {
						r[i] = x
					}
				}
			})
			if len(r.Changes) != 4 || r.Late() != nil {
				t.Errorf("seed %d, %s: %v is late in %v", seed, kind, r.Late(), r.Changes)
			}
		}
	}
}
