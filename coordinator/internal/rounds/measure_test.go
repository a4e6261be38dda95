package rounds

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/job/tally"
	"choir.example/internal/state"
)

// waitedFor checks a round's straggler, with its time truncated to seconds.
func (l *testLeader) waitedFor(r *state.Round, want tally.Straggler) {
	l.t.Helper()
	times := l.Latest(testJob, r).Time
	got := times.Straggler
	got.Ms = got.Ms / 1000 * 1000
	if got != want || times.Ended == 0 {
		l.t.Errorf("the round's times are %+v, want it to have waited for %+v", times, want)
	}
}

func TestARoundNamesItsLastNode(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.pass(2 * time.Second)
		l.answer("a c")
		l.pass(3 * time.Second)
		l.answer("b")
		l.waitedFor(r, tally.Straggler{Node: "b", Ms: 3000})
		if steps := l.Latest(testJob, r).Time.Steps; len(steps) != 1 || steps[0].Ms/1000 != 5 {
			t.Errorf("steps %v", steps)
		}
	})
}

func TestARoundNamesNobodyIfAllComeTogether(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.pass(2 * time.Second)
		l.answer("a b c")
		l.waitedFor(r, tally.Straggler{})
	})
}

func TestARoundNamesWhomItWaitedForInVain(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a b")
		l.vanish("c")
		l.closesAfter(r, presence.ReturnWindow, nil)
		l.waitedFor(r, tally.Straggler{Node: "c", Ms: 2000, Missed: true})
	})
}

func TestAnAbandonedAttemptNamesItsSilentNodes(t *testing.T) {
	withOpenRound(t, func(t *testing.T, l *testLeader, r *state.Round) {
		l.answer("a")
		l.pass(time.Minute)
		l.waitedFor(r, tally.Straggler{Node: "b", Others: 1, Ms: 59_000, Missed: true})
	})
}
