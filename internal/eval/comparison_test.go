package eval

import (
	"slices"
	"testing"
)

// scipy.stats.ttest_rel gives the one-sided p-value 0.02043, which corresponds to z = 2.04495. The
// mean loss rises by 0.25, from 0.7083.
func TestComparisonMatchesSciPy(t *testing.T) {
	reference := []float32{.5, .25, 1, .75, .5, 1.25, nan32}
	candidate := []float32{.75, .5, 1, 1.25, .5, 1.75, 9}
	c := Compare(reference, candidate)
	for _, x := range []struct {
		z      float64
		effect MinEffect
		worse  bool
	}{
		{2.0449, MinEffect{}, true}, {2.0450, MinEffect{}, false},
		{2, MinEffect{Relative: .35}, true}, {2, MinEffect{Relative: .36}, false},
		{2, MinEffect{Absolute: .24}, true}, {2, MinEffect{Absolute: .26}, false},
	} {
		if got := c.Worse(x.z, x.effect); got != x.worse {
			t.Errorf("%+v: %v", x, got)
		}
	}
	if c.Rows() != 6 || Compare(candidate, reference).Worse(0, MinEffect{}) {
		t.Errorf("%d rows, want 6; or the better model is called worse", c.Rows())
	}
}

func TestComparisonOfFewRows(t *testing.T) {
	for name, c := range map[string]struct {
		candidate []float32 // the reference has a loss of 1 on each row
		worse     bool
	}{
		"no rows":                {nil, false},
		"two rows":               {[]float32{9, 9}, false},
		"no variance":            {[]float32{2, 2, 2}, true},
		"equal losses":           {[]float32{1, 1, 1}, false},
		"one outlier":            {[]float32{1, 1, 1, 1, 1, 1e6}, false},
		"gross, with an outlier": {[]float32{50, 60, 70, 80, 90, 1e6}, true},
	} {
		reference := slices.Repeat([]float32{1}, len(c.candidate))
		if got := Compare(reference, c.candidate).Worse(3, MinEffect{}); got != c.worse {
			t.Errorf("%s: worse is %v", name, got)
		}
	}
}
