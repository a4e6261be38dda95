package dp

import (
	"math"
	"testing"
)

// between fails the test unless low <= got <= high. NaN always fails.
func between(t *testing.T, what any, got, low, high float64) {
	t.Helper()
	if !(got >= low && got <= high) {
		t.Errorf("%v: got %.12g, want %.12g to %.12g", what, got, low, high)
	}
}

func must(x float64, err error) float64 {
	if err != nil {
		panic(err)
	}
	return x
}

// The values are from the tests of Opacus, TensorFlow Privacy and dp_accounting.
func TestRDPPublished(t *testing.T) {
	for _, c := range []struct {
		Event
		delta, want float64
	}{
		{Event{1.5, .04, 2250}, 1e-5, 7.32911117143},
		{Event{.7, 1, 2}, 1e-5, 10.8602036},
		{Event{1.3, .0025, 6000}, 1e-5, .7242234026},
		{Event{1, .001, 30000}, 1e-7, 1.4154988495},
		{Event{4.530877117, 1, 1}, 1e-6, 1},
	} {
		got := must(RDP(c.delta, c.Event))
		between(t, c, got, c.want-1e-7, c.want+5e-7)
		price := Gaussian(c.Multiplier, c.Rate).Times(int64(c.Steps))
		between(t, c, price.Epsilon(c.delta), got, got+float64(c.Steps)*unit)
	}
}

func TestDivergenceAgainstQuadrature(t *testing.T) {
	for _, sigma := range []float64{.2, .7, 2, 30, 1000} {
		for _, q := range []float64{1e-6, .01, .5, .999} {
			for _, alpha := range []float64{1.1, 1.9, 2, 4.5, 10.9, 63} {
				const dz = 1.0 / 16
				sum := math.Inf(-1)
				for z := -12.0; z < alpha/sigma+12; z += dz {
					loss := logAdd(math.Log1p(-q), math.Log(q)+(z-.5/sigma)/sigma)
					sum = logAdd(sum, alpha*loss-z*z/2+math.Log(dz/math.Sqrt(2*math.Pi)))
				}
				want := sum / (alpha - 1)
				between(t, []float64{sigma, q, alpha}, divergence(sigma, q, alpha),
					want, want+1e-12*(1+want))
			}
		}
	}
}

func FuzzAccountants(f *testing.F) {
	for _, x := range []float64{math.NaN(), math.Inf(1), -1, 0, 5e-324, 1e-150, 1e-4,
		1 - 0x1p-53, 1e300} {
		f.Add(x, .1, 1, 1e-5)
		f.Add(3.0, x, 3, 1e-5)
		f.Add(3.0, .1, 3, x)
	}
	for _, steps := range []int{math.MinInt, 0, math.MaxInt} {
		f.Add(1.0, .1, steps, 1e-5)
	}
	f.Fuzz(func(t *testing.T, sigma, q float64, steps int, delta float64) {
		e := Event{sigma, q, steps}
		rdp, err := RDP(delta, e)
		pld, errPLD := PLD(delta, e)
		valid := sigma > 0 && sigma <= math.MaxFloat64 && q > 0 && q <= 1 && steps > 0 &&
			delta > 0 && delta < 1
		if (err == nil) != (errPLD == nil) || !valid && err == nil ||
			valid && sigma > 1e-100 && err != nil {
			t.Fatalf("%v at delta %v: errors %v and %v", e, delta, err, errPLD)
		}
		between(t, e, pld, 0, rdp)
		if err != nil && steps != 0 {
			rdp = math.Inf(1)
		}
		ledger := Gaussian(sigma, q).Times(int64(steps)).Epsilon(delta)
		between(t, e, ledger, rdp*(1-roundOffMargin), math.Inf(1))
	})
}
