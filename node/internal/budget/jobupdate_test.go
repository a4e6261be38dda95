package budget

import (
	"errors"
	"testing"

	"choir.example/internal/job/protect"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
)

func TestUpdatedJobKeepsItsBudget(t *testing.T) {
	t.Parallel()
	const day = dp.Day(20_000)
	draw := func() (protect.NoisedStats, error) { return protect.NoisedStats{Units: 300}, nil }
	for _, older := range []bool{false, true} {
		l, job, updated := openTestLedger(t, t.TempDir()), privateJob("job", 1, true), privateJob("job", 1, true)
		job.Policy, updated.Policy, updated.Spec.Schema = policy.Rules{}, policy.Rules{}, []byte("grown")
		_, _, err := l.Enter(job, day, draw)
		for range 3 {
			err = errors.Join(err, l.CheckRound(job, day), l.PayRound(job, day))
		}
		if err != nil {
			t.Fatal(err)
		}
		if older {
			a := l.state.Jobs[AccountKey(job.Spec)]
			a.Entered = dp.Counts{}
			l.state.Jobs[AccountKey(job.Spec)] = a
		}
		nodetest.WantError(t, l.CheckRound(updated, day+2), "spent budget on 3 rounds")
		_, _, err = l.Enter(updated, day+2, draw)
		nodetest.WantError(t, err, "new statistics would exceed")
		_, fresh, err := l.Enter(updated, day+3, draw)
		if err = errors.Join(err, l.CheckRound(updated, day+3)); err != nil || !fresh {
			t.Errorf("after the window: %v, fresh: %v", err, fresh)
		}
		if s := l.Spent(job.Policy); s.Epsilon > 3 || s.Jobs != 1 {
			t.Errorf("spent %+v", s)
		}
	}
}
