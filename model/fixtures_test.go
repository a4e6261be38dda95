package model

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

var nan32, inf32 = float32(math.NaN()), float32(math.Inf(1))

func compile(t testing.TB, s Spec) *Network {
	t.Helper()
	n, err := s.Compile()
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// random returns n normally distributed values with the given standard deviation.
func random(rng *rand.Rand, n int, deviation float64) []float32 {
	x := make([]float32, n)
	for i := range x {
		x[i] = float32(rng.NormFloat64() * deviation)
	}
	return x
}

// reals, bits and indices return random inputs and targets.
func reals(n int) []float32 { return random(rand.New(rand.NewPCG(1, uint64(n))), n, 1) }

func indices(n, below int) []float32 {
	rng, x := rand.New(rand.NewPCG(2, uint64(n))), make([]float32, n)
	for i := range x {
		x[i] = float32(rng.IntN(below))
	}
	return x
}

func newTrainer(t testing.TB, network *Network, batch int) *Trainer {
	t.Helper()
	trainer, err := NewTrainer(network, batch)
	if err != nil {
		t.Fatal(err)
	}
	return trainer
}

// train calls Train on a copy of the parameters, and fails the test on error.
func train(t *testing.T, trainer *Trainer, params, x, y []float32, cfg TrainConfig) []float32 {
	t.Helper()
	params = slices.Clone(params)
	if _, err := trainer.Train(t.Context(), params, x, y, cfg); err != nil {
		t.Fatal(err)
	}
	return params
}

// over puts the given layers between a 1×1 convolution and a dense layer. The convolution's
// gradient shows whether the layers' gradient with respect to their input is correct.
func over(layers ...LayerSpec) Spec {
	s := Spec{Input: []int{5, 6, 3}, Loss: "softmax"}
	s.Layers = append(s.Layers,
		LayerSpec{Name: "below", Kind: "conv", Filters: 6, Kernel: 1, Activation: "tanh"})
	s.Layers = append(s.Layers, layers...)
	s.Layers = append(s.Layers, LayerSpec{Kind: "flatten"}, LayerSpec{Kind: "dense", Units: 3})
	return s
}

func sameSpec(a, b Spec) bool { return reflect.DeepEqual(a, b) }
