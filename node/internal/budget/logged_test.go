package budget

import (
	"context"
	"encoding/json"
	"testing"

	"choir.example/internal/job/protect"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/policy"
	"choir.example/privacy/dp"
	choirv1 "choir.example/proto/choir/v1"
)

// A machine was lost after it had spent budget on two of a job's three rounds since its backup. Its
// successor has no policy, and the coordinators keep sending it tasks.
func TestTrustedLogCountsTowardsAJobsOwnEpsilon(t *testing.T) {
	t.Parallel()
	const day = 20_000
	window := dp.Window{From: day - 2, To: day + 1}
	draw := func() (protect.NoisedStats, error) { return protect.NoisedStats{Units: 300}, nil }
	for daily, paid := range map[bool]protect.Spent{
		false: {Rounds: 2},
		true:  {Days: dp.Counts{}.Add(window, 2), Entry: dp.Counts{}.Add(window, 1)},
	} {
		dir, job := t.TempDir(), privateJob("job", 3, daily)
		job.Policy = policy.Rules{}
		l, k := openTestLedger(t, dir), successionOf("new", nil)
		k.Read, k.Change = l.Read, l.Change
		ok := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("daily %v: %v", daily, err)
			}
		}
		if !daily { // the backup includes the job's entry charge
			_, _, err := l.Enter(job, day, draw)
			ok(err)
		}
		ok(k.Inherit(nil))
		ok(k.TrustLog("old"))
		ok(k.Settle(t.Context(),
			func(context.Context, *choirv1.SucceedRequest) (*choirv1.SucceedReply, error) {
				return &choirv1.SucceedReply{Spent: []byte("{}"),
					Jobs: fedtest.Must(json.Marshal(map[string]protect.Spent{"job": paid}))}, nil
			}))
		l = openTestLedger(t, dir)
		ok(l.CheckRound(job, day))
		ok(l.PayRound(job, day))
		nodetest.WantError(t, l.CheckRound(job, day), "spent budget on 3 rounds")
		if daily {
			_, _, err := l.Enter(job, day, draw)
			nodetest.WantError(t, err, "already used the node's rows on another machine")
			ok(l.CheckRound(job, day+3))
		}
	}
}
