package nn

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/kernel"
)

// TestPackedPredictor compares packed layers with unpacked layers, which other tests check against
// float64 loops.
func TestPackedPredictor(t *testing.T) {
	const tiles, panels = "nn.winogradConv", "*nn.packedConv"
	for _, c := range []struct {
		input []int
		layer LayerSpec
		step  string
	}{
		{[]int{37, 26, 16}, LayerSpec{Filters: 32, Kernel: 3, Padding: 1, Activation: "relu"}, tiles},
		{[]int{25, 27, 32}, LayerSpec{Filters: 16, Kernel: 3, Activation: "relu6"}, tiles},
		{[]int{14, 14, 16}, LayerSpec{Filters: 16, Kernel: 5, Padding: 2}, tiles},
		{[]int{7, 21, 16}, LayerSpec{Filters: 16, Kernel: 5, Padding: 4}, tiles},
		{[]int{5, 4, 96}, LayerSpec{Filters: 43, Kernel: 3, Padding: 1, Activation: "relu"}, panels},
		{[]int{33, 29, 30}, LayerSpec{Filters: 16, Kernel: 3, Stride: 2, Activation: "tanh"}, panels},
		{[]int{9, 11, 300}, LayerSpec{Filters: 120, Kernel: 1, Activation: "relu6"}, panels},
		{[]int{5, 5, 300}, LayerSpec{Filters: 120, Kernel: 1, Stride: 2}, panels},
		{[]int{700}, LayerSpec{Units: 390, Activation: "relu"}, "*nn.packedDense"},
	} {
		c.layer.Kind = "conv"
		if c.layer.Units > 0 {
			c.layer.Kind = "dense"
		}
		n, err := Spec{c.input, []LayerSpec{c.layer, {Kind: "flatten"}}, "squared"}.Compile()
		if err != nil {
			t.Fatal(err)
		}
		t.Run(fmt.Sprint(c.input), func(t *testing.T) { checkPacked(t, n, c.step) })
	}
}

func checkPacked(t *testing.T, n *Network, step string) {
	rng := rand.New(rand.NewPCG(1, 1))
	params, x := random(rng, n.Size(), .1), random(rng, 2*n.Inputs(), 1)
	want, got := make([]float32, 2*n.Outputs()), make([]float32, 2*n.Outputs())
	NewPredictor(n, params).Predict(x, want)
	p := NewPredictor(n, params)
	p.Pack()
	if fmt.Sprintf("%T", p.steps[0]) != step {
		t.Fatalf("the step is a %T, want %s", p.steps[0], step)
	}
	p.Predict(x, got)
	bound := 2e-5 * float64(kernel.MaxAbs(want))
	for i := range want {
		if !(math.Abs(float64(got[i]-want[i])) <= bound) {
			t.Fatalf("output %d is %v, want %v", i, got[i], want[i])
		}
	}
	second := slices.Clone(got[n.Outputs():])
	tile(x[:n.Inputs()], []float32{float32(math.NaN())})
	if allocations := testing.AllocsPerRun(1, func() { p.Predict(x, got) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
	if !slices.Equal(got[n.Outputs():], second) {
		t.Error("the second row's answer depends on the first row")
	}
}

// TestOutputsShareMemory checks that layers reuse output buffers. The network has a skip connection
// through a flatten view, whose buffer must not be reused early.
func TestOutputsShareMemory(t *testing.T) {
	dense := LayerSpec{Kind: "dense", Units: 4}
	n, err := Spec{[]int{4}, []LayerSpec{
		dense, {Kind: "flatten", Name: "skip"}, dense, dense, {Kind: "dense", Units: 4, Name: "deep"},
		{Kind: "add", From: []string{"skip", "deep", "deep"}}, dense,
	}, "squared"}.Compile()
	if err != nil {
		t.Fatal(err)
	}
	var firsts []*float32
	var slots []int
	for _, out := range n.outputBuffers(1) {
		if out == nil {
			continue
		}
		if !slices.Contains(firsts, &out[0]) {
			firsts = append(firsts, &out[0])
		}
		slots = append(slots, slices.Index(firsts, &out[0]))
	}
	if want := []int{0, 1, 2, 1, 2, 1}; !slices.Equal(slots, want) {
		t.Errorf("outputs use the buffers %v, want %v", slots, want)
	}
}
