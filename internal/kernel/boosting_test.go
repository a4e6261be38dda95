package kernel

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// boostingLengths covers empty slices, whole vectors, leftover elements and several blocks.
var boostingLengths = []int{0, 1, 7, 8, 31, 32, 33, 100, 300, block + 37}

func TestPortableExp(t *testing.T) {
	for x := -30.; x <= 30; x += .013 {
		if got := PortableExp(x); math.Abs(got/math.Exp(x)-1) > 1e-5 {
			t.Fatalf("PortableExp(%v) is %v, want %v", x, got, math.Exp(x))
		}
	}
	if PortableExp(1e9) != PortableExp(30) || PortableExp(math.NaN()) != PortableExp(-30) {
		t.Error("arguments are not clamped")
	}
}

func TestLogisticGradients(t *testing.T) {
	special := []float64{0, math.Copysign(0, -1), 30, -30, 31, -31, 1e-40, math.Inf(1), math.Inf(-1),
		math.NaN()}
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 1))
		for _, n := range boostingLengths {
			logits, y := make([]float32, n), make([]float32, n)
			for i := range n {
				logits[i] = float32(4 * rng.NormFloat64())
				y[i] = float32(rng.IntN(4)) / 3
				if i < len(special) {
					logits[i] = float32(special[i])
				}
			}
			d := newGuarded(n, 1, GradPair{-7, -7})
			LogisticGradients(d.x, logits, y)
			d.check(t, "LogisticGradients")
			for i, z := range logits {
				want := CrossEntropyGradient(1/(1+PortableExp(-float64(z))), float64(y[i]))
				if d.x[i] != want {
					t.Fatalf("logit %v, label %v: got %v, want %v", z, y[i], d.x[i], want)
				}
			}
		}
	})
}

func TestPackGradients(t *testing.T) {
	p := Packing{Offset: GradPair{8, 15}, Dropped: GradPair{5, 4}, HessianBits: 31}
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 2))
		for _, n := range boostingLengths {
			d, want := make([]GradPair, n), make([]int64, n)
			var fractions, wholes int64
			for i := range d {
				g, h := rng.Int64N(1<<23)-1<<22, rng.Int64N(1<<17)
				d[i] = GradPair{int32(g), int32(h)}
				want[i] = (g+8)>>5<<31 + (h+15)>>4
				fractions += g * g / GradientOne % GradientOne
				wholes += g * g / GradientOne / GradientOne
			}
			dst := newGuarded(n, 1, int64(-7))
			f, w := PackGradients(dst.x, d, p)
			dst.check(t, "PackGradients")
			if !slices.Equal(dst.x, want) || f != fractions || w != wholes {
				t.Fatalf("%d pairs are packed wrongly, or their sums %d and %d are not %d and %d",
					n, f, w, fractions, wholes)
			}
		}
	})
}

func TestGroupBins(t *testing.T) {
	small := BinGroups{First: 2, Stride: 3, Shift: 1, Tails: 2, Last: 7}
	cellOf := map[uint16]uint16{1: 1, 2: 2, 3: 2, 4: 3, 9: 4, 10: 5, 253: 5, 254: 6, 255: 7}
	for bin, want := range cellOf {
		if got := small.Cell(bin); got != want {
			t.Errorf("bin %d is in cell %d, want %d", bin, got, want)
		}
	}
	bins := make([]uint16, 256+5)
	for i := range bins {
		bins[i] = uint16(i % 256)
	}
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 3))
		for i := range 4000 {
			g := BinGroups{Stride: uint16(1 + i%128), Tails: uint16(rng.IntN(128) * rng.IntN(2))}
			g.Shift = uint16(rng.IntN(int(g.Stride)))
			g.First = max(g.Tails, 1) + 1
			g.Last = max(2*g.Tails, 1) + uint16(2+rng.IntN(254))
			cells := newGuarded(len(bins), 1, uint16(999))
			GroupBins(cells.x, bins, g)
			cells.check(t, "GroupBins")
			for i, bin := range bins {
				if cells.x[i] != g.Cell(bin) {
					t.Fatalf("%+v: bin %d is in cell %d, want %d", g, bin, cells.x[i], g.Cell(bin))
				}
			}
		}
	})
}

func TestHistogramSums(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 4))
		for _, n := range boostingLengths {
			cells, nodes, values := make([]uint16, n), make([]uint8, n), make([]int64, n)
			var got, want [HistogramCells]int64
			for i := range n {
				cells[i] = uint16(rng.IntN(250))
				nodes[i] = uint8(rng.IntN(256))
				values[i] = int64(rng.Uint64())
				want[250*int(nodes[i])+int(cells[i])] += values[i]
			}
			at := newGuarded(n, 1, uint16(7))
			AddMultiples(at.x, cells, nodes, 250)
			at.check(t, "AddMultiples")
			AddToHistogram(&got, at.x, values)
			if got != want {
				t.Fatalf("the histogram of %d rows is wrong", n)
			}
			sums := newGuarded(n, 1, int64(-7))
			AddInt64(sums.x, values)
			sums.check(t, "AddInt64")
			for i, v := range values {
				if sums.x[i] != v-7 {
					t.Fatalf("AddInt64 of %d: element %d is %d, want %d", n, i, sums.x[i], v-7)
				}
			}
		}
	})
}
