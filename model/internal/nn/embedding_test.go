package nn

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"choir.example/model/internal/flat"
)

// ids returns three columns with ids below 4, 5 and 6. Some ids appear twice in a batch.
func ids(examples int) []float32 {
	rng, x := rand.New(rand.NewPCG(3, 3)), make([]float32, 3*examples)
	for i := range x {
		x[i] = float32(rng.IntN(4 + i%3))
	}
	return x
}

func TestEmbeddingGradient(t *testing.T) {
	for name, embedding := range map[string]LayerSpec{
		"a table a column":    {Kind: "embedding", Rows: []int{4, 5, 6}, Dim: 3},
		"one table":           {Kind: "embedding", Rows: []int{6}, Dim: 3},
		"columns":             {Kind: "embedding", Rows: []int{6, 4}, Columns: []int{2, 0}, Dim: 3},
		"columns, one table":  {Kind: "embedding", Rows: []int{6}, Columns: []int{1, 0}, Dim: 3},
		"bag":                 {Kind: "embedding-bag", Rows: []int{6}, Dim: 3},
		"bag whose sum it is": {Kind: "embedding-bag", Rows: []int{6}, Dim: 3, Pool: "sum"},
		"bag in a span": {Kind: "embedding-bag", Rows: []int{6}, Dim: 3, Pool: "sqrt", Gain: 2,
			Spans: [][]int{{1, 3}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := Spec{[]int{3}, []LayerSpec{embedding, {Kind: "flatten"}, {Kind: "dense", Units: 3}},
				"softmax"}
			checkGradient(t, s, ids(5), indices(5, 3))
			checkGradient(t, s, ids(1), indices(1, 3))
		})
	}
}

// Each position has its own columns in the output.
func TestEmbeddingOfSteps(t *testing.T) {
	s := Spec{[]int{4, 3}, []LayerSpec{{Kind: "embedding", Rows: []int{4, 5, 6}, Dim: 2},
		{Kind: "lstm", Units: 3}}, "squared"}
	if shape := compile(t, s).Layers()[0].Output; !slices.Equal(shape, []int{4, 6}) {
		t.Errorf("four steps of three columns become %v", shape)
	}
	checkGradient(t, s, ids(4*2), reals(3*2))
}

func TestFactorisationGradient(t *testing.T) {
	for _, loss := range []string{"squared", "bpr", "sampled-softmax"} {
		s := Factorisation(4, 6, 2, 3, loss)
		x := indices(4*5, 4)
		var y []float32
		if loss == "squared" {
			y = reals(3 * 5)
		}
		checkGradient(t, s, x, y)
	}
}

// For user 1 and items 0 and 2, the expected output is 1/2 + 3 + 7 + 1·5 + 2·6. The other cases are
// similar.
func TestFactorisationByHand(t *testing.T) {
	n := compile(t, Factorisation(2, 3, 2, 2, "bpr"))
	params := []float32{0, 0, 0, 1, 2, 3, 5, 6, 7, 0, 0, 0, -1, 1, 2, .5}
	out := make([]float32, 2)
	NewPredictor(n, params).Predict([]float32{1, 0, 2}, out)
	if out[0] != 27.5 || out[1] != 6.5 {
		t.Errorf("scores %v, want 27.5 and 6.5", out)
	}
}

// In training, an unknown id causes an error that names the id. In prediction, its embedding is all
// zeros.
func TestBadIDs(t *testing.T) {
	n := compile(t, Spec{[]int{2}, []LayerSpec{{Kind: "embedding", Rows: []int{3, 5}, Dim: 2}},
		"squared"})
	params := n.Initial(1)
	nan := float32(math.NaN())
	for _, x := range [][]float32{{0, 5}, {3, 0}, {-1, 0}, {0, 1.5}, {nan, 0}, {1e30, 0},
		{0, float32(math.Inf(1))}} {
		_, err := newTrainer(t, n, 1).Train(t.Context(), params, x, make([]float32, 4),
			TrainConfig{Epochs: 1, Rate: 1})
		if !errors.Is(err, ErrID) {
			t.Errorf("ids %v: %v", x, err)
		}
	}
	out := make([]float32, 4)
	NewPredictor(n, params).Predict([]float32{nan, 4}, out)
	if out[0] != 0 || out[1] != 0 || out[2] != params[(3+4)*2] {
		t.Errorf("an unknown id reads as %v", out)
	}
}

// Neither training nor restoring the parameters touches embedding rows that no example reads. The
// test puts NaNs in those rows to detect any access.
func TestOnlySeenRows(t *testing.T) {
	n := compile(t, Spec{[]int{2}, []LayerSpec{{Kind: "embedding", Rows: []int{50, 50}, Dim: 3},
		{Kind: "dense", Units: 1}}, "logistic"})
	params := n.Initial(1)
	x, y := []float32{3, 7, 4, 7, 3, 49}, []float32{0, 1, 1}
	seen := []flat.Range{{From: 9, To: 15}, {From: (50 + 7) * 3, To: (50 + 8) * 3}, {From: 99 * 3, To: n.Size()}}
	inSeen := func(i int) bool {
		return slices.ContainsFunc(seen, func(r flat.Range) bool { return i >= r.From && i < r.To })
	}
	for i := range params {
		if !inSeen(i) {
			params[i] = float32(math.NaN())
		}
	}
	global := slices.Clone(params)
	trainer := newTrainer(t, n, 2)
	if _, err := trainer.Train(t.Context(), params, x, y,
		TrainConfig{Epochs: 3, Rate: .5}); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(trainer.Touched(), seen) {
		t.Errorf("touched %v, want %v", trainer.Touched(), seen)
	}
	for i, v := range params {
		if inSeen(i) == (v == global[i]) && v == v {
			t.Errorf("parameter %d is %v and was %v", i, v, global[i])
		}
	}
	trainer.Reset(params, global)
	for i, v := range params {
		if v != global[i] && v == v {
			t.Errorf("parameter %d is not reset", i)
		}
	}
}

// If an embedding row appears twice in a batch, both gradients are applied. With sum pooling, the
// example {2, 2} is equivalent to reading the row once with twice the gradient.
func TestRowTwiceInBatch(t *testing.T) {
	n := compile(t, Spec{[]int{2},
		[]LayerSpec{{Kind: "embedding-bag", Rows: []int{3}, Dim: 1, Pool: "sum"}}, "squared"})
	params := []float32{0, 1, 2}
	// The outputs are 4 and 3 and the targets are 0. The first example gives row 2 a gradient of
	// 4/2 twice, and the second gives 3/2 to rows 1 and 2.
	train(t, newTrainer(t, n, 2), params, []float32{2, 2, 1, 2}, []float32{0, 0}, TrainConfig{})
	after := train(t, newTrainer(t, n, 2), params, []float32{2, 2, 1, 2}, []float32{0, 0},
		TrainConfig{Epochs: 1, Rate: 1})
	if !slices.Equal(after, []float32{0, 1 - 1.5, 2 - 5.5}) {
		t.Errorf("after a step %v", after)
	}
}

// Padding adds nothing, and an empty bag gives zeros.
func TestBagPadding(t *testing.T) {
	n := compile(t, Spec{[]int{3}, []LayerSpec{{Kind: "embedding-bag", Rows: []int{3}, Dim: 1}},
		"squared"})
	out := make([]float32, 3)
	NewPredictor(n, []float32{100, 1, 2}).Predict([]float32{0, 1, 2, 0, 0, 0, 2, 0, 0}, out)
	if !slices.Equal(out, []float32{1.5, 0, 2}) {
		t.Errorf("means %v", out)
	}
}

func TestEmbeddingRefuses(t *testing.T) {
	for _, l := range []LayerSpec{
		{Kind: "embedding", Dim: 3},
		{Kind: "embedding", Rows: []int{3, 3}, Dim: 3},
		{Kind: "embedding", Rows: []int{3}},
		{Kind: "embedding", Rows: []int{0}, Dim: 3},
		{Kind: "embedding", Rows: []int{1 << 24}, Dim: 1 << 17},
		{Kind: "embedding", Rows: []int{3}, Dim: 3, Columns: []int{3}},
		{Kind: "embedding", Rows: []int{3}, Dim: 3, Columns: []int{-1}},
		{Kind: "embedding", Rows: []int{3}, Dim: 3, Columns: []int{0, 0, 0, 0}},
		{Kind: "embedding-bag", Rows: []int{3, 3, 3}, Dim: 3},
		{Kind: "embedding-bag", Rows: []int{3}, Dim: 3, Pool: "max"},
		{Kind: "embedding-bag", Rows: []int{3}, Dim: 3, Gain: -1},
		{Kind: "embedding-bag", Rows: []int{3}, Dim: 3, Spans: [][]int{}},
		{Kind: "embedding-bag", Rows: []int{3}, Dim: 3, Spans: [][]int{{0, 1}, {2, 3}}},
		{Kind: "embedding-bag", Rows: []int{3}, Dim: 3, Spans: [][]int{{2, 4}}},
	} {
		if _, err := (Spec{[]int{3}, []LayerSpec{l}, "squared"}).Compile(); err == nil {
			t.Errorf("%v compiles", l)
		} else {
			t.Log(err)
		}
	}
	s := Spec{[]int{3},
		[]LayerSpec{{Kind: "dense", Units: 3}, {Kind: "embedding", Rows: []int{3}, Dim: 3}}, "squared"}
	if _, err := s.Compile(); err == nil {
		t.Error("an embedding reads what is not ids")
	}
}

// sqrt pooling divides by the square root of the number of ids, but counts at least four ids in a
// bag with sixteen positions: nine ids divide by √9, and one id by √4.
func TestSqrtPoolKeepsShortBagsQuiet(t *testing.T) {
	n := compile(t, Spec{[]int{16},
		[]LayerSpec{{Kind: "embedding-bag", Rows: []int{2}, Dim: 1, Pool: "sqrt", Gain: 3}}, "squared"})
	x, out := make([]float32, 32), make([]float32, 2)
	copy(x[15:], slices.Repeat([]float32{1}, 10))
	NewPredictor(n, []float32{0, 1}).Predict(x, out)
	if !slices.Equal(out, []float32{1.5, 9}) {
		t.Errorf("%v, want 3·1/√4 and 3·9/√9", out)
	}
}
