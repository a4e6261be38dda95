package model

import (
	"math"
	"testing"

	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// TestHistogramAUCOnRealData checks that the AUC computed from histograms is within 0.0005 of the
// exact AUC on the built-in data.
func TestHistogramAUCOnRealData(t *testing.T) {
	tier.Long.Require(t)
	m, held := shoppersModel(t)
	x, y := m.Statistics.Matrix(held)
	logits := make([]float32, len(y))
	m.Predictor().Predict(x, logits)
	exact, e := ExactAUC(logits, y), m.Evaluate(held)
	if math.Abs(e.AUC()-exact) > .0005 || exact < .9 {
		t.Errorf("AUC from the histogram %v, exact %v", e.AUC(), exact)
	}
	if want := pairs(logits, y); math.Abs(exact-want) > 1e-12 {
		t.Errorf("exact AUC %v, by pairs %v", exact, want)
	}
}

// shoppersModel returns a model that was trained briefly on the built-in data, and the validation
// rows.
func shoppersModel(t *testing.T) (*Model, []schemas.Row) {
	t.Helper()
	schema, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	parts := datasets.Split(schema, rows, 1)
	st, err := schemas.NewStatistics(schema, schemas.Collect(schema, parts.Train))
	if err != nil {
		t.Fatal(err)
	}
	network := compile(t, MLP(schema.Features(), 32))
	x, y := st.Matrix(parts.Train)
	params := train(t, newTrainer(t, network, 32), network.Initial(1), x, y,
		TrainConfig{Epochs: 5, Rate: .1})
	return &Model{Name: "purchase", Variant: "float32", Network: network, Schema: schema,
		Statistics: st, Params: params}, parts.Held
}

// pairs computes the AUC by comparing each positive with each negative.
func pairs(z, y []float32) float64 {
	won, n := 0.0, 0.0
	for i := range z {
		for j := range z {
			if y[i] != 1 || y[j] != 0 {
				continue
			}
			n++
			switch a, b := z[i], z[j]; {
			case a != a || b != b: // a pair with a NaN counts as misranked
			case a > b:
				won++
			case a == b:
				won += .5
			}
		}
	}
	return won / n
}
