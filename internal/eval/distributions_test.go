package eval

import (
	"math"
	"testing"
)

// The expected values are from scipy.stats.t.
func TestStudentMatchesSciPy(t *testing.T) {
	for _, c := range []struct{ t, df, want float64 }{
		{0, 5, .5}, {1, 2, .2113248654051871}, {2.5, 9, .016930913841492867},
		{4, 30, .0001909228180418782}, {3, 1e6, .0013499312707109}, {math.Inf(1), 2, 0},
	} {
		checkClose(t, "tail", studentTail(c.t, c.df), c.want, 1e-8)
	}
	for _, c := range []struct{ confidence, df, want float64 }{
		{.95, 1, 12.706204736174694}, {.95, 4, 2.7764451051977934}, {.95, 11, 2.200985160091639},
		{.99, 59, 2.6617587521629673}, {.95, 1e6, 1.959966356814107}, {.95, 1e8, 1.959964008262766},
	} {
		checkClose(t, "critical value", StudentCritical(c.confidence, c.df), c.want, 1e-6)
	}
}
