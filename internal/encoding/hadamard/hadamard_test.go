package hadamard

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
)

func normal(n int) []float32 {
	v, random := make([]float32, n), rand.New(rand.NewPCG(uint64(n), 1))
	for i := range v {
		v[i] = float32(math.Round(1000 * random.NormFloat64()))
	}
	return v
}

func squares(v []float32) (sum float64) {
	for _, x := range v {
		sum += float64(x) * float64(x)
	}
	return sum
}

func TestTransformIsSylvestersMatrix(t *testing.T) {
	for n := 1; n <= 256; n *= 2 {
		v, want := normal(n), make([]float32, n)
		for i := range n {
			for k, x := range v {
				want[i] += x * float32(1-2*(bits.OnesCount(uint(i&k))%2))
			}
		}
		transform(v)
		if !slices.Equal(v, want) {
			t.Errorf("length %d: got %v, want %v", n, v, want)
		}
	}
}

func TestRestoreUndoesRotate(t *testing.T) {
	for _, n := range []int{0, 1, 2, 3, 7, 64, 4097, 8191, 50000} {
		v, want := normal(n), normal(n)
		Rotate(v, 5)
		if math.Abs(squares(v)-squares(want)) > 1e-5*squares(want) {
			t.Errorf("length %d: squared norm %g, want %g", n, squares(v), squares(want))
		}
		Unrotate(v, 5)
		for i, x := range v {
			if math.Abs(float64(x-want[i])) > .01 {
				t.Fatalf("length %d: coordinate %d is %v, want %v", n, i, x, want[i])
			}
		}
	}
}

// The lengths include those at which the two blocks overlap most and least.
func TestUnevenVectorsBecomeEven(t *testing.T) {
	for _, n := range []int{8192, 8193, 12000, 16383} {
		for _, part := range [][2]int{{0, 1}, {n - 1, n}, {0, 64}, {n - 640, n}, {0, n}} {
			v := make([]float32, n)
			for i := part[0]; i < part[1]; i++ {
				v[i] = 1
			}
			Rotate(v, 7)
			peak := float64(max(slices.Max(v), -slices.Min(v))) / math.Sqrt(squares(v)/float64(n))
			if peak > 7 {
				t.Errorf("ones at %v of %d: a coordinate is %.1f deviations from 0", part, n, peak)
			}
		}
	}
}

// Nodes and coordinators on all processors must agree on these bits.
func TestRotationIsPinned(t *testing.T) {
	v, hash := make([]float32, 3000), uint32(0)
	for i := range v {
		v[i] = float32(i*i%1001 - 500)
	}
	Rotate(v, 1)
	for _, x := range v {
		hash = 31*hash + math.Float32bits(x)
	}
	if hash != 0x7229f302 {
		t.Errorf("the rotated vector has the hash %#x", hash)
	}
}

func BenchmarkRotate(b *testing.B) {
	v := normal(1_000_000)
	for b.Loop() {
		Rotate(v, 1)
	}
}
