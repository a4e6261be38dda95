package coordinator

import (
	"slices"
	"testing"
	"testing/synctest"

	"choir.example/internal/coordinator/state"
	"choir.example/internal/protocol"
	choirv1 "choir.example/proto/choir/v1"
)

// A node counts as outdated based on its last poll, even after the coordinator restarts. A node
// that has never polled does not count as outdated.
func TestStatusNamesOlderNodes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("current", "old", "silent")
		poll := func(n *testNode, speaks uint32) {
			heard(t, "poll", func() (*choirv1.PollReply, error) {
				return n.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Protocol: speaks})
			})
		}
		than := uint32(0)
		check := func(want ...string) {
			t.Helper()
			got := heard(t, "status", func() (*choirv1.StatusReply, error) {
				return f.operators().GetStatus(f.ctx(),
					&choirv1.StatusRequest{OlderNodes: true, OlderThan: than})
			})
			if !slices.Equal(got.OlderNodes, want) || int(got.OlderCount) != len(want) ||
				got.Protocol != protocol.Current {
				t.Errorf("%v, want older nodes %v", got, want)
			}
		}
		check()
		poll(nodes[0], protocol.Current)
		poll(nodes[1], protocol.Floor)
		check("old")
		if err := f.member("c1").presence.Save(); err != nil {
			t.Fatal(err)
		}
		f.restart(f.kill("c1"))
		f.wait("c1", "the log", func(s *state.State) bool { return len(s.Nodes) == 3 })
		check("old")
		than = protocol.Floor
		check()
		than = 0
		poll(nodes[1], protocol.Current)
		check()
	})
}
