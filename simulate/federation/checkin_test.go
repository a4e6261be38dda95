package federation

import (
	"testing"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

const plainUpdates = "privacy: {updates: plain}\nstudent: {name: none}\n"

func TestRoundsReachTheirGoalFromPassingDevices(t *testing.T) {
	tier.Long.Require(t)
	withDevices(t, 3, visits(t), func(f *deviceFleet) {
		f.installVisitors(24)
		f.submitFile("visits", plainUpdates+"rounds: 3\ngoal: 10\nminimum_validation_rows: 40")
		returning := f.phones[8:]
		f.visit(returning, 2, time.Hour, func() bool {
			rounds := f.job("visits").Rounds
			return len(rounds) > 1 && rounds[1].Accepted >= 4
		})
		f.Kill(f.Leader(f.t.Context()))
		f.visit(returning, 2, time.Hour, f.finished("visits"))
		closed := logged[*audit.RoundClosed](f)
		for _, r := range closed {
			if r.Count < 10 || r.Attempt != 1 {
				t.Errorf("round %d closed at attempt %d with %d updates", r.Round, r.Attempt, r.Count)
			}
		}
		if len(closed) != 5 || closed[4].EvalExamples < 40 {
			t.Errorf("%d rounds closed, the last: %+v", len(closed), closed[len(closed)-1])
		}
		f.recount()
	})
}
