package dp

import (
	"fmt"
	"math"
	"testing"

	"choir.example/internal/testutil/tier"
)

func TestPLDPublished(t *testing.T) {
	for _, c := range []struct {
		Event
		delta, low, high float64
	}{
		// These values come from TensorFlow Privacy's tests, and from dp_accounting's delta for
		// epsilon 1.
		{Event{.7, .01, 120}, 1e-5, 2.4612381, 2.4617},
		{Event{.7, 1, 2}, 1e-5, 10.1224946, 10.123},
		{Event{.5, .2, 3}, .15594, .999, 1.001},
		// Opacus' tests give upper bounds that include a margin of about 0.01.
		{Event{1.5, .04, 2249}, 1e-5, 6.77739571 - .011, 6.77739571 - .009},
		{Event{3, .001, 50000}, 1e-6, .30969416 - .011, .30969416 - .009},
		{Event{3, .05, 20000}, 1e-6, 13.9611147 - .011, 13.9611147 - .009},
	} {
		between(t, c, must(PLD(c.delta, c.Event)), c.low, c.high)
	}
}

// Round-off matters most when large privacy losses are rare. The reference value 0.95197 comes from
// one FFT of 2^19 points in extended precision, and is accurate to about 0.0002.
func TestPLDAtSmallRates(t *testing.T) {
	between(t, "epsilon", must(PLD(1e-12, Event{.8, 1e-4, 100_000})), .9517, .954)
}

// oneStep returns the epsilon of a single step, for the removal of one privacy unit, by solving the
// closed form for delta.
func oneStep(sigma, q, delta float64) float64 {
	low, high := 0.0, 600.0
	for range 60 {
		epsilon := (low + high) / 2
		ratio := 1 + math.Expm1(epsilon)/q
		z := sigma*math.Log(ratio) + .5/sigma
		if q*(normalTail(z-1/sigma)-ratio*normalTail(z)) > delta {
			low = epsilon
		} else {
			high = epsilon
		}
	}
	return low
}

func TestPLDOfOneStep(t *testing.T) {
	for _, sigma := range []float64{.1, .8, 20} {
		for _, q := range []float64{1e-3, .3, 1} {
			for _, delta := range []float64{.01, 1e-6, 1e-30} {
				want := oneStep(sigma, q, delta)
				got := must(PLD(delta, Event{sigma, q, 1}))
				between(t, []float64{sigma, q, delta}, got, want, want+.002)
			}
		}
	}
}

// A sampling rate just below 1 exercises every convolution, while the closed form for a rate of 1
// still applies. Most of these deltas are far below the round-off error of an FFT.
func TestPLDComposesInBothDirections(t *testing.T) {
	tier.Long.Require(t)
	const q = 1 - 1e-15
	events := []Event{{200, q, 40000}, {10, q, 77}, {10, q, 23}, {2, 1, 4}, {1, 1, 1}}
	for _, delta := range []float64{1e-3, 1e-18, 1e-60} {
		want := oneStep(.5, 1, delta)
		between(t, delta, must(PLD(delta, events...)), want, want+.001)

		adding := composition{delta: delta, steps: 100,
			pairs: []dominatingPair{newPair(Event{5, q, 100}, true, delta*1e-12)}}
		between(t, delta, adding.epsilon(0, 100), want, want+.001)
	}
}

func TestConvolutionKeepsItsErrorBound(t *testing.T) {
	s := Seeded(1)
	for _, n := range []int{1, 2, 3, 1000} {
		// Small multiples of 2^-12 have exact products and sums.
		a, b, want := make([]float64, n), make([]float64, n), make([]float64, 2*n-1)
		for range 1 << 12 {
			a[s.word()%uint64(n)] += 0x1p-12
			b[s.word()%uint64(n)] += 0x1p-12
		}
		for i := range a {
			for j := range b {
				want[i+j] += a[i] * b[j]
			}
		}
		got, slack := new(fft).convolve(a, b)
		var sum float64
		for i := range want {
			sum += math.Abs(got[i] - want[i])
		}
		between(t, n, sum, 0, slack)
	}
}

func BenchmarkPLD(b *testing.B) {
	for _, e := range []Event{{1.7, .05, 400}, {1.5, .04, 2250}, {1.1, .004, 14063},
		{1, .01, 100_000}, {.6, .001, 100_000}} {
		b.Run(fmt.Sprint(e), func(b *testing.B) {
			for b.Loop() {
				must(PLD(1e-5, e))
			}
		})
	}
}
