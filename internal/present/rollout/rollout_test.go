package rollout

import (
	"fmt"
	"testing"

	choirv1 "choir.example/proto/choir/v1"
)

// Nodes that only verified a release are never counted as serving it, and free-text reasons do not
// create a group for each node.
func TestGroups(t *testing.T) {
	var nodes []*choirv1.NodeStatus
	for i := range 100 {
		u := &choirv1.Uptake{Model: "m", Version: 2, Due: 2, State: Current, VerifiedOnly: i < 2}
		if i >= 10 {
			u.Version, u.State, u.Reason = 1, Blocked, fmt.Sprint(i)
		}
		nodes = append(nodes, &choirv1.NodeStatus{Name: fmt.Sprint(i), Present: i > 0,
			Uptake: []*choirv1.Uptake{u, {Model: "other"}}})
	}
	groups := Groups(nodes, "m")
	if len(groups) != 4+maxReasons {
		t.Fatalf("%d groups", len(groups))
	}
	for i, want := range []string{"2, 0 away: 2, 3, 4, 5, 6 and 3 more",
		"2 (verified) when last seen, 1 away: 0", "2 (verified), 0 away: 1",
		"1, 0 away: 30, 31, 32, 33, 34 and 65 more"} {
		g := groups[i]
		if got := fmt.Sprintf("%s, %d away: %s", GroupRelease(g), g.Away, Names(g)); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestASmallerVariantIsARemarkButNoProblem(t *testing.T) {
	n := &choirv1.NodeStatus{Uptake: []*choirv1.Uptake{{Model: "a", State: Current},
		{Model: "b", State: Current, Reason: "serves variant student"}}}
	got := Remarks(n)
	if len(got) != 1 || got[0] != "b: serves variant student" || Problems(n) != nil {
		t.Errorf("remarks %q, problems %q", got, Problems(n))
	}
}
