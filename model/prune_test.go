package model

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/flat"
)

// For any architecture and number of outputs, the int8 file of a large network is less than a third
// of the float32 size. With half of the weights pruned, it is at most a fifth.
func TestSizesOfVariants(t *testing.T) {
	tier.Long.Require(t)
	large := 0
	for _, name := range Architectures() {
		for _, outputs := range []int{0, 5} {
			spec, err := Named(name, nil, outputs)
			if err != nil && outputs > 0 {
				continue // this number of outputs needs a different input shape
			}
			n := compile(t, spec)
			if n.Size() <= 100_000 {
				continue
			}
			large++
			params := n.Initial(1)
			whole, err := Quantise(n, params)
			if err != nil {
				t.Fatal(err)
			}
			float := len(encodeNetwork(t, n, params, nil))
			int8 := float64(len(encodeNetwork(t, n, nil, whole))) / float64(float)
			half := float64(len(encodeNetwork(t, n, nil, pruned(t, n, params, .5, nil)))) / float64(float)
			t.Logf("%s, outputs %d: %.3f, %.3f", name, n.Outputs(), int8, half)
			if int8 > .3 || half > .2 {
				t.Errorf("%s with %d outputs: int8 has %.3f of the bytes, half of it %.3f",
					name, n.Outputs(), int8, half)
			}
		}
	}
	if large < 8 {
		t.Errorf("only %d networks have more than 100,000 parameters", large)
	}
}

// pruned prunes a network, and fails the test on error.
func pruned(t testing.TB, n *Network, params []float32, share float64, x []float32) []Int8Tensor {
	t.Helper()
	q, err := PruneInt8(n, params, share, x)
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// Pruning removes the smallest weights across all layers and keeps the biases. Among equal weights,
// the earliest are removed first.
func TestPrune(t *testing.T) {
	n := compile(t, Spec{[]int{2}, []LayerSpec{{Kind: "dense", Units: 2}, {Kind: "dense", Units: 1}},
		"squared"})
	params := []float32{
		.1, -.5, .2, -.2, // two inputs × two outputs
		.01, .02, // biases
		-.3, .2, // two inputs × one output
		.03,
	}
	for _, c := range []struct {
		share float64
		want  []float32 // the remaining weights
	}{
		{.01, []float32{.1, -.5, .2, -.2, -.3, .2}},
		{.2, []float32{0, -.5, .2, -.2, -.3, .2}},
		{.5, []float32{0, -.5, 0, 0, -.3, .2}},
		{.99, []float32{0, -.5, 0, 0, 0, 0}},
	} {
		got := make([]float32, n.Size())
		q := pruned(t, n, params, c.share, nil)
		for i, tensor := range n.Tensors() {
			flat.Dequantise(q[i], tensor, got)
		}
		if !slices.Equal(got[4:6], params[4:6]) || got[8] != params[8] {
			t.Errorf("share %v: biases became %v", c.share, got)
		}
		for i, v := range slices.Concat(got[:4], got[6:8]) {
			if math.Abs(float64(v-c.want[i])) > .003 || v == 0 != (c.want[i] == 0) {
				t.Errorf("share %v: weight %d is %v, want %v", c.share, i, v, c.want[i])
			}
		}
	}
}

// Given examples, pruning preserves the mean output of every layer that has a bias.
func TestPruneCorrectsBiases(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 0))
	for _, c := range []struct {
		name string
		in   []int
		l    LayerSpec
	}{
		{"dense", []int{300}, LayerSpec{Kind: "dense", Units: 5}},
		{"dense over positions", []int{6, 5, 40}, LayerSpec{Kind: "dense", Units: 3}},
		{"convolution", []int{6, 5, 8}, LayerSpec{Kind: "conv", Filters: 4, Kernel: 3, Groups: 2}},
		{"depthwise", []int{6, 5, 8}, LayerSpec{Kind: "conv", Filters: 8, Kernel: 3, Groups: 8}},
	} {
		n := compile(t, Spec{c.in, []LayerSpec{c.l}, "squared"})
		params := n.Initial(1)
		x := make([]float32, 150*n.Inputs()) // more than one batch
		for i := range x {
			x[i] = rng.Float32()
		}
		before := slices.Clone(params)
		want := means(n, NewPredictor(n, params), x)
		for _, with := range []bool{false, true} {
			var rows []float32
			if with {
				rows = x
			}
			got := means(n, NewInt8Predictor(n, pruned(t, n, params, .5, rows)), x)
			off := 0.0
			for i := range got {
				off = max(off, math.Abs(got[i]-want[i]))
			}
			if (off < .01) != with {
				t.Errorf("%s, with examples %v: means %v, want %v", c.name, with, got, want)
			}
		}
		if !slices.Equal(params, before) {
			t.Errorf("%s: pruning changes its argument", c.name)
		}
	}
}

// means returns the mean of each output channel.
func means(n *Network, p *Predictor, x []float32) []float64 {
	out := make([]float32, len(x)/n.Inputs()*n.Outputs())
	p.Predict(x, out)
	shape := n.OutputShape()
	sums := make([]float64, shape[len(shape)-1])
	for i, v := range out {
		sums[i%len(sums)] += float64(v) * float64(len(sums)) / float64(len(out))
	}
	return sums
}

func TestPruneRefuses(t *testing.T) {
	n := imageNetwork(t)
	params := n.Initial(1)
	for _, share := range []float64{0, 1, -1, 2, math.NaN()} {
		if _, err := PruneInt8(n, params, share, nil); err == nil ||
			!strings.Contains(err.Error(), "expected more than 0 and less than 1") {
			t.Errorf("share %v: %v", share, err)
		}
	}
	if _, err := PruneInt8(n, params[1:], .5, nil); err != flat.ErrNoFloats {
		t.Error(err)
	}
	params[3] = nan32
	if _, err := PruneInt8(n, params, .5, nil); err != flat.ErrNoFloats {
		t.Error(err)
	}
}
