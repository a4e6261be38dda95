package dp

import (
	"math"
	"math/rand/v2"
	"testing"

	"choir.example/internal/testutil/tier"
)

var deviations = []int64{1, 2, 3, 10, 127, 128, 1 << 21, 3_628_073, maxDeviation}

// misfit returns the chi-square statistic as a standard normal score (the Wilson-Hilferty
// approximation).
func misfit(counts, weights []float64) float64 {
	var n, total, chi, bins float64
	for i := range counts {
		n, total = n+counts[i], total+weights[i]
	}
	var got, want float64
	for i := range counts { // merge bins until their expected count is large enough
		got, want = got+counts[i], want+n*weights[i]/total
		if want >= 20 || i == len(counts)-1 {
			chi, bins = chi+(got-want)*(got-want)/max(want, 5), bins+1
			got, want = 0, 0
		}
	}
	variance := 2 / (9 * (bins - 1))
	return (math.Cbrt(chi/(bins-1)) - 1 + variance) / math.Sqrt(variance)
}

// gaussianMisfit tests the shape of the sampled distribution and, for a large standard deviation,
// the lowest bits of the samples.
func gaussianMisfit(deviation int64, add func([]int64, int64)) float64 {
	const bins = 4096
	width := deviation/256 + 1
	var shape, want, residues, even [bins]float64
	for i := range want {
		z, dz := float64(i-bins/2)*float64(width)/float64(deviation), 1/float64(deviation)
		want[i], even[i] = math.Exp(-z*z/2), 1
		if width > 1 {
			want[i] = normalTail(z-dz/2) - normalTail(z+dz*(float64(width)-.5))
		}
	}
	v := make([]int64, 10_000)
	for range tier.Size(2) * 100 { // the size is in millions of draws
		clear(v)
		add(v, deviation)
		for _, x := range v {
			shape[(x+bins/2*width)/width]++
			residues[x&(bins-1)]++
		}
	}
	if deviation < bins {
		return misfit(shape[:], want[:])
	}
	return max(misfit(shape[:], want[:]), misfit(residues[:], even[:]))
}

func TestGaussianFits(t *testing.T) {
	tier.Long.Require(t)
	s := Seeded(1)
	for _, deviation := range deviations {
		between(t, deviation, gaussianMisfit(deviation, s.AddGaussian), -4, 4)
	}
}

func TestWrongSamplersDoNotFit(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for name, c := range map[string]struct {
		deviation int64
		distort   func(float64) float64
	}{
		"rounded":    {2, func(z float64) float64 { return z }},
		"2 % narrow": {1 << 21, func(z float64) float64 { return .98 * z }},
		"clamped":    {1 << 21, func(z float64) float64 { return min(z, 3.5) }},
		"float32":    {maxDeviation, func(z float64) float64 { return float64(float32(z)) }},
	} {
		between(t, name, gaussianMisfit(c.deviation, func(v []int64, deviation int64) {
			for i := range v {
				v[i] = int64(math.Round(c.distort(r.NormFloat64()) * float64(deviation)))
			}
		}), 4, math.Inf(1))
	}
}

// A statistical test cannot detect one misplaced cell, so this test directly checks the invariant
// that makes the sampler exact: its cells cover the density curve.
func TestCoverContainsTheCurve(t *testing.T) {
	for _, deviation := range append(deviations, 63, 64, 255, maxDeviation-1) {
		c := newCover(gaussianCurve(deviation))
		curve := func(x uint64) float64 { return c.curve.float(x) * float64(c.levels) }
		stack := make([]float64, c.columns)
		for _, i := range c.column[:c.inner] {
			stack[i]++
		}
		for i := range c.columns {
			between(t, "top of inner cells", stack[i], 0, curve((i+1)<<c.widthBits-1))
		}
		for j, level := range c.level {
			i := c.column[int(c.inner)+j]
			between(t, "level of edge cell", float64(level), stack[i], stack[i])
			stack[i]++
		}
		for i := range c.columns {
			between(t, "curve in a column", curve(i<<c.widthBits), 0, stack[i])
		}
		for block := range 5 {
			x := (c.columns + uint64(block)<<blockBits) << c.widthBits
			between(t, "curve in the tail", curve(x), 0, math.Ldexp(1, -block-blockBits-1))
		}
		between(t, "number of the tail cell", float64(int(c.inner)+len(c.level)), 0, cells-1)
	}
}

// The tail cell's acceptance rate equals the fraction of the cell that lies under the density
// curve.
func TestTail(t *testing.T) {
	const tries = 1_000_000
	s, c := Seeded(1), newCover(127)
	var got, want float64
	for range tries {
		if _, ok := c.tryTail(0, s); ok {
			got++
		}
	}
	for x := c.columns; x < 2*c.columns; x++ {
		want += tries * c.curve.float(x) * float64(c.levels)
	}
	between(t, "accepted", got, want-3*math.Sqrt(want), want+3*math.Sqrt(want))
}

func TestFastPathAddsTheSameDraws(t *testing.T) {
	for _, deviation := range deviations {
		v := make([]int64, 20_000)
		for i := range v {
			v[i] = int64(i)
		}
		fast, slow := Seeded(1), Seeded(1)
		fast.AddGaussian(v[:77], deviation)
		fast.AddGaussian(v[77:], deviation)
		for i := 0; i < len(v); {
			if x, ok := fast.cover.try(slow); ok {
				if v[i] != int64(i)+x {
					t.Fatalf("deviation %d: draw %d differs", deviation, i)
				}
				i++
			}
		}
	}
}

func BenchmarkAddGaussian(b *testing.B) {
	s, v := Secret(), make([]int64, 199_210) // the number of parameters of the 2NN model
	for b.Loop() {
		s.AddGaussian(v, 1<<21)
	}
	b.ReportMetric(float64(b.N)*float64(len(v))/1e6/b.Elapsed().Seconds(), "Mdraws/s")
}
