package upcmd

import (
	"testing"

	"choir.example/fedavg"
	"choir.example/internal/job/mechanism"
)

func TestOnlyStrongerProtectionPausesAJob(t *testing.T) {
	type p = fedavg.Privacy
	private := func(epsilon float64, user, noise string) p {
		return p{Protect: fedavg.ProtectExample, Epsilon: epsilon, Delta: 1e-5, User: user, Noise: noise}
	}
	masked := func(hideAmong int) p { return p{Updates: mechanism.Masked, HideAmong: hideAmong} }
	for name, c := range map[string]struct {
		has, want     p
		pause, newJob bool
	}{
		"plain":           {p{}, p{Clip: 1}, false, false},
		"private":         {p{}, private(3, "", ""), true, true},
		"masks to noise":  {masked(2), private(3, "", ""), true, true},
		"the same":        {private(3, "", ""), private(3, "", ""), false, false},
		"smaller epsilon": {private(3, "", ""), private(1, "", ""), true, true},
		"larger epsilon":  {private(3, "", ""), private(8, "", ""), false, false},
		"by user":         {private(3, "", ""), private(3, "customer", ""), true, true},
		"own noise":       {private(3, "", "shared"), private(3, "", ""), true, true},
		"masks":           {p{}, masked(0), true, false},
		"larger sets":     {masked(0), masked(3), true, false},
		"smaller sets":    {masked(3), masked(0), false, false},
		"no masks":        {masked(0), p{}, false, false},
	} {
		if gap := gapBetween(c.has, c.want); (gap.what != "") != c.pause || gap.needsNewJob != c.newJob {
			t.Errorf("%s: %+v", name, gap)
		}
	}
}
