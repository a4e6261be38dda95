package kernel

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
)

// TestDepthwise compares the kernel with naive float64 loops. One pixel is NaN, and clamping must
// not hide it.
func TestDepthwise(t *testing.T) {
	acts := map[Activation]func(float64) float64{
		Identity: func(x float64) float64 { return x },
		ReLU:     func(x float64) float64 { return max(x, 0) },
		ReLU6:    func(x float64) float64 { return min(max(x, 0), 6) },
		Tanh:     math.Tanh,
	}
	onPaths(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 2))
		for _, n := range []int{1, 7, 8, 9, 16, 40, 127, 255, 4000} {
			for act := range Activation(ReLU6 + 1) {
				if f := acts[act]; f != nil {
					checkDepthwise(t, rng, Taps{4, n, 2, 3, 2 * n, 9*n + 1, 3 * n}, act, f)
				}
			}
		}
	})
}

func checkDepthwise(t *testing.T, rng *rand.Rand, p Taps, act Activation, f func(float64) float64) {
	n, what := p.Channels, fmt.Sprintf("%+v with activation %d", p, act)
	src, weights, bias := random(rng, p.Rows*p.Width), random(rng, 9*n), random(rng, n)
	Scale(bias, 8)
	src[0] = float32(math.NaN())
	dst := newGuarded(p.Windows*n, 1, float32(guard))
	Depthwise(dst.x, src, weights, bias, p, act)
	dst.check(t, what)
	for i, got := range dst.x {
		sum := float64(bias[i%n])
		for tap := range p.Rows * p.Columns {
			y, x := tap/p.Columns, tap%p.Columns
			sum += float64(src[i/n*p.Step+y*p.Width+x*n+i%n]) * float64(weights[x*p.WeightColumn+y*n+i%n])
		}
		if want := f(sum); (got != got) != (want != want) || math.Abs(float64(got)-want) > 1e-4 {
			t.Fatalf("%s: output %d is %v, want %v", what, i, got, want)
		}
	}
}
