package coordinator

import (
	"strings"
	"testing"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/rounds"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	choirv1 "choir.example/proto/choir/v1"
)

// withRounds returns a job with closed rounds numbered in [from, to).
func withRounds(from, to int) *state.Job {
	j := &state.Job{Name: "job", Dropped: from}
	for n := from; n < to; n++ {
		j.Rounds = append(j.Rounds,
			&state.Round{Number: uint64(n), Attempt: 1, Phase: state.PhaseClosed})
	}
	return j
}

func TestWatchersFollowAJobThatDropsRounds(t *testing.T) {
	sent, later := withRounds(0, 10), withRounds(4, 14)
	for j, want := range map[*state.Job]attemptRange{withRounds(0, 12): {10, 12}, later: {0, 10}} {
		if got, err := unsentAttempts(sent, j); got != want || err != nil {
			t.Errorf("after %d dropped it sends %v, want %v: %v", j.Dropped, got, want, err)
		}
	}
	if _, err := unsentAttempts(sent, withRounds(4, 9000)); err == nil {
		t.Error("it sends more than fits into a message")
	}
	if got := retainedRounds(sent, later); len(got) != 6 || got[0].Number != 4 {
		t.Errorf("it compares the rounds with %d from before", len(got))
	}
	old, now := state.New(), state.New()
	old.Jobs["job"], now.Jobs["job"] = sent, later
	if !rounds.ShouldNotify(old, now) {
		t.Error("as many new rounds as dropped ones are no news")
	}
}

func TestALateNodeHearsThatADroppedRoundIsTooOld(t *testing.T) {
	withPlannedJob(t, func(t *testing.T, j plannedJob) {
		s := *j.state()
		s.Jobs = map[string]*state.Job{"job": withRounds(4, 8)}
		s.Restored.Numbers = []uint64{1}
		key := &choirv1.RoundKey{Job: "job", Round: 2, Attempt: 1}
		id := attempt.Of(key)
		ends := attemptOutcomes(&s, "a", []*choirv1.RoundKey{key})
		if !isClosedTo(&s, id, "a") || lostByRestore(&s, id) > 0 || len(ends) != 1 || !ends[0].Closed {
			t.Fatal("the round is not over, or is blamed on a restore")
		}
		if !ends[0].Unknown {
			t.Error("the reply claims to know the outcome")
		}
		service := nodesService{Coordinator: j.member("c1").Coordinator}
		out := service.outcome(&s, id, "a", state.Digest{})
		r, err := audit.DecodeRefusal(out.GetRefusal().GetBody())
		if err != nil || !strings.Contains(r.Reason, "too old") {
			t.Errorf("%+v, %v", r, err)
		}
	})
}
