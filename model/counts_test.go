package model

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/kernel"
	"choir.example/internal/testutil/tier"
)

// recommender returns a network for six items and a history length of two.
func recommender(t *testing.T, how string) *Network {
	t.Helper()
	spec, err := Head{Recommend: how}.Spec(Architecture{Name: "next-item"}, []int{2}, 7, 7)
	if err != nil {
		t.Fatal(err)
	}
	return compile(t, spec)
}

// fitted returns parameters trained from scratch.
func fitted(t *testing.T, n *Network, x, y []float32, cfg TrainConfig) []float32 {
	t.Helper()
	params := n.Initial(1)
	trainer, err := NewTrainer(n, 8)
	if err == nil {
		_, err = trainer.Train(t.Context(), params, x, y, cfg)
	}
	if err != nil {
		t.Fatal(err)
	}
	return params
}

// One customer buys items 1, 2 and 3. Item 3 followed item 2 (a count of 2·12), and item 1 preceded
// it (a count of 12), so their shares are 24/836 and 12/836. The popularity is 2/10 for each
// purchased item and 1/10 for each of the other four ids.
func TestCountsByHand(t *testing.T) {
	n := recommender(t, RecommendCounts)
	params := fitted(t, n, []float32{0, 0, 0, 1, 1, 2}, []float32{1, 2, 3}, TrainConfig{})
	out := make([]float32, 14)
	NewPredictor(n, params).Predict([]float32{0, 2, 0, 0}, out)
	rest := 1 - .99*36/836
	for at, want := range map[int]float64{3: .99*24/836 + .2*rest, 1: .99*12/836 + .2*rest,
		4: .1 * rest, 7 + 1: .2, 7 + 4: .1} {
		if got := math.Exp(float64(out[at])); math.Abs(got-want) > 1e-6 {
			t.Errorf("output %d is a probability of %v, want %v", at, got, want)
		}
	}
	if _, err := n.CountPairs([]float32{0, 7}, []float32{1}); err == nil {
		t.Error("item 7 of 6 was counted")
	}
}

// Adding a counts layer does not change what the preceding layers learn.
func TestCountsLeaveTheNetworkAlone(t *testing.T) {
	x, y, cfg := []float32{0, 1, 1, 2}, []float32{2, 3}, TrainConfig{Epochs: 3, Rate: .1}
	alone := fitted(t, recommender(t, RecommendNeural), x, y, cfg)
	counted := fitted(t, recommender(t, RecommendCounts), x, y, cfg)
	if !slices.Equal(fitted(t, recommender(t, RecommendBoth), x, y, cfg), append(alone, counted...)) {
		t.Error("both is not the network and the counts")
	}
}

// With negative sampling, a model learns approximately the same probabilities as with the full
// softmax, both with plain SGD and with momentum.
func TestNegativesKeepProbabilities(t *testing.T) {
	n := compile(t, Spec{[]int{1}, []LayerSpec{{Kind: "dense", Units: 200}}, "softmax"})
	rng := rand.New(rand.NewPCG(1, 0))
	x, y := make([]float32, 8000), make([]float32, 8000)
	for i := range y {
		x[i] = 1
		if i%4 > 0 { // class 0 has a quarter of the examples
			y[i] = float32(1 + rng.IntN(199))
		}
	}
	for _, kind := range []string{"sgd", "momentum"} {
		params := fitted(t, n, x, y, TrainConfig{Epochs: 4, Rate: .02, Negatives: 30,
			Optimiser: Optimiser{Kind: kind}, Schedule: Schedule{Kind: "cosine"}})
		out := make([]float32, 200)
		NewPredictor(n, params).Predict(x, out)
		kernel.Softmax(out, out)
		if math.Abs(float64(out[0])-.25) > .04 {
			t.Errorf("%s: class 0 has a probability of %v, want .25", kind, out[0])
		}
	}
}

// For labels between 0 and 1, a model with a prediction interval learns the mean and both
// quantiles.
func TestWindowLearnsQuantiles(t *testing.T) {
	n := compile(t, Spec{[]int{1}, []LayerSpec{{Kind: "dense", Units: 3}}, WindowLoss(.1, .8)})
	x, y, out := make([]float32, 1000), make([]float32, 1000), make([]float32, 3)
	for i := range y {
		y[i] = float32(i) / 1000
	}
	params := fitted(t, n, x, y,
		TrainConfig{Epochs: 20, Rate: .05, Schedule: Schedule{Kind: "cosine"}})
	NewPredictor(n, params).Predict(x, out)
	if distance([]float64{.5, .1, .8}, out) > .02 {
		t.Errorf("mean and quantiles are %v", out)
	}
}

func TestBadHeads(t *testing.T) {
	for want, h := range map[string]Head{
		"a lower and an upper quantile": {Quantiles: []float64{.9, .1}},
		"such as [0.1, 0.9]":            {Quantiles: []float64{.5}},
		"neural, counts or":             {Recommend: "count"},
		"requires recommend":            {Recency: 1},
		"recency is -1":                 {Recommend: RecommendBoth, Recency: -1},
		"use recommend: neural":         {Recommend: RecommendCounts},
	} {
		_, err := h.Spec(Architecture{Name: "next-item"}, []int{2}, 9000, 9000)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", h, err, want)
		}
	}
}

// An exported regression model outputs its prediction and prediction interval in the label's unit.
func TestONNXOfWindow(t *testing.T) {
	tier.Programs.Require(t)
	schema := &schemas.Schema{Name: "trips", Unit: "trip", Label: "minutes", Columns: []schemas.Column{
		{Name: "miles", Kind: schemas.Numeric, Max: 10}, {Name: "minutes", Kind: schemas.Numeric,
			Max: 64}}}
	stats, err := schemas.NewStatistics(schema,
		schemas.Collect(schema, []schemas.Row{{1, 16}, {2, 32}}))
	if err != nil {
		t.Fatal(err)
	}
	n := compile(t, Spec{[]int{1}, []LayerSpec{{Kind: "dense", Units: 3}}, WindowLoss(.1, .9)})
	file, err := (&Model{Name: "trips", Variant: "float32", Network: n, Schema: schema,
		Statistics: stats, Params: []float32{0, 0, 0, 0, 2, -1}}).ONNX() // the two quantiles are crossed
	feeds := map[string]onnxFeed{"miles": floatFeed([]float32{1}, 1, 1)}
	ran := runONNX(t, []onnxRun{newRun(t, file, err, feeds)})[0]
	got := append(ran.Outputs["value"].Data, ran.Outputs["window"].Data...)
	if len(got) != 3 || distance(got, []float32{24, 16, 40}) > 1e-5 {
		t.Errorf("%s %v, want 24 between 16 and 40", ran.Error, got)
	}
}

func TestCountsCannotBePrivate(t *testing.T) {
	for _, how := range []string{RecommendCounts, RecommendBoth} {
		n := recommender(t, how)
		_, err := newTrainer(t, n, 1).Train(t.Context(), n.Initial(1), nil, nil,
			TrainConfig{Private: &Private{}})
		if err == nil || !strings.Contains(err.Error(), "recommend: "+how+" does not offer") {
			t.Errorf("%s: %v", how, err)
		}
	}
}
