package cluster

import (
	"io"
	"testing"
	"testing/synctest"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"

	"github.com/hashicorp/raft"
)

// Many large entries are split across several messages. After sending, the request contains only
// the entries that were sent.
func TestMessagesOfRaftAreBounded(t *testing.T) {
	t.Parallel()
	s := newSite(t, "ada", "bob")
	ada, bob := s.wire(t, "ada"), s.wire(t, "bob")
	bob.Start()
	from := raftTransport{raft.NewNetworkTransport(ada.RaftStream(), 1, tier.Timeout, io.Discard),
		newAcks()}
	defer from.Close()
	to := raft.NewNetworkTransport(bob.RaftStream(), 1, tier.Timeout, io.Discard)
	defer to.Close()
	pipeline, err := from.AppendEntriesPipeline("bob", raft.ServerAddress(s.address("bob")))
	if err != nil {
		t.Fatal(err)
	}
	defer pipeline.Close()
	for _, c := range []struct{ entries, bytes, sent int }{
		{512, 1000, 512}, {512, 64 << 10, 8}, {3, maxAppendBytes + 1, 1}, {0, 0, 0},
	} {
		for _, way := range []string{"one", "pipeline"} {
			req, got := &raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: 1}, make(chan int, 1)
			for i := range c.entries {
				req.Entries = append(req.Entries, &raft.Log{Index: uint64(i + 1), Data: make([]byte, c.bytes)})
			}
			go func() {
				rpc := <-to.Consumer()
				got <- len(rpc.Command.(*raft.AppendEntriesRequest).Entries)
				rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
			}()
			if way == "one" {
				err = from.AppendEntries("bob", raft.ServerAddress(s.address("bob")), req,
					&raft.AppendEntriesResponse{})
			} else if _, err = pipeline.AppendEntries(req, &raft.AppendEntriesResponse{}); err == nil {
				err = (<-pipeline.Consumer()).Error()
			}
			if n := <-got; err != nil || n != c.sent || len(req.Entries) != n {
				t.Errorf("%s, %d entries of %d bytes: %d came, %d are noted, %v", way, c.entries, c.bytes, n,
					len(req.Entries), err)
			}
		}
	}
}

// A follower that is many megabytes behind catches up completely.
func TestCatchUpWithLargeEntries(t *testing.T) {
	tier.Long.Require(t)
	synctest.Test(t, testCatchUpWithLargeEntries)
}

func testCatchUpWithLargeEntries(t *testing.T) {
	s := newSiteInMemory(t, "ada", "bob", "cyd")
	all := s.seats(t, fixture.SteadyHeartbeat)
	first, others := leader(t, all)
	agreeAt(t, propose(t, first, s.genesis(t)), all...)
	others[0].stop(false)
	first, _ = leader(t, []*seat{first, others[1]})
	for range 5 * maxAppendBytes / state.MaxCommand {
		if _, err := first.Propose(t.Context(), make([]byte, state.MaxCommand)); !IsRefusal(err) {
			t.Fatal(err)
		}
	}
	index := epochs(t, first, 1, 2)
	s.open(t, others[0], fixture.SteadyHeartbeat)
	agreeAt(t, index, first, others[0], others[1])
}
