package state_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// canaryNodes returns the nodes that get the newest release of a model.
func canaryNodes(s *state.State, model string) (names []string) {
	r, _ := s.Newest(model)
	for _, name := range s.NodeNames() {
		if r.Gets(name) {
			names = append(names, name)
		}
	}
	return names
}

// rollsBack rolls the model "m" back to a release and returns the resulting state.
func rollsBack(t *testing.T, s *state.State, version uint64, percent uint32) *state.State {
	t.Helper()
	data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_RollBack{RollBack: &choirv1.RollBack{
		Model: "m", Version: version, CanaryPercent: percent, By: "olga"}}})
	if err != nil {
		t.Fatal(err)
	}
	next, refused := entry{s.Index + 1, 1, data}.apply(s)
	if refused != nil {
		t.Fatal(refused)
	}
	return next
}

// fleetOf returns the state of a federation with n nodes and two releases of the model "m".
func fleetOf(n int) *state.State {
	s := state.New()
	s.Cluster, s.Protocol = "shop", 2
	for i := range n {
		s.Nodes[fmt.Sprintf("n%04d", i)] = state.Node{}
	}
	for v := range uint64(2) {
		s.Releases["m"] = append(s.Releases["m"], state.Release{Model: "m", Version: v + 1, Job: "j",
			Variants: []state.Variant{{Name: state.VariantFloat32, Blob: state.Digest{byte(v + 1)},
				Published: true}}})
	}
	return s
}

func TestCanaryShare(t *testing.T) {
	for _, c := range []struct {
		nodes   int
		percent uint32
		want    int
	}{
		{1000, 10, 100}, {1000, 99, 990}, {15, 10, 2}, {21, 10, 3},
		{5, 10, 2}, {3, 99, 2}, {2, 10, 1}, {1, 10, 1}, {0, 10, 0},
	} {
		s := rollsBack(t, fleetOf(c.nodes), 1, c.percent)
		if got := canaryNodes(s, "m"); len(got) != c.want {
			t.Errorf("%d%% of %d nodes are %d, want %d", c.percent, c.nodes, len(got), c.want)
		}
	}
}

// Consecutive canaries that are not promoted go to the same nodes, so the other nodes keep the last
// full release. After a full release, new canary nodes are selected.
func TestCanariesInARow(t *testing.T) {
	s := rollsBack(t, fleetOf(200), 1, 10)
	first := canaryNodes(s, "m")
	s = rollsBack(t, s, 2, 10)
	if next := canaryNodes(s, "m"); !slices.Equal(first, next) {
		t.Errorf("the next canary goes to %v, the one before went to %v", next, first)
	}
	s = rollsBack(t, rollsBack(t, s, 1, 0), 2, 10)
	if next := canaryNodes(s, "m"); slices.Equal(first, next) || len(next) != len(first) {
		t.Errorf("after a release for all, the canary goes to %v again", next)
	}
}

// The job of a pushed model has no rounds. Its canary still reaches nodes that use the model.
func TestCanaryOfAPushedModel(t *testing.T) {
	s, round := fleetOf(200), &state.Round{}
	users := s.NodeNames()[:4]
	round.Accepted = map[string]state.Acceptance{}
	for _, name := range users {
		round.Accepted[name] = state.Acceptance{}
	}
	s.Jobs["j"] = &state.Job{Name: "j", Rounds: []*state.Round{round}}
	s.Releases["m"][0].Job = "push"
	r, _ := rollsBack(t, s, 1, 1).Newest("m")
	if keep := slices.DeleteFunc(users, r.Gets); len(keep) != 2 {
		t.Errorf("%v keep the release before, want two of the four nodes that trained it", keep)
	}
}

// After a restore, the newest release can be released again, but only once. Under protocol 2 this
// is rejected.
func TestRollbackAfterARestore(t *testing.T) {
	data, err := state.Encode(&choirv1.Command{Body: &choirv1.Command_RollBack{
		RollBack: &choirv1.RollBack{Model: "m", Version: 2, By: "olga"}}})
	if err != nil {
		t.Fatal(err)
	}
	refuses := func(when string, s *state.State) {
		if _, err := (entry{s.Index + 1, 1, data}).apply(s); !errors.Is(err, state.ErrState) {
			t.Errorf("%s: %v", when, err)
		}
	}
	s := fleetOf(3)
	s.Protocol = 3
	refuses("without a restore", s)
	s.Protocol, s.Restored.Numbers = 2, []uint64{1}
	refuses("in protocol 2", s)
	s.Protocol = 3
	s = rollsBack(t, s, 2, 0)
	if r, _ := s.Newest("m"); r.Version != 1_000_001 || r.From != 2 {
		t.Errorf("released %+v", r)
	}
	refuses("a second time", s)
}
