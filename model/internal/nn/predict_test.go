package nn

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// TestFloatPredictor compares every row, at every batch size, with a naive float64 network. Earlier
// predictions must not affect the result.
func TestFloatPredictor(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for _, spec := range []perceptron{{1, []int{1}}, {9, []int{30}}, {70, []int{65, 3, 200}}} {
		params := random(rng, spec.network(t).Size(), .3)
		p := NewPredictor(spec.network(t), params)
		for _, n := range []int{130, 64, 65, 63, 1, 0} {
			x, logits := random(rng, n*spec.Inputs, 1), make([]float32, n)
			p.Predict(x, logits)
			for i, got := range logits {
				want := naive(spec, wide(params), x[i*spec.Inputs:(i+1)*spec.Inputs])
				if math.Abs(float64(got)-want) > 1e-4*(1+math.Abs(want)) {
					t.Fatalf("%v: logit %d of %d is %v, want %v", spec, i, n, got, want)
				}
			}
		}
	}
}

// int8Tensors returns tensors with random int8 weights, and the float parameters that they
// represent.
func int8Tensors(rng *rand.Rand, n *Network) (tensors []flat.Int8Tensor, params []float32) {
	for _, d := range n.Tensors() {
		if !d.Weight {
			tensors = append(tensors, flat.Int8Tensor{Floats: random(rng, d.Len(), 1)})
			params = append(params, tensors[len(tensors)-1].Floats...)
			continue
		}
		var q flat.Int8Tensor
		inputs, weights := d.Len()/d.Outputs(), []float32(nil)
		for range d.Outputs() {
			scale := .02 * (1 + rng.Float32())
			q.Scales = append(q.Scales, scale)
			for range inputs {
				w := int8(rng.IntN(255) - 127)
				q.Weights, weights = append(q.Weights, w), append(weights, float32(w)*scale)
			}
		}
		tensors, params = append(tensors, q), append(params, onnx.Permuted(weights, []int{d.Outputs(), inputs}, []int{1, 0})...)
	}
	return tensors, params
}

// TestInt8Predictor uses integers up to 127 as inputs. The first layer quantises them losslessly,
// so a one-layer network is exact. With more layers, each hidden value is off by up to 1/254 of the
// largest value in its row, and the predictions are off by a few per cent.
func TestInt8Predictor(t *testing.T) {
	rng := rand.New(rand.NewPCG(2, 2))
	for _, c := range []struct {
		spec      perceptron
		tolerance float64
	}{{perceptron{9, nil}, 1e-6}, {perceptron{9, []int{30}}, 5e-2},
		{perceptron{5, []int{70, 3, 40, 20}}, 5e-2}} {
		tensors, params := int8Tensors(rng, c.spec.network(t))
		p := NewInt8Predictor(c.spec.network(t), tensors)
		const n = 70
		x, logits := make([]float32, n*c.spec.Inputs), make([]float32, n)
		for i := range x {
			x[i] = float32(rng.IntN(255) - 127)
		}
		for i := range n {
			x[i*c.spec.Inputs] = 127 // makes the scale of each row 1
		}
		p.Predict(x, logits)
		var square, off float64
		for i, got := range logits {
			want := naive(c.spec, wide(params), x[i*c.spec.Inputs:(i+1)*c.spec.Inputs])
			square += want * want
			off += (float64(got) - want) * (float64(got) - want)
		}
		if size := math.Sqrt(square / n); math.Sqrt(off/n) > c.tolerance*size {
			t.Errorf("%v: logits of size %v are off by %v", c.spec, size, math.Sqrt(off/n))
		}
		before := slices.Clone(logits)
		p.Predict(x, logits)
		if !slices.Equal(before, logits) {
			t.Errorf("%v: the same rows get other answers", c.spec)
		}
	}
}

// TestPredictorsDoNotAllocate checks that only the first prediction allocates memory.
func TestPredictorsDoNotAllocate(t *testing.T) {
	rng, spec := rand.New(rand.NewPCG(3, 3)), perceptron{66, []int{300, 16}}
	network := spec.network(t)
	tensors, params := int8Tensors(rng, network)
	x, logits := random(rng, 100*spec.Inputs, 1), make([]float32, 100)
	for name, p := range map[string]*Predictor{"float32": NewPredictor(network, params),
		"int8": NewInt8Predictor(network, tensors)} {
		if n := testing.AllocsPerRun(3, func() { p.Predict(x, logits) }); n != 0 {
			t.Errorf("%s: 100 predictions allocate %v times", name, n)
		}
	}
}

// TestPredictorsPassNaN checks that NaN in an input gives NaN, and never an ordinary number.
func TestPredictorsPassNaN(t *testing.T) {
	rng, spec := rand.New(rand.NewPCG(4, 4)), perceptron{9, []int{30, 5}}
	network := spec.network(t)
	tensors, params := int8Tensors(rng, network)
	for name, p := range map[string]*Predictor{"float32": NewPredictor(network, params),
		"int8": NewInt8Predictor(network, tensors)} {
		x, logits := random(rng, 3*9, 1), make([]float32, 3)
		x[9+4] = nan32
		p.Predict(x, logits)
		if logits[0] != logits[0] || logits[1] == logits[1] || logits[2] != logits[2] {
			t.Errorf("%s: NaN in the second row gives %v", name, logits)
		}
	}
}

// TestInt8OfEveryArchitecture compares predictions from int8 weights with predictions from the
// floats that they represent. The results are nearly equal: rounding a layer's input to 127 levels
// changes its output by about one per cent.
func TestInt8OfEveryArchitecture(t *testing.T) {
	tier.Long.Require(t)
	specs := map[string]Spec{
		"grouped": over(LayerSpec{Kind: "conv", Filters: 8, Kernel: 3, Groups: 2, Stride: 2, Padding: 1,
			Activation: "tanh"}),
		"odd": over(LayerSpec{Kind: "conv", Filters: 3, Kernel: 3}),
	}
	for _, name := range Architectures() {
		s, err := Named(name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		specs[name] = s
	}
	for _, name := range sortedNames(specs) {
		network := compile(t, specs[name])
		tensors, err := network.Tensors().Quantise(network.Initial(1))
		if err != nil {
			t.Fatal(err)
		}
		params := make([]float32, network.Size())
		for i, tensor := range network.Tensors() {
			flat.Dequantise(tensors[i], tensor, params)
		}
		x := network.someInputs(3)
		got, want := make([]float32, 3*network.Outputs()), make([]float32, 3*network.Outputs())
		NewInt8Predictor(network, tensors).Predict(x, got)
		NewPredictor(network, params).Predict(x, want)
		var off, size float64
		for i, v := range want {
			off += float64(v-got[i]) * float64(v-got[i])
			size += float64(v) * float64(v)
		}
		if !(off <= .03*.03*size) {
			t.Errorf("%s: answers of size %v are off by %v", name, math.Sqrt(size), math.Sqrt(off))
		}
	}
}

// TestEvaluateAgainstNaive compares a real model's loss and number of correct predictions with
// those of a naive float64 network.
func TestEvaluateAgainstNaive(t *testing.T) {
	spec, rng := perceptron{7, []int{20, 5}}, rand.New(rand.NewPCG(1, 1))
	params := random(rng, spec.network(t).Size(), 1)
	const n = 300
	x, y := random(rng, n*spec.Inputs, 1), make([]float32, n)
	correct, undecided := int64(0), int64(0)
	for i := range y {
		y[i] = float32(rng.IntN(2))
		z := naive(spec, wide(params), x[i*spec.Inputs:(i+1)*spec.Inputs])
		if math.Abs(z) < 1e-4 {
			undecided++
		} else if (z > 0) == (y[i] == 1) {
			correct++
		}
	}
	e := measured(spec.network(t), params, x, y)
	if want := naiveLoss(spec, wide(params), x, y); math.Abs(e.MeanLoss()-want) > 1e-4*want {
		t.Errorf("loss %v, want %v", e.MeanLoss(), want)
	}
	if e.Examples != n || e.Correct < correct || e.Correct > correct+undecided {
		t.Errorf("%d of %d correct, want %d of %d", e.Correct, e.Examples, correct, n)
	}
}
