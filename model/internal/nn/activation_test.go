package nn

import (
	"math"
	"slices"
	"testing"
)

// after returns the output of the given layers for one example. The scale layer that it inserts
// before them is initialised to the identity.
func after(t *testing.T, shape []int, x []float32, layers ...LayerSpec) []float32 {
	t.Helper()
	n := compile(t, Spec{shape, append([]LayerSpec{{Name: "x", Kind: "scale"}}, layers...), "squared"})
	out := make([]float32, n.Outputs())
	NewPredictor(n, n.Initial(1)).Predict(x, out)
	return out
}

func TestActivationValues(t *testing.T) {
	x := []float32{-4, -1.5, 0, 1.5, 7}
	for name, want := range map[string][]float32{
		"relu6":       {0, 0, 0, 1.5, 6},
		"hardsigmoid": {0, .25, .5, .75, 1},
		"hardswish":   {0, -.375, 0, 1.125, 7},
		"silu":        {-.071945, -.273638, 0, 1.226362, 6.993623},
		"gelu":        {-.000127, -.100211, 0, 1.399789, 7},
		"leaky-relu":  {-.04, -.015, 0, 1.5, 7},
		"log-sigmoid": {-4.01815, -1.701413, -.693147, -.201413, -.000911},
		"exp":         {.018316, .22313, 1, 4.481689, 1096.6332},
	} {
		l := LayerSpec{Kind: "activation", Activation: name}
		got := after(t, []int{5}, x, l)
		if !slices.EqualFunc(got, want, func(a, b float32) bool { return math.Abs(float64(a-b)) < 2e-6 }) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
		if v := after(t, []int{1}, []float32{nan32}, l)[0]; v == v {
			t.Errorf("%s turns NaN into %v", name, v)
		}
	}
}

// The inputs are large enough to reach the flat regions of every activation function.
func TestActivationGradient(t *testing.T) {
	x := reals(5 * 6)
	for i := range x {
		x[i] *= 5
	}
	for _, name := range append(sortedNames(activations), sortedNames(elementwiseFuncs)...) {
		t.Run(name, func(t *testing.T) {
			layers := []LayerSpec{{Kind: "dense", Units: 8}, {Kind: "activation", Activation: name},
				{Kind: "dense", Units: 3}}
			checkGradient(t, Spec{[]int{5}, layers, "softmax"}, x, indices(6, 3))
			if Fusable(name) {
				layers[0].Activation = name
				checkGradient(t, Spec{[]int{5}, slices.Delete(layers, 1, 2), "softmax"}, x, indices(6, 3))
			}
		})
	}
}

func TestPaddedPools(t *testing.T) {
	// a 2×2 image, so each window has one real pixel and three padding pixels
	x := []float32{-4, -8, -12, -16}
	for kind, want := range map[string][]float32{"maxpool": x, "avgpool": {-1, -2, -3, -4}} {
		got := after(t, []int{2, 2, 1}, x, LayerSpec{Kind: kind, Kernel: 2, Padding: 1})
		if !slices.Equal(got, want) {
			t.Errorf("%s: %v, want %v", kind, got, want)
		}
	}
}
