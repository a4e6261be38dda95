package rounds

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/fedavg"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// closesAfter checks that a round stays open for d and is closed one second later. It calls
// eachSecond every second, unless eachSecond is nil.
func (l *testLeader) closesAfter(r *state.Round, d time.Duration, eachSecond func()) {
	l.t.Helper()
	for range d / time.Second {
		if eachSecond != nil {
			eachSecond()
		}
		l.pass(time.Second)
	}
	before := l.Latest(testJob, r).Phase
	l.pass(time.Second)
	if after := l.Latest(testJob, r).Phase; before != state.PhaseOpen || after != state.PhaseClosed {
		l.t.Fatalf("round %d is %s after %v, and %s a second later", r.Number, before, d, after)
	}
}

func TestUnknownStragglerGetsTheWholeDuration(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a b")
		l.closesAfter(r, 59*time.Second, nil)
	})
}

func TestKnownStragglerGetsFourTimesItsLastTime(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		l.submit(l.trainingJob(2, fedavg.Settings{}))
		l.pass(5 * time.Second)
		l.answer("a b c")
		r := l.invited("a b c")
		l.answer("a b")
		l.closesAfter(r, 20*time.Second, nil)
	})
}

func TestNodeThatLeftIsNotWaitedFor(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a b")
		l.vanish("c")
		l.closesAfter(r, presence.ReturnWindow, nil)
	})
}

func TestDeclinesEndTheWaitingAndExplainIt(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a")
		for _, node := range []string{"b", "c"} {
			l.says(node, &choirv1.PollRequest{
				Declined: []*choirv1.Decline{{Key: r.Key(testJob), Reason: "no rows"}}})
		}
		const want = "1 of 3 updates, but the minimum cohort is 2; b, c declined: no rows"
		if r = l.Latest(testJob, r); r.Phase != state.PhaseAbandoned || r.Reason != want {
			t.Errorf("the attempt is %s: %s", r.Phase, r.Reason)
		}
	})
}

func TestProgressExtendsTheAttemptUpToItsLimit(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b c")
		spec := l.trainingJob(1, fedavg.Settings{})
		spec.LongestMs = 180_000
		l.submit(spec)
		r := l.invited("a b c")
		l.answer("a b")
		l.closesAfter(r, 179*time.Second, func() {
			l.says("c", &choirv1.PollRequest{
				Working: &choirv1.Progress{Key: r.Key(testJob), Stage: choirv1.Stage_STAGE_COMPUTING}})
		})
	})
}

func TestNewLeaderStartsTheDurationAgain(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a b")
		l.pass(50 * time.Second)
		l.replace()
		l.closesAfter(r, 59*time.Second, nil)
	})
}
