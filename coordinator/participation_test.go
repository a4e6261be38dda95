package coordinator

import (
	"testing"
	"testing/synctest"

	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// Operators can see in how many of its possible rounds a node participated. Rounds before the
// node's enrolment are not counted.
func TestRoundsOfEachNodeAreCounted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		spec := testJob(t, 2)
		f.submit(spec)
		f.statistics(nodes)
		for i, task := range f.tasks(nodes) {
			nodes[i].answer("c1", task, 1)
		}
		tasks := f.tasks(nodes)
		nodes[0].answer("c1", tasks[0], 1)
		if _, err := nodes[1].at("c1").Poll(f.ctx(),
			&choirv1.PollRequest{Roster: 1, Done: tasks[1].Key,
				Declined: []*choirv1.Decline{{Key: tasks[1].Key}}}); err != nil {
			t.Fatal(err)
		}
		f.round("c1", 2, state.PhaseClosed)
		f.enrol("late")
		reply, err := f.operators().ListNodes(f.ctx(), &choirv1.ListNodesRequest{})
		if err != nil {
			t.Fatal(err)
		}
		want := map[string][2]uint64{"a": {2, 2}, "b": {1, 2}, "late": {0, 0}}
		for _, n := range reply.Nodes {
			if got := [2]uint64{n.TookPart, n.Rounds}; got != want[n.Name] {
				t.Errorf("%s took part in %d of %d rounds, want %v", n.Name, got[0], got[1], want[n.Name])
			}
		}
	})
}
