package kernel

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestEveryEdgeOfATile runs each height and width of a small tile with each remainder of the depth,
// on slices that end at a guard page. Small integers make the sums exact. Unlike TestShapes, it is
// fast enough for an emulator.
func TestEveryEdgeOfATile(t *testing.T) {
	const limit = 200
	var a, b, dst, bias []float32
	for i, x := range []*[]float32{&a, &b, &dst, &bias} {
		*x = atEnd[float32](t, limit)
		for j := range *x {
			(*x)[j] = float32((j*j+i)%11 - 5)
		}
	}
	before := slices.Clone(dst)
	onPaths(t, func(t *testing.T) {
		for at := range 5 * 20 * 9 * 4 {
			m, n, k, variant := 1+at%5, 1+at/5%20, 1+at/100%9, at/900
			left, right := Strided{a[limit-m*k:], k, 1, k, 0}, b[limit-k*n:]
			if variant&1 != 0 {
				left.Row, left.Column = 1, m
			}
			e := Epilogue{Beta: 1}
			if variant&2 != 0 {
				e.Bias, e.Activation = bias[limit-n:], ReLU
			}
			want := slices.Clone(before)
			for at := range m * n {
				i, j, sum := at/n, at%n, &want[limit-m*n+at]
				for l := range k {
					*sum -= 2 * left.Data[i*left.Row+l*left.Column] * right[l*n+j]
				}
				if e.Bias != nil {
					*sum = max(*sum+e.Bias[j], 0)
				}
			}
			copy(dst, before)
			Products(Repeat{Times: 1}, Matrix{dst[limit-m*n:], n}, left, Matrix{right, n}, m, n, k, -2, e)
			if !slices.Equal(dst, want) {
				t.Fatalf("%d×%d×%d, variant %d: got %v, want %v", m, n, k, variant, dst, want)
			}
		}
	})
}

// TestEvenRows checks that a row's result is bit-identical at every position in a matrix with any
// even number of rows.
func TestEvenRows(t *testing.T) {
	const n, k = 23, 37
	rng := rand.New(rand.NewPCG(6, 6))
	row, b := random(rng, k), Matrix{random(rng, k*n), n}
	onPaths(t, func(t *testing.T) {
		var first []float32
		for m := EvenRows; m <= MaxEvenRows; m += EvenRows {
			dst := make([]float32, m*n)
			NN(Matrix{dst, n}, Matrix{slices.Repeat(row, m), k}, b, m, n, k, Epilogue{})
			if first == nil {
				first = dst[:n]
			}
			if !slices.Equal(dst, slices.Repeat(first, m)) {
				t.Errorf("the same row has different results among %d rows", m)
			}
		}
	})
}
