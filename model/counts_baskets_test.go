package model

import (
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestBasketModelExportsToONNX(t *testing.T) {
	tier.Programs.Require(t)
	rng, n := rand.New(rand.NewPCG(1, 0)), recommender(t, RecommendBaskets)
	params, sum := n.Initial(1), make([]int32, n.Pairs())
	for i := range sum {
		sum[i] = 3 + 600*rng.Int32N(2)
	}
	for i := range n.Outputs() { // the diagonal of the triangle of pairs
		sum[2*n.Outputs()+i*(i+3)/2] = 1000
	}
	SetCounts(n, params, sum)
	SetCounts(n, params, sum)
	if slices.Min(params) >= 0 {
		t.Fatal("the model has no negative weight")
	}
	checkCountsInONNX(t, rng, n, params)
}

func TestEventModelExportsToONNX(t *testing.T) {
	tier.Programs.Require(t)
	rng, n := rand.New(rand.NewPCG(1, 0)), recommender(t, RecommendEvents)
	params, sum := n.Initial(1), make([]int32, n.Pairs())
	for i := range sum {
		sum[i] = 3 + rng.Int32N(600)
	}
	SetCounts(n, params, sum)
	SetCounts(n, params, sum)
	if slices.Max(params[:n.Outputs()*n.Outputs()]) <= 0 {
		t.Fatal("the model has no pairs")
	}
	checkCountsInONNX(t, rng, n, params)
}

func checkCountsInONNX(t *testing.T, rng *rand.Rand, n *Network, params []float32) {
	t.Helper()
	c := onnxCase{spec: n.Spec()}
	x, feed := c.input(rng, n, 20)
	want := make([]float32, 20*n.Outputs())
	NewPredictor(n, params).Predict(x, want)
	graph, err := n.ONNX(params)
	ran := runONNX(t, []onnxRun{newRun(t, graph, err, map[string]onnxFeed{"input": feed})})[0]
	if got := ran.Outputs["output"].Data; ran.Error != "" || distance(got, want) > onnxFloatTolerance {
		t.Errorf("onnxruntime gives %v %s, want %v", got, ran.Error, want)
	}
}
