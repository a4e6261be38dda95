package kernel

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestGELU(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		x := []float32{-1e30, 1e30, float32(math.Inf(-1))}
		for v := float32(-9); v < 9; v += 1.0 / 1021 {
			x = append(x, v)
		}
		got := newGuarded(len(x), 1, float32(7))
		GELU(got.x, x)
		got.check(t, "GELU")
		for i, v := range x {
			want := max(float64(v), -99) * math.Erfc(-float64(v)/math.Sqrt2) / 2
			limit := 1e-6 * max(1, math.Abs(max(float64(v), -10)))
			if !(math.Abs(float64(got.x[i])-want) < limit) {
				t.Fatalf("GELU(%v) is %v, want %v", v, got.x[i], want)
			}
		}
		nan := []float32{float32(math.NaN())}
		GELU(nan, nan)
		if nan[0] == nan[0] {
			t.Errorf("NaN becomes %v", nan[0])
		}
	})
}

func TestNormalise(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(9, 9))
		for n := 1; n <= edge; n++ {
			x, weight, bias := random(rng, n), random(rng, n), random(rng, n)
			var mean, variance float64
			for i := range x {
				x[i] += 3
				mean += float64(x[i]) / float64(n)
			}
			for _, v := range x {
				variance += (float64(v) - mean) * (float64(v) - mean) / float64(n)
			}
			got := newGuarded(n, 1, float32(7))
			copy(got.x, x)
			Normalise(got.x, weight, bias, .1)
			got.check(t, "Normalise")
			for i, v := range x {
				want := (float64(v)-mean)/math.Sqrt(variance+.1)*float64(weight[i]) + float64(bias[i])
				if !(math.Abs(float64(got.x[i])-want) < 1e-5) {
					t.Fatalf("element %d of %d is %v, want %v", i, n, got.x[i], want)
				}
			}
		}
	})
}

func TestSoftmaxRows(t *testing.T) {
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(9, 9))
		for _, s := range [][2]int{{0, 8}, {2, 8}, {5, 24}, {130, 520}} {
			rows, width := s[0], s[1]
			want := random(rng, rows*width)
			for i := range want {
				want[i] = 5*want[i] - float32(200*(i/width%3))
				if i%7 == 3 {
					want[i] = float32(math.Inf(-1))
				}
			}
			if rows > 0 {
				want[2] = float32(math.NaN())
			}
			got := newGuarded(len(want), 1, float32(7))
			copy(got.x, want)
			SoftmaxRows(got.x, width)
			got.check(t, "SoftmaxRows")
			for row := range slices.Chunk(want, width) {
				Softmax(row, row)
			}
			for i, v := range want {
				if !near(got.x[i], float64(v), 1e-5) {
					t.Fatalf("%d×%d: element %d is %v, want %v", rows, width, i, got.x[i], v)
				}
			}
		}
	})
}
