package nn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/kernel"
	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/flat"
)

// privateSpecs returns networks that cover every kind of layer that DP-SGD supports, except
// dropout.
func privateSpecs() map[string]Spec {
	flat, top := LayerSpec{Kind: "flatten"}, LayerSpec{Kind: "dense", Units: 3}
	wide := LayerSpec{Kind: "dense", Units: 67, Activation: "tanh"}
	spec := func(input []int, layers ...LayerSpec) Spec {
		return Spec{input, append(layers, flat, top), "softmax"}
	}
	return map[string]Spec{
		"dense":     spec([]int{270}, wide, LayerSpec{Kind: "dense", Units: 7, Activation: "relu"}),
		"positions": spec([]int{3, 5}, wide, wide, LayerSpec{Kind: "globalpool"}),
		"embedding": spec([]int{6}, LayerSpec{Kind: "embedding", Rows: []int{4}, Dim: 5}),
		"tables":    spec([]int{3, 2}, LayerSpec{Kind: "embedding", Rows: []int{4, 9}, Dim: 5}),
		"bag": spec([]int{2, 7},
			LayerSpec{Kind: "embedding-bag", Rows: []int{5}, Dim: 4, Recency: 1}),
		"columns": spec([]int{7},
			LayerSpec{Name: "bag", Kind: "embedding-bag", Rows: []int{5}, Dim: 4, Pool: "sqrt", Gain: 3,
				Spans: [][]int{{1, 5}}},
			LayerSpec{Name: "plain", Kind: "select", From: []string{"input"},
				Spans: [][]int{{0, 1}, {5, 7}}},
			LayerSpec{Kind: "concat", From: []string{"bag", "plain"}}),
		"conv": {[]int{8, 8, 1}, []LayerSpec{
			{Kind: "conv", Filters: 4, Kernel: 3, Padding: 1, Activation: "tanh"},
			{Kind: "maxpool", Kernel: 2},
			{Kind: "conv", Filters: 4, Kernel: 3, Padding: 1, Groups: 4, Activation: "tanh"},
			{Kind: "conv", Filters: 6, Kernel: 1, Groups: 2}, {Kind: "shuffle", Groups: 2},
			{Kind: "conv", Filters: 9, Kernel: 3, Padding: 1, Stride: 2, Activation: "relu"},
			{Kind: "avgpool", Kernel: 2}, flat, top}, "softmax"},
		"deep": spec([]int{4, 3, 32},
			LayerSpec{Kind: "conv", Filters: 128, Kernel: 3, Padding: 1, Stride: 2, Groups: 2},
			LayerSpec{Kind: "conv", Filters: 64, Kernel: 1, Groups: 2, Activation: "tanh"},
			LayerSpec{Kind: "conv", Filters: 5, Kernel: 2}),
		"mobile": spec([]int{5, 5, 3}, LayerSpec{Kind: "scale"},
			LayerSpec{Kind: "conv", Filters: 6, Kernel: 3, Padding: 1, Activation: "relu6"},
			LayerSpec{Kind: "maxpool", Kernel: 3, Stride: 2, Padding: 1},
			LayerSpec{Kind: "conv", Filters: 6, Kernel: 3, Padding: 1, Groups: 6},
			LayerSpec{Kind: "scale", Activation: "tanh"},
			LayerSpec{Name: "image", Kind: "activation", Activation: "hardswish"},
			LayerSpec{Kind: "globalpool"},
			LayerSpec{Name: "gate", Kind: "dense", Units: 6, Activation: "hardsigmoid"},
			LayerSpec{Kind: "multiply", From: []string{"image", "gate"}},
			LayerSpec{Kind: "activation", Activation: "silu"},
			LayerSpec{Kind: "channels", Spans: [][]int{{1, 4}}},
			LayerSpec{Kind: "activation", Activation: "gelu"},
			LayerSpec{Kind: "avgpool", Kernel: 3, Stride: 1, Padding: 1},
			LayerSpec{Kind: "activation", Activation: "leaky-relu"}),
		"graph": {[]int{5}, []LayerSpec{
			{Name: "a", Kind: "dense", Units: 7}, {Name: "b", Kind: "dense", Units: 7},
			{Kind: "add", From: []string{"a", "b"}},
			{Name: "c", Kind: "activation", Activation: "sigmoid"},
			{Kind: "concat", From: []string{"a", "c", "input"}},
			{Kind: "dense", Units: 1}}, "squared"},
	}
}

func everyUnit(n int) []int32 { return identityOrder(nil, n) }

func noiseless(clip float64) *Private {
	return &Private{Steps: 1, Clip: clip, Divisor: 1, Sample: everyUnit, Noise: func([]float32) {}}
}

// clippedSum runs a step over all units and returns the sum of clipped gradients that is passed to
// Noise.
func clippedSum(
	t *testing.T, trainer *Trainer, params, x, y []float32, clip float64, units [][]int32,
) (sum []float32) {
	t.Helper()
	p := noiseless(clip)
	p.Units, p.Noise = units, func(s []float32) { sum = slices.Clone(s) }
	if _, err := trainer.Train(t.Context(), params, x, y, TrainConfig{Private: p}); err != nil {
		t.Fatal(err)
	}
	return sum
}

func euclidean(x []float32) (norm float64) {
	for _, v := range x {
		norm += float64(v) * float64(v)
	}
	return math.Sqrt(norm)
}

func checkNear(t *testing.T, got, want []float32, share float64) {
	t.Helper()
	off := slices.Clone(got)
	kernel.Axpy(off, -1, want)
	if !(euclidean(off) < share*euclidean(want)) {
		t.Errorf("off by %v from a vector of length %v", euclidean(off), euclidean(want))
	}
}

func TestPrivateSumIsTheNaiveOne(t *testing.T) {
	tier.Long.Require(t)
	const examples = flushEvery + 13
	all := everyUnit(examples)
	users := [][]int32{{7, 2}, {}, {1}, all[100:], all[10:45], all[45:50], all[50:98], {4, 3, 9}}
	for name, spec := range privateSpecs() {
		t.Run(name, func(t *testing.T) {
			n := compile(t, spec)
			x, y, one := n.someInputs(examples), indices(examples, 3), newTrainer(t, n, 1)
			for seed, clip := range []float64{.01, 2, 1e6} {
				params := n.Initial(uint64(seed))
				for _, units := range [][][]int32{nil, users} {
					got, want := clippedSum(t, one, params, x, y, clip, units), make([]float32, n.size)
					if units == nil {
						units = slices.Collect(slices.Chunk(all, 1))
					}
					for _, rows := range units {
						g := make([]float32, n.size)
						for i := range rows {
							kernel.Axpy(g, 1, one.gradientAt(params, one.load(x, y, rows[i:i+1])))
						}
						kernel.Axpy(want, float32(min(1, clip/euclidean(g))), g)
					}
					checkNear(t, got, want, 1e-4)
				}
			}
		})
	}
}

func TestPrivateNormsNeedNoGradient(t *testing.T) {
	for _, name := range []string{"dense", "embedding", "tables", "bag", "deep"} {
		n := compile(t, privateSpecs()[name])
		trainer, params := newTrainer(t, n, 1), n.Initial(1)
		x, y := n.someInputs(60), indices(60, 3)
		want := clippedSum(t, trainer, params, x, y, .1, nil)
		trainer.clipper.unitGrad = nil // panic if a per-unit gradient is materialised
		if !slices.Equal(clippedSum(t, trainer, params, x, y, .1, nil), want) {
			t.Errorf("%s: another sum", name)
		}
	}
}

// An id occurs twice, with nearly opposite deltas.
func TestPrivateClipHoldsInTables(t *testing.T) {
	const clip = 1e-9
	n := compile(t,
		Spec{[]int{1}, []LayerSpec{{Kind: "embedding-bag", Rows: []int{3}, Dim: 20}}, "squared"})
	trainer, params := newTrainer(t, n, 1), make([]float32, n.size)
	for gap := float32(2); gap > 1e-7; gap /= 2 {
		y := slices.Repeat(reals(20), 2)
		kernel.Scale(y[20:], gap-1)
		sum := clippedSum(t, trainer, params, []float32{2, 2}, y, clip, [][]int32{{0, 1}})
		if got := euclidean(sum) / clip; !(math.Abs(got-1) < 1e-4) {
			t.Errorf("gap %v: %v clips long", gap, got)
		}
	}
}

func TestPrivateDeltasIgnoreNeighbours(t *testing.T) {
	const examples = kernel.MaxEvenRows
	specs := privateSpecs()
	maps.Copy(specs, unclippableSpecs(true))
	for name, spec := range specs {
		n := compile(t, spec)
		x, y, c := n.someInputs(examples), indices(examples, 3), newClipper(n)
		if err := c.begin(n.Initial(1), examples, noiseless(1)); err != nil {
			t.Fatal(err)
		}
		var want []float32
		for place := range examples {
			for i := range c.layers {
				c.layers[i].transpose()
				// simulate stale values from an earlier chunk
				tile(c.layers[i].all.dout, []float32{float32(math.NaN())})
			}
			rows := everyUnit(place + 1)
			slices.Reverse(rows)
			c.propagate(c.chunk.load(x, y, rows))
			got := c.layers[0].examples(place, place+1).dout
			if place == 0 {
				want = slices.Clone(got)
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%s: other deltas at place %d", name, place)
			}
		}
	}
}

func TestPrivateBadUnitsAddNothing(t *testing.T) {
	all := everyUnit(70)
	for name, spec := range privateSpecs() {
		t.Run(name, func(t *testing.T) {
			spec.Loss = "squared"
			n := compile(t, spec)
			trainer, params := newTrainer(t, n, 8), n.Initial(1)
			for _, bad := range [][2]float64{{math.NaN(), 0}, {math.Inf(1), 0}, {1, math.NaN()},
				{1, 3e38}, {3e38, 3e38}} {
				x, y := n.someInputs(70), reals(70*n.Targets())
				x[0], y[0] = float32(bad[0]), float32(bad[1])
				want := clippedSum(t, trainer, params, x, y, 1, [][]int32{{68}, {69}})
				for _, rows := range []int{1, 3, 60} {
					units := [][]int32{{68}, all[:rows], {69}}
					checkNear(t, clippedSum(t, trainer, params, x, y, 1, units), want, 1e-6)
				}
			}
		})
	}
}

// The gradients of a user's two examples nearly cancel, and the squares of the smallest deltas
// underflow.
func TestPrivateClipHoldsUnderCancellation(t *testing.T) {
	const clip = 1e-9
	n := compile(t, Spec{[]int{300}, []LayerSpec{{Kind: "dense", Units: 20}}, "squared"})
	trainer, params := newTrainer(t, n, 1), make([]float32, n.size)
	for _, scale := range [][2]float32{{1, 1}, {1e6, 1e6}, {1e17, 1e-22}, {1e17, 1e-24}} {
		for gap := float32(2); gap > 1e-7; gap /= 2 {
			x, y := slices.Repeat(reals(300), 2), slices.Repeat(reals(20), 2)
			kernel.Scale(x, scale[0])
			kernel.Scale(y, scale[1])
			kernel.Scale(y[20:], gap-1)
			for _, rows := range [][]int32{{0}, {0, 1}} {
				got := euclidean(clippedSum(t, trainer, params, x, y, clip, [][]int32{rows})) / clip
				if !(got <= 1+1e-4) || scale[1] >= 1 && got < .999 {
					t.Errorf("scale %v, gap %v, rows %v: %v clips long", scale, gap, rows, got)
				}
			}
		}
	}
}

func TestPrivateStepsWithoutNoiseAreFullBatchesWithoutDropout(t *testing.T) {
	spec := privateSpecs()["positions"]
	n := compile(t, spec)
	spec.Layers = slices.Insert(slices.Clone(spec.Layers), 1, LayerSpec{Kind: "dropout", Rate: .5})
	x, y := n.someInputs(20), indices(20, 3)
	for kind := range optimisers {
		got, want := n.Initial(1), n.Initial(1)
		cfg := TrainConfig{Epochs: 3, Rate: .05, Optimiser: Optimiser{Kind: kind}, Clip: .5,
			Schedule: Schedule{Kind: "cosine"}, Adjust: Proximal(n.Initial(2), .1)}
		_, plain := newTrainer(t, n, 20).Train(t.Context(), want, x, y, cfg)
		cfg.Epochs, cfg.Private = 0, noiseless(1e6)
		cfg.Private.Steps, cfg.Private.Divisor = 3, 20
		done, err := newTrainer(t, compile(t, spec), 2).Train(t.Context(), got, x, y, cfg)
		if plain != nil || err != nil || done != (Training{Steps: 3}) {
			t.Fatal(kind, done, plain, err)
		}
		checkNear(t, got, want, 1e-4)
	}
}

func TestPrivateNoiseMovesEverythingWithoutExamples(t *testing.T) {
	n := compile(t, privateSpecs()["bag"])
	trainer, params, p := newTrainer(t, n, 4), make([]float32, n.size), noiseless(1)
	want := slices.Repeat([]float32{-.5}, n.size)
	p.Steps, p.Divisor, p.Noise = 2, 4, func(sum []float32) { kernel.Axpy(sum, -2, want) }
	_, err := trainer.Train(t.Context(), params, nil, nil, TrainConfig{Rate: 1, Private: p})
	if err != nil || !slices.Equal(params, want) || trainer.Touched()[0] != (flat.Range{From: 0, To: n.size}) {
		t.Fatal(err, params, trainer.Touched())
	}
	ctx, cancel := context.WithCancel(t.Context())
	done, err := trainer.Train(ctx, params, nil, nil, TrainConfig{Rate: 1, Private: p, Pause: cancel})
	if !errors.Is(err, context.Canceled) || done.Steps != 1 || !slices.Equal(params, want) {
		t.Error("cancelled:", err, done, params)
	}
}

func TestPrivateRefusals(t *testing.T) {
	refused := func(spec Spec, want string, change func(*TrainConfig)) {
		n, cfg := compile(t, spec), TrainConfig{Private: noiseless(1)}
		change(&cfg)
		_, err := newTrainer(t, n, 1).Train(t.Context(), n.Initial(1), nil, nil, cfg)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	for want, change := range map[string]func(*TrainConfig){
		"logit_adjustment":         func(c *TrainConfig) { c.LogitAdjustment = true },
		"negatives":                func(c *TrainConfig) { c.Negatives = 1 },
		"resampled negative items": func(c *TrainConfig) { c.Redraw = func(int) {} },
		"clip":                     func(c *TrainConfig) { c.Private.Clip = 0 },
		"divisor":                  func(c *TrainConfig) { c.Private.Divisor = 0 },
		"Noise":                    func(c *TrainConfig) { c.Private.Noise = nil },
		"an example":               func(c *TrainConfig) { c.Private.Units = [][]int32{{0}} },
		"Private.Sample returned": func(c *TrainConfig) {
			c.Private.Units, c.Private.Sample = [][]int32{{}}, func(int) []int32 { return []int32{0, 0} }
		},
	} {
		refused(privateSpecs()["bag"], want, change)
	}
	refused(Spec{[]int{4}, []LayerSpec{{Kind: "layernorm"}}, "softmax"}, "layer layernorm1",
		func(*TrainConfig) {})
}

// BenchmarkPrivateStep measures one step over 1,000 examples, without noise. For comparison, plain
// SGD processes the examples as one batch, and gd processes them in chunks that fit in the CPU
// cache.
func BenchmarkPrivateStep(b *testing.B) {
	const examples = 1000
	users := noiseless(1)
	users.Units = slices.Collect(slices.Chunk(everyUnit(examples), 5))
	specs := map[string]Spec{"2nn": bench2NN(), "lenet": benchSmallCNN(), "deep": benchDeepCNN(),
		"text": {[]int{64}, []LayerSpec{{Kind: "embedding-bag", Rows: []int{1 << 14}, Dim: 64},
			{Kind: "dense", Units: 77}}, "softmax"}}
	for _, name := range sortedNames(specs) {
		n := compile(b, specs[name])
		x, y := n.someInputs(examples), indices(examples, 10)
		run := func(how string, batch int, cfg TrainConfig) {
			b.Run(name+"/"+how, func(b *testing.B) {
				trainer, params := newTrainer(b, n, batch), n.Initial(1)
				cfg.Epochs, cfg.Rate = 1, 1e-6
				for b.Loop() {
					if _, err := trainer.Train(b.Context(), params, x, y, cfg); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
		run("plain", examples, TrainConfig{})
		run("gd", kernel.MaxEvenRows, TrainConfig{Optimiser: Optimiser{Kind: "gd"}})
		run("examples", 1, TrainConfig{Private: noiseless(1)})
		run("users", 1, TrainConfig{Private: users})
	}
}

// benchDeepCNN returns a CNN that halves the image size four times.
func benchDeepCNN() Spec {
	s := Spec{Input: []int{28, 28, 1}, Loss: "softmax"}
	for filters := 16; filters <= 128; filters *= 2 {
		s.Layers = append(s.Layers, LayerSpec{Kind: "conv", Filters: filters, Kernel: 3, Stride: 2,
			Padding: 1, Activation: "relu"})
	}
	s.Layers = append(s.Layers, LayerSpec{Kind: "flatten"}, LayerSpec{Kind: "dense", Units: 10})
	return s
}

// BenchmarkPrivateNorm times both ways to clip and accumulate one example's gradient in each
// convolution: using Gram matrices, and using the explicit gradient.
func BenchmarkPrivateNorm(b *testing.B) {
	for _, spec := range []Spec{benchSmallCNN(), benchDeepCNN()} {
		n := compile(b, spec)
		c, sum := newClipper(n), make([]float32, n.size)
		if err := c.begin(n.Initial(1), 1, noiseless(1)); err != nil {
			b.Fatal(err)
		}
		c.sum(sum, n.someInputs(1), indices(1, 10), everyUnit(1), nil)
		for _, l := range c.layers {
			if l.kind != "conv" {
				continue
			}
			g := gramOf(l.layer, 1)
			name := fmt.Sprintf("%dx%dx%d/pays=%v/", g.rows, g.inputs, g.outputs, g.isCheaper())
			b.Run(name+"gram", func(b *testing.B) {
				for b.Loop() {
					l.gramNorm(g, 0, 1)
					l.addGradient(sum, 0, 1)
				}
			})
			b.Run(name+"gradient", func(b *testing.B) {
				for own := l.paramsOf(c.unitGrad); b.Loop(); clear(own) {
					l.addGradient(c.unitGrad, 0, 1)
					kernel.Axpy(l.paramsOf(sum), clipFactor(squaredNorm(own), 1), own)
				}
			})
		}
	}
}

func bench2NN() Spec {
	return Spec{[]int{784}, []LayerSpec{
		{Kind: "dense", Units: 200, Activation: "relu"}, {Kind: "dense", Units: 200, Activation: "relu"},
		{Kind: "dense", Units: 10},
	}, "softmax"}
}

// benchSmallCNN returns the LeNet that NIID-Bench uses, which has few channels.
func benchSmallCNN() Spec {
	return Spec{[]int{28, 28, 1}, []LayerSpec{
		{Kind: "conv", Filters: 6, Kernel: 5, Activation: "relu"}, {Kind: "maxpool", Kernel: 2},
		{Kind: "conv", Filters: 16, Kernel: 5, Activation: "relu"}, {Kind: "maxpool", Kernel: 2},
		{Kind: "flatten"},
		{Kind: "dense", Units: 120, Activation: "relu"}, {Kind: "dense", Units: 84, Activation: "relu"},
		{Kind: "dense", Units: 10},
	}, "softmax"}
}
