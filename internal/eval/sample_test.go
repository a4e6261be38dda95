package eval

import (
	"math"
	"testing"
)

// 1, 2 and 3 have mean 2 and standard error 0.577, so z is 3.464.
func TestMeanAboveZero(t *testing.T) {
	var s Sample
	s.Add(1)
	if s.MeanAboveZero(0) {
		t.Error("one number is significant")
	}
	s.Add(math.NaN())
	s.Add(2)
	s.Add(3)
	if s != (Sample{3, 6, 14}) || !s.MeanAboveZero(3.46) || s.MeanAboveZero(3.47) {
		t.Errorf("%+v is not 3.464 standard errors above 0", s)
	}
}

func TestSummaries(t *testing.T) {
	values := []float64{9, 4, 2, 4, 5, 7, 4, 5}
	mean, stdDev := MeanStdDev(values)
	for name, c := range map[string]struct{ got, want float64 }{
		"mean":           {mean, 5},
		"deviation":      {stdDev, 2},
		"median":         {Quantile(values, .5), 4.5},
		"90th":           {Quantile(values, .9), 8},
		"median of none": {Quantile(nil, .5), 0},
		"upper median":   {UpperQuantile(values, .5), 5},
		"maximum":        {UpperQuantile([]float64{3, 1}, 1), 3},
	} {
		checkClose(t, name, c.got, c.want, 0)
	}
}
