package rounds

import (
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// The first round waits for nodes that have never polled, because they may still be starting.
func TestFirstRoundWaitsForUnheardNodes(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		l.submit(l.trainingJob(2, fedavg.Settings{}))
		l.pass(19 * time.Second)
		l.logged("")
		l.pass(2 * time.Second)
		l.invited("a b")
		l.answer("a b")
		l.logged("OpenRound AcceptBatch " + closing + " OpenRound") // later rounds do not wait
	})
}

func TestOnlyAbleNodesAreInvited(t *testing.T) {
	withLeader(t, "a b old resting unfit", func(t *testing.T, l *testLeader) {
		l.arrive("a b old resting unfit")
		l.says("old", &choirv1.PollRequest{Protocol: protocol.V1})
		l.says("resting", &choirv1.PollRequest{Resting: true})
		l.says("unfit", &choirv1.PollRequest{Unfit: []*choirv1.Unfit{{Job: testJob, Reason: "no rows"}}})
		l.submit(l.trainingJob(1, fedavg.Settings{}))
		l.invited("a b")
	})
}

func TestRoundWithoutAGoalNeedsHalfOfTheFleet(t *testing.T) {
	withLeader(t, "a b c d e f", func(t *testing.T, l *testLeader) {
		l.arrive("a b c d e f")
		for _, node := range []string{"c", "d", "e", "f"} {
			l.vanish(node)
		}
		l.pass(time.Minute)
		l.submit(l.trainingJob(1, fedavg.Settings{}))
		l.pass(time.Minute)
		l.logged("")
		l.arrive("f")
		l.pass(time.Second)
		l.invited("a b f")
	})
}

// With over-selection a round invites more nodes than its goal, and closes when it reaches the
// goal.
func TestGoalClosesTheRound(t *testing.T) {
	withLeader(t, "a b c d e", func(t *testing.T, l *testLeader) {
		l.arrive("a b c d e")
		spec := l.trainingJob(1, fedavg.Settings{})
		spec.Goal, spec.OverSelectionPercent = 2, 50
		l.submit(spec)
		cohort := l.job().Active().Cohort
		if len(cohort) != 3 {
			t.Fatalf("invited %v, want three", cohort)
		}
		l.answer(cohort[0] + " " + cohort[2])
		l.logged("OpenRound AcceptBatch " + closing + " EndJob")
	})
}

func TestNextAttemptLeavesOutSilentNodes(t *testing.T) {
	withLeader(t, "a b c", func(t *testing.T, l *testLeader) {
		l.arrive("a b")
		spec := l.trainingJob(1, fedavg.Settings{})
		spec.Goal = 2
		l.submit(spec)
		l.answer("a")
		l.arrive("c")
		l.pass(time.Minute)
		l.invited("a c")
	})
}
