package dp

import (
	"math"
	"testing"
)

func (b gaussianCurve) float(x uint64) float64 {
	z := float64(x) / float64(b)
	return math.Exp(-z * z / 2)
}

func TestBoundsEncloseTheCurve(t *testing.T) {
	s := Seeded(1)
	for range 100_000 {
		b := gaussianCurve(1 + s.word()>>(33+s.word()%31))
		x := s.word() % (9 * uint64(b))
		low, high := b.bounds(x)
		between(t, [2]uint64{uint64(b), x}, b.float(x)*(1<<heightBits), float64(low), float64(high))
	}
}

func TestAboveDecidesCloseCalls(t *testing.T) {
	s, b := Seeded(1), gaussianCurve(1000)
	for x, halvings := range map[uint64]uint{0: 0, 1: 0, 1500: 0, 6100: 8, 9000: 40} {
		digits := uint64(math.Ldexp(3*b.float(x), heightBits+int(halvings)))
		if !b.above(x, height{digits - 2, 3, halvings}, s) ||
			b.above(x, height{digits + 2, 3, halvings}, s) {
			t.Errorf("wrong beside the curve at %d", x)
		}
	}
	if !b.farBelow(30_000, height{1, 3, 40}) {
		t.Error("the far tail is left to the series")
	}
	// The digits drawn so far all equal those of the curve's height, so additional random digits
	// decide the comparison.
	digits, want := math.Modf(b.float(3000) * (1 << heightBits))
	var share float64
	for range 400 {
		if b.above(3000, height{uint64(digits), 1, 0}, s) {
			share += 1.0 / 400
		}
	}
	between(t, "share of ties under the curve", share, max(want-.08, .001), min(want+.08, .999))
}
