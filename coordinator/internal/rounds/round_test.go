package rounds

import (
	"math"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// closing lists the commands that end an unmasked round after its last batch.
const closing = "CutRound Charge CloseRound"

// A round goes through eight steps: plan, open, invite, collect, cut, charge, store and close.
func TestRoundFromPlanToClose(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.submit(l.trainingJob(2, fedavg.Settings{}))
		l.pass(time.Minute)
		l.logged("") // waiting for nodes writes nothing to the log

		l.arrive("a b")
		l.pass(time.Second)
		l.logged("OpenRound")
		r := l.invited("a b")
		light, heavy := l.update(r, 1, 1000), l.update(r, 3, 5000)
		l.send(r, "a", light)
		l.logged("AcceptBatch")
		l.send(r, "b", heavy)
		l.logged("AcceptBatch " + closing + " OpenRound")
		first := l.closedWith(r, light, heavy)

		// The weighted mean was (1·1000 + 3·5000) / 4, so two updates of 4000 move the model by the
		// same amount.
		r = l.invited("a b")
		if r.Number != 2 || r.Model != first.Next || r.Seed == first.Seed {
			t.Errorf("round %d starts from %v, want round 2 from %v with another seed", r.Number,
				r.Model, first.Next)
		}
		mean := l.update(r, 1, 4000)
		l.send(r, "a b", mean)
		l.logged("AcceptBatch " + closing + " EndJob")
		second := l.closedWith(r, mean, mean)
		start, middle, end := l.params(first.Model), l.params(first.Next), l.params(second.Next)
		for i := range start {
			once, again := float64(middle[i]-start[i]), float64(end[i]-middle[i])
			if once <= 0 || math.Abs(once-again) > once/100 {
				t.Errorf("parameter %d moved by %g, then by %g", i, once, again)
			}
		}
		if j := l.job(); j.State != state.JobFinished || j.Model != second.Next {
			t.Errorf("the job is %s with model %v", j.State, j.Model)
		}
	})
}

// A new leader has only the log and the blobs. It repeats no command and computes the same model.
func TestNewLeaderGoesOnFromTheLog(t *testing.T) {
	for _, last := range []string{"OpenRound", "AcceptBatch", "CutRound", "Charge", "CloseRound"} {
		t.Run(last, func(t *testing.T) {
			withLeader(t, "a b", func(t *testing.T, l *testLeader) {
				replaced := 0
				replaceIfDead := func() {
					if l.reign.Err() != nil {
						l.replace()
						replaced++
					}
				}
				l.arrive("a b")
				l.diesAfter(last)
				l.submit(l.trainingJob(1, fedavg.Settings{}))
				replaceIfDead()
				r := l.invited("a b")
				up, down := l.update(r, 1, 3000), l.update(r, 3, -1000)
				l.send(r, "a", up)
				replaceIfDead()
				l.send(r, "b", down)
				replaceIfDead()
				l.logged("OpenRound AcceptBatch AcceptBatch " + closing + " EndJob")
				r = l.closedWith(r, up, down)
				if replaced != 1 || l.Replica.Term() <= r.Term {
					t.Errorf("%d new leaders; term %d after a plan of term %d", replaced,
						l.Replica.Term(), r.Term)
				}
				if !slices.Equal(l.params(r.Model), l.params(r.Next)) {
					t.Error("updates that cancel have changed the model")
				}
			})
		})
	}
}

// The strategy's state is a blob, so a new leader keeps the momentum.
func TestNewLeaderKeepsTheStrategysState(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.submit(l.trainingJob(2, fedavg.Settings{Strategy: fedavg.StrategySettings{Name: "fedavgm"}}))
		l.answer("a b")
		l.replace()
		r := l.invited("a b")
		still := l.update(r, 1, 0)
		l.send(r, "a b", still)
		r = l.closedWith(r, still, still)
		if before, after := l.params(r.Model)[0], l.params(r.Next)[0]; after <= before {
			t.Errorf("a parameter went from %g to %g, want it to keep rising", before, after)
		}
	})
}

func TestTooFewUpdatesAbandonTheAttempt(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.submit(l.trainingJob(1, fedavg.Settings{}))
		first := l.invited("a b")
		l.answer("a")
		l.pass(59 * time.Second)
		l.logged("OpenRound AcceptBatch")
		l.pass(time.Second)
		l.logged("AbandonRound") // no budget is charged
		const why = "1 of 2 updates in 1m0s, but the minimum cohort is 2"
		if r := l.Latest(testJob, first); r.Reason != why || !r.Next.IsZero() {
			t.Errorf("abandoned with model %v: %s", r.Next, r.Reason)
		}

		l.pass(2 * time.Second) // delay before the unresponsive node is invited again
		second := l.invited("a b")
		if second.Attempt != 2 || second.Seed != first.Seed || second.Count != 0 {
			t.Errorf("the next attempt is %+v", second)
		}
		l.pass(time.Minute)
		l.logged("OpenRound AbandonRound")
		if j := l.job(); j.State != state.JobFailed || j.Trained != 0 {
			t.Errorf("after max_attempts the job is %s at round %d", j.State, j.Trained)
		}
	})
}

func TestLostBatchAbandonsTheAttempt(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.diesAfter("CutRound")
		l.submit(l.trainingJob(1, fedavg.Settings{}))
		l.answer("a b")
		l.logged("OpenRound AcceptBatch CutRound")
		r := l.job().Active()
		l.must(os.Remove(l.blobs.Path(r.Batches[0].ID)))
		l.replace()
		l.logged("AbandonRound OpenRound")
		if why := l.Latest(testJob, r).Reason; !strings.Contains(why, "cannot load batch") {
			t.Errorf("abandoned: %s", why)
		}
	})
}

func TestPauseLetsTheOpenRoundFinish(t *testing.T) {
	withLeader(t, "a b", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.submit(l.trainingJob(2, fedavg.Settings{}))
		l.commit(&choirv1.Command{Body: &choirv1.Command_ControlJob{
			ControlJob: &choirv1.ControlJob{Job: testJob, Action: "pause"}}})
		l.replace() // the same must hold for a new leader that finds the job paused
		l.answer("a b")
		l.pass(time.Minute)
		l.logged("OpenRound ControlJob AcceptBatch " + closing)
	})
}
