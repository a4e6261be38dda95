package rounds

import (
	"strings"
	"testing"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/eval/review"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// A job may also wait for privacy budget that rounds of other jobs have reserved, and for nodes
// that are busy with other jobs.
func TestWhatAJobWaitsFor(t *testing.T) {
	const train, statistics = choirv1.RoundKind_ROUND_KIND_TRAIN,
		choirv1.RoundKind_ROUND_KIND_STATISTICS
	spec := func(budget, minCohort, goal uint32) []byte {
		b, err := proto.Marshal(&choirv1.JobSpec{Rounds: 9, BudgetRounds: budget,
			MinimumCohort: minCohort,
			Goal:          goal, WaitMs: 20_000})
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	mine := func(b []byte) *state.Job {
		return &state.Job{Name: "mine", State: state.JobRunning, Spec: b,
			Rounds: []*state.Round{{Kind: statistics, Phase: state.PhaseClosed}}}
	}
	other := func(kind choirv1.RoundKind, phase string, counted ...string) *state.Round {
		r := &state.Round{Number: 1, Kind: kind, Phase: phase, Cohort: []string{"a", "b"},
			Accepted: map[string]state.Acceptance{}}
		for _, n := range counted {
			r.Accepted[n] = state.Acceptance{}
		}
		return r
	}
	for _, c := range []struct {
		name    string
		spec    []byte
		other   *state.Round
		a, b    state.Node
		present string
		want    string
	}{
		{"nothing", spec(1, 2, 0), other(statistics, state.PhaseOpen), state.Node{}, state.Node{}, "abc",
			""},
		{"reserved", spec(1, 2, 0), other(train, state.PhaseOpen), state.Node{Reserved: 1},
			state.Node{Reserved: 1}, "abc",
			"waits for privacy budget: 3 of the 3 eligible nodes are present; nodes with budget left: 1; " +
				"nodes with budget reserved by rounds of other: 2; the minimum cohort is 2"},
		{"enough is left", spec(2, 2, 0), other(train, state.PhaseOpen), state.Node{Reserved: 1},
			state.Node{Reserved: 1}, "abc", ""},
		{"no budget is asked for", spec(0, 2, 0), other(train, state.PhaseOpen), state.Node{Reserved: 1},
			state.Node{Reserved: 1}, "abc", ""},
		{"spent, and the others are away", spec(1, 2, 0), other(statistics, state.PhaseClosed),
			state.Node{Spent: 1}, state.Node{}, "ac",
			"waits for nodes: 2 of the 3 eligible nodes are present, nodes with budget left: 1; " +
				"the minimum cohort is 2; offline: b"},
		{"at work", spec(0, 2, 0), other(train, state.PhaseOpen), state.Node{}, state.Node{}, "c",
			"waits for nodes: 1 of the 3 eligible nodes are present, busy with other: 2; the " +
				"minimum cohort is 2"},
		{"at work, one has done its part", spec(0, 2, 0), other(statistics, state.PhaseOpen, "a"),
			state.Node{}, state.Node{}, "c",
			"waits for nodes: 1 of the 3 eligible nodes are present, busy with other: 1; the " +
				"minimum cohort is 2; offline: a"},
		{"at work, and the goal is not reached", spec(0, 1, 2), other(train, state.PhaseOpen),
			state.Node{}, state.Node{}, "c",
			"waits up to 20s for more nodes: 1 of the 3 eligible nodes are present, busy with " +
				"other: 2; the goal is 2"},
		{"the work is done", spec(0, 2, 0), other(train, state.PhaseCut), state.Node{}, state.Node{}, "c",
			"waits for nodes: 1 of the 3 eligible nodes are present; the minimum cohort is 2; " +
				"offline: a, b"},
	} {
		j := mine(c.spec)
		s := &state.State{
			Nodes: map[string]state.Node{"a": c.a, "b": c.b, "c": {}},
			Jobs: map[string]*state.Job{"mine": j,
				"other": {Name: "other", State: state.JobRunning, Rounds: []*state.Round{c.other}}},
		}
		present := presence.Statuses{}
		for _, r := range c.present {
			present[string(r)] = presence.Status{Protocol: protocol.Floor}
		}
		if got := WaitReason(s, j, present).String(); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

// Node a is offline. The new nodes x, y and z are too few to form a fixed set for this job.
func TestARunFromScratchThatLacksWholeSetsNamesTheRegrouping(t *testing.T) {
	spec, err := proto.Marshal(&choirv1.JobSpec{Name: "mine", Rounds: 9, EveryRounds: 4,
		EveryMs: 86400e3, MinimumCohort: 3, Schema: []byte("{}"),
		Algorithm: []byte(`{"privacy":{"updates":"masked","hide_among":4}}`)})
	if err != nil {
		t.Fatal(err)
	}
	j := &state.Job{Name: "mine", State: state.JobRunning, Spec: spec, Grouping: 1, Began: 5,
		Plan: review.Plan{FromScratch: true}, Fixed: [][]string{{"a", "b", "c", "d", "e"}},
		Rounds: []*state.Round{
			{Number: 4, Kind: choirv1.RoundKind_ROUND_KIND_EVALUATE, Phase: state.PhaseClosed}}}
	if _, kind, _ := nextRoundKind(j); kind != choirv1.RoundKind_ROUND_KIND_STATISTICS {
		t.Fatalf("its next round is of kind %v", kind)
	}
	for _, nodes := range []string{"b c d e", "b c d e x y z"} {
		s := &state.State{Nodes: map[string]state.Node{"a": {}}, Jobs: map[string]*state.Job{"mine": j}}
		present := presence.Statuses{}
		for _, name := range strings.Fields(nodes) {
			s.Nodes[name], present[name] = state.Node{}, presence.Status{Protocol: protocol.Floor}
		}
		got := WaitReason(s, j, present).String()
		if !strings.HasPrefix(got, "waits for nodes: a;") || !strings.HasSuffix(got, "regroup --all") {
			t.Errorf("with %s: %q", nodes, got)
		}
	}
}

func TestWaitReasonCountsRestingNodes(t *testing.T) {
	s := &state.State{Nodes: map[string]state.Node{"a": {}, "b": {}}}
	a := countAvailability(s, "job", &choirv1.JobSpec{}, choirv1.RoundKind_ROUND_KIND_TRAIN,
		presence.Statuses{"a": {Left: true, Resting: true}, "b": {Left: true}})
	if got := a.working(); got != ", not accepting tasks: 1" {
		t.Errorf("%q", got)
	}
}
