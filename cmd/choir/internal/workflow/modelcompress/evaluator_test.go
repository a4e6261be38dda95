package modelcompress

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Few customers buy, so no predicted probability reaches 0.5. Shrinking the logits preserves the
// rows' order, and therefore the AUC.
func TestGatesSeeProbabilities(t *testing.T) {
	s, err := schemas.ParseSchema([]byte(`{"name":"s","unit":"row","label":"y","columns":[
		{"name":"x","kind":"numeric","min":0,"max":1},{"name":"y","kind":"boolean"}]}`))
	if err != nil {
		t.Fatal(err)
	}
	b, rng := evaluator{labelled: true}, rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		x := rng.Float64()
		y := math.Floor(rng.Float64() + model.Probability(float32(4*x-5)))
		b.rows = append(b.rows, schemas.Row{x, y})
	}
	m := &model.Model{Schema: s}
	if m.Statistics, err = schemas.NewStatistics(s, schemas.Collect(s, b.rows)); err != nil {
		t.Fatal(err)
	}
	if m.Network, err = model.MLP(1).Compile(); err != nil {
		t.Fatal(err)
	}
	evaluate := func(slope float64) *evaluation {
		var outputs []float32
		for _, row := range b.rows {
			outputs = append(outputs, float32(slope*row[0]-5))
		}
		a, err := b.evaluate(m, &recordedPredictor{outputs})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	full := evaluate(4)
	for _, c := range []struct {
		slope, low, high float64
		want             string
	}{{4.01, .999, .99999, ""}, {3.6, .5, .9, "agreement 0."}, {0, 0, 0, "AUC 0.500 against"}} {
		a := evaluate(c.slope)
		agreement, why := a.agreement(s, full), a.gateFailure(model.VariantPrunedInt8, full, 5000)
		if agreement < c.low || agreement > c.high || !strings.HasPrefix(why, c.want) ||
			c.want == "" && why != "" {
			t.Errorf("slope %v: agreement %v, %q", c.slope, agreement, why)
		}
	}
}
