package dp

import "testing"

func TestAuditBound(t *testing.T) {
	for _, c := range []struct {
		canaries, guesses, right int
		pure, approximate        float64 // epsilon bounds at delta 0 and at delta 1e-5
	}{
		{100, 100, 100, 3.4930, 3.4902}, {100, 100, 75, .7022, .7019},
		{1000, 1000, 550, .0942, .0940}, {1000, 200, 150, .8214, .8200},
		{1000, 100, 95, 2.1724, 2.1652}, {1000, 50, 50, 2.7847, 2.7562},
		{5000, 500, 450, 1.9471, 1.9414}, {200, 200, 100, 0, 0},
		{10, 100, 100, 0, 0}, {100, 100, 101, 0, 0}, {0, 0, 0, 0, 0},
	} {
		for delta, want := range map[float64]float64{0: c.pure, 1e-5: c.approximate, -1: 0} {
			between(t, c, AuditBound(c.canaries, c.guesses, c.right, delta, .95), want-6e-5, want+6e-5)
		}
	}
}
