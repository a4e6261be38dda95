package eval

import (
	"math"
	"slices"
	"testing"
)

// The candidate is worse on three of four days, with 50 equal rows each.
func TestAComparisonCountsPeriods(t *testing.T) {
	var reference, candidate, broken []float32
	var days []int
	for i := range 200 {
		reference, candidate = append(reference, 1), append(candidate, []float32{2, 2, 2, .5}[i%4])
		days, broken = append(days, i%4), append(broken, 100*candidate[i])
	}
	c := CompareByPeriod(reference, candidate, days)
	// The four gains have the standard deviation 0.75.
	if stdErr := math.Sqrt(c.Gain.deviance()) / 200; math.Abs(stdErr-.375) > 1e-9 || c.Rows() != 200 {
		t.Errorf("standard error %v on %d rows", stdErr, c.Rows())
	}
	oneDay := make([]int, 200)
	if CompareByPeriod(reference, candidate, oneDay).Worse(1, MinEffect{}) ||
		!CompareByPeriod(reference, broken, oneDay).Worse(3, MinEffect{}) {
		t.Error("one day must reject only a broken model")
	}
	if c.Worse(2, MinEffect{}) || !CompareByPeriod(reference, candidate, nil).Worse(3, MinEffect{}) ||
		!CompareByPeriod(reference, broken, days).Worse(3, MinEffect{}) {
		t.Error("want a significant result only for independent rows, and for a broken model")
	}
}

func TestExcessVarianceIgnoresALastingChange(t *testing.T) {
	noisy, changed := ByPeriod{}, ByPeriod{}
	for i := range 100 {
		noisy.Add(i/10, float64(i/10%2))
		changed.Add(i/10, float64(i/50))
	}
	// Steps of 1 between means of ten rows imply a variance of 5, and the rows have 0.25.
	if a, b := noisy.ExcessVariance(), changed.ExcessVariance(); math.Abs(a-4.75) > 1e-9 || b != 0 {
		t.Errorf("excess variances %v and %v", a, b)
	}
}

func TestOneDayShowsOnlyALargeGain(t *testing.T) {
	for loss, want := range map[float32]bool{.6: false, .2: true} {
		c := CompareByPeriod(slices.Repeat([]float32{1}, 50), slices.Repeat([]float32{loss}, 50),
			make([]int, 50))
		if got := c.Gain.MeanAboveZero(1.5); got != want {
			t.Errorf("a loss of %v instead of 1 is significant: %v", loss, got)
		}
	}
}
