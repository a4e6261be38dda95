package shadow

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/kernel"
	"choir.example/internal/tiles"
	"choir.example/model"
)

// The two layers change by amounts that differ a millionfold. Each lags by less than half of its
// own change, and the biases do not lag at all.
func TestEachTileFollowsAtItsOwnScale(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	spec := model.MLP(7, 400, 300, 100)
	spec.Layers[0].Frozen = true // first by name, but last in the file
	network := must(spec.Compile())
	trained := network.Tensors()[2:]
	m := &model.Model{Network: network, Params: network.Initial(1)}
	var tensors []tiles.Tensor
	for _, t := range trained {
		tensors = append(tensors, tiles.Tensor{Shape: t.Shape, Values: m.Params[t.Offset:][:t.Len()]})
	}
	plan := tiles.NewPlan(tensors, 1, true)
	file := must(m.Encode())
	node := slices.Clone(file)
	var chain []byte
	changes := []float64{1e-5, 1, 10, 1e-3, 1, 1}
	for range 4 {
		for i, t := range tensors {
			for k := range t.Values {
				t.Values[k] += float32(changes[i] * rng.NormFloat64())
			}
		}
		difference, ok := Advance(file, must(m.Encode()), network, plan)
		if limit := Budget(plan.Rounded()) + 4*(plan.Len()-plan.Rounded()); !ok ||
			len(difference) > limit {
			t.Fatalf("the difference has %d bytes; expected at most %d", len(difference), limit)
		}
		chain = append(chain, difference...)
	}
	followed := must(model.DecodeAny(file)).Params
	for i, tensor := range trained {
		var squares float64
		for k, x := range tensors[i].Values {
			squares += math.Pow(float64(x-followed[tensor.Offset+k]), 2)
		}
		lag := math.Sqrt(squares/float64(tensor.Len())) / changes[i]
		if exact := tensor.Len() < 4096; lag > 0.55 || exact != (lag == 0) {
			t.Errorf("%s lags by %v of its change", tensor.Name, lag)
		}
	}
	if !bytes.Equal(must(Apply(slices.Clone(node), chain)), file) {
		t.Error("a node gets another shadow")
	}
	if _, err := Apply(node, chain[:len(chain)-1]); err == nil {
		t.Error("a truncated difference was accepted")
	}
}

// The budget allows such a model hundreds of bits per parameter.
func TestATinyModelFollows(t *testing.T) {
	network := must(model.MLP(2, 1).Compile())
	m := &model.Model{Network: network, Params: make([]float32, network.Size())}
	plan := tiles.NewPlan([]tiles.Tensor{{Shape: []int{1, 2}}, {Shape: []int{1}}}, 1, false)
	file := must(m.Encode())
	copy(m.Params, []float32{3, -2, 8})
	if _, ok := Advance(file, must(m.Encode()), network, plan); !ok {
		t.Fatal("there is no difference")
	}
	for i, x := range must(model.DecodeAny(file)).Params {
		if math.Abs(float64(x-m.Params[i])) > 0.1 {
			t.Errorf("parameter %d is %v; expected about %v", i, x, m.Params[i])
		}
	}
}

// The file has layer 10 before layer 2, and all of its matrices have the same length.
func TestOnlyTheUnevenMatrixIsCopied(t *testing.T) {
	network := must(model.MLP(128, slices.Repeat([]int{128}, 11)...).Compile())
	m := &model.Model{Network: network, Params: network.Initial(1)}
	file := must(m.Encode())
	rng := rand.New(rand.NewPCG(5, 6))
	for k := range m.Params {
		m.Params[k] = float32(rng.NormFloat64())
	}
	var tensors []tiles.Tensor
	for _, t := range network.Tensors() {
		values := m.Params[t.Offset:][:t.Len()]
		if t.Name == "layers.2.weight" {
			kernel.Scale(values[:128], 1e-6)
		}
		tensors = append(tensors, tiles.Tensor{Shape: t.Shape, Values: values})
	}
	plan := tiles.NewPlan(tensors, 1, true)
	before := slices.Clone(file)
	if _, ok := Advance(file, must(m.Encode()), network, plan); !ok {
		t.Fatal("there is no difference")
	}
	followed := must(model.DecodeAny(file)).Params
	for i, tensor := range network.Tensors() {
		copied := slices.Equal(tensors[i].Values, followed[tensor.Offset:][:tensor.Len()])
		if tensor.Len() == 128*128 && copied != (tensor.Name == "layers.2.weight") {
			t.Errorf("%s: copied is %v", tensor.Name, copied)
		}
	}
	if difference, _ := Advance(slices.Clone(before), before, network, plan); len(difference) > 2000 {
		t.Errorf("an unchanged model takes %d bytes", len(difference))
	}
}
