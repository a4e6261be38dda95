package forest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

var nan = float32(math.NaN())

// grown returns random trees. Each node above the maximum depth becomes a leaf with probability
// stop.
func grown(rng *rand.Rand, trees, depth, width, sums int, stop float64) *Forest {
	f := &Forest{Shape: Shape{Inputs: 20, Trees: trees, Width: width, Sums: sums, Outputs: sums}}
	add := func(n int) int {
		f.Children = append(f.Children, make([]float32, n)...)
		f.SplitInputs = append(f.SplitInputs, make([]float32, n)...)
		f.Thresholds, f.Nodes = append(f.Thresholds, make([]float32, n)...), f.Nodes+n
		return f.Nodes - n
	}
	var grow func(at, depth int)
	grow = func(at, depth int) {
		if depth == 0 || rng.Float64() < stop {
			f.SplitInputs[at], f.Leaves = float32(f.Leaves), f.Leaves+1
			f.Values = append(f.Values, values(rng, width, 0)...)
			return
		}
		left := add(2)
		f.Children[at], f.SplitInputs[at] = float32(left-at), float32(rng.IntN(2*f.Inputs))
		f.Thresholds[at] = values(rng, 1, 0)[0]
		grow(left, depth-1)
		grow(left+1, depth-1)
	}
	for range trees {
		root := add(1)
		f.Roots = append(f.Roots, float32(root))
		f.Targets = append(f.Targets, float32(rng.IntN(sums-width+1)))
		grow(root, depth)
	}
	f.Base, f.Mix, f.Shift = values(rng, sums, 0), values(rng, sums*sums, 0), values(rng, sums, 0)
	return f
}

// values returns coarsely rounded random values, so that many equal a threshold and both +0 and -0
// occur.
func values(rng *rand.Rand, n int, missing float64) (x []float32) {
	for i := range n {
		x = append(x, float32(math.Round(4*rng.NormFloat64())/4))
		if rng.Float64() < missing {
			x[i] = nan
		}
	}
	return x
}

// plainly is a naive reference implementation of the prediction that Forest documents.
func plainly(f *Forest, row []float32) []float32 {
	sums, out := slices.Clone(f.Base), slices.Clone(f.Shift)
	for t, root := range f.Roots {
		at := int(root)
		for f.Children[at] != 0 {
			read, next := int(f.SplitInputs[at]), at+int(f.Children[at])
			if x := row[read/2]; x > f.Thresholds[at] || x != x && read%2 == 1 {
				next++
			}
			at = next
		}
		for i := range f.Width {
			sums[int(f.Targets[t])+i] += f.Values[int(f.SplitInputs[at])*f.Width+i]
		}
	}
	for i, w := range f.Mix {
		out[i%f.Outputs] += sums[i/f.Outputs] * w
	}
	return out
}

func predicted(t testing.TB, f *Forest, x []float32) []float32 {
	p, err := NewPredictor(f.View(f.Params()))
	if err != nil {
		t.Fatal(err)
	}
	out := make([]float32, len(x)/f.Inputs*f.Outputs)
	p.Predict(x, out)
	return out
}

// All numbers are multiples of 1/4, so that sums are exact.
func TestPredictsAsAPlainWalk(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for trees := 1; trees < 3*lanes; trees++ {
		for _, leaf := range [][2]int{{1, 1}, {1, 3}, {2, 3}, {3, 3}} {
			f := grown(rng, trees, 7, leaf[0], leaf[1], .2)
			x := values(rng, 10*f.Inputs, .2)
			var want []float32
			for row := range slices.Chunk(x, f.Inputs) {
				want = append(want, plainly(f, row)...)
			}
			if got := predicted(t, f, x); !slices.Equal(got, want) {
				t.Fatalf("%+v: %v, want %v", f.Shape, got, want)
			}
		}
	}
}

func TestMapIsADenseLayer(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	f, x := grown(rng, 5, 3, 1, 3, 0), values(rng, 20, 0)
	y := predicted(t, f, x)
	f.AppendDense([]float32{0, -2, 1, 0, 0, 2}, []float32{0, 5})
	if got, want := predicted(t, f, x), []float32{y[1], 2*(y[2]-y[0]) + 5}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestBadIndicesAreRefused(t *testing.T) {
	for name, damage := range map[string]func(f *Forest){
		"cycle":          func(f *Forest) { f.Children[1] = -1 },
		"half a child":   func(f *Forest) { f.Children[0] = .5 },
		"no right child": func(f *Forest) { f.Children[0] = float32(f.Nodes - 1) },
		"child is NaN":   func(f *Forest) { f.Children[0] = nan },
		"input":          func(f *Forest) { f.SplitInputs[0] = float32(2 * f.Inputs) },
		"leaf":           func(f *Forest) { f.SplitInputs[f.Nodes-1] = float32(f.Leaves) },
		"root":           func(f *Forest) { f.Roots[0] = float32(f.Nodes) },
		"sum":            func(f *Forest) { f.Targets[0] = 2 },
		"a chain of 5000": func(f *Forest) {
			copy(f.Children, slices.Repeat([]float32{1}, 5000))
			clear(f.SplitInputs)
		},
	} {
		f := grown(rand.New(rand.NewPCG(5, 6)), 1, 12, 2, 3, 0)
		damage(f)
		if _, err := NewPredictor(f); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// Any forest that NewPredictor accepts gives the same predictions as a naive tree traversal.
func FuzzParameters(f *testing.F) {
	rng := rand.New(rand.NewPCG(7, 8))
	valid, x := grown(rng, 3, 3, 1, 2, .2), values(rng, 20, .2)
	f.Add([]byte{})
	f.Add([]byte{6, 3, 7, 255, 0, 9})
	f.Fuzz(func(t *testing.T, edits []byte) {
		params := valid.Params()
		for ; len(edits) > 1; edits = edits[2:] {
			params[int(edits[0])%len(params)] = float32(int8(edits[1])) / 2
		}
		edited := valid.View(params)
		if _, err := NewPredictor(edited); err == nil &&
			!slices.Equal(predicted(t, edited, x), plainly(edited, x)) {
			t.Error("the answers differ")
		}
	})
}

func BenchmarkPredict(b *testing.B) {
	for _, c := range []struct {
		trees, depth, width int
		stop                float64
	}{{300, 6, 1, 0}, {100, 16, 3, .2}} {
		b.Run(fmt.Sprintf("%d trees of depth %d", c.trees, c.depth), func(b *testing.B) {
			rng := rand.New(rand.NewPCG(1, 2))
			f := grown(rng, c.trees, c.depth, c.width, c.width, c.stop)
			p, _ := NewPredictor(f)
			x, out := values(rng, 1024*f.Inputs, .05), make([]float32, f.Outputs)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				p.Predict(x[i%1024*f.Inputs:][:f.Inputs], out)
			}
		})
	}
}
