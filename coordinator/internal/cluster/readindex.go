package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderCheckInterval is how often a read that is waiting for acknowledgements checks that this
// replica is still the leader.
const leaderCheckInterval = 50 * time.Millisecond

// ReadIndex returns the index of the last committed command, as of some moment during the call. A
// replica that has applied this index can serve a linearisable read, meaning a read that reflects
// every operation completed before the call (Ongaro, Consensus: Bridging Theory and Practice,
// §6.4).
//
// ReadIndex writes nothing, so it works when disks are full. It returns ErrNotLeader if this
// replica is not the leader, or has not yet learned what earlier leaders committed.
func (r *Replica) ReadIndex(ctx context.Context) (uint64, error) {
	term := r.Term()
	if !r.isLeaderIn(term) || r.leadTerm.Load() != term {
		return 0, ErrNotLeader
	}
	commit := r.Raft.CommitIndex()
	if err := r.confirmLeadership(ctx, term); err != nil {
		return 0, err
	}
	return r.lastCommand(commit)
}

func (r *Replica) isLeaderIn(term uint64) bool {
	return r.Raft.State() == raft.Leader && r.Term() == term
}

// confirmLeadership waits until a majority of the voters have acknowledged a message that was sent
// in this term after the call started. Raft's VerifyLeader is used only to trigger heartbeats
// immediately. Its success is not sufficient, because it also counts responses to earlier messages
// and responses from non-voters.
func (r *Replica) confirmLeadership(ctx context.Context, term uint64) error {
	since := r.acks.stamp(term)
	_, lost := await(ctx, r, r.Raft.VerifyLeader)
	for ctx.Err() == nil {
		servers, err := r.Servers()
		if lost != nil || err != nil || !r.isLeaderIn(term) {
			return ErrNotLeader
		}
		more, enough := r.acks.majority(servers, raft.ServerID(r.name), since)
		if enough {
			return nil
		}
		select {
		case <-more:
		case <-time.After(leaderCheckInterval):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// stamp is a logical timestamp that orders a leader's messages and reads.
type stamp struct{ term, number uint64 }

// acks records, for each peer, the stamp of the latest message from this replica that the peer has
// acknowledged.
type acks struct {
	mu     sync.Mutex // guards the fields below
	issued uint64     // number of the latest stamp
	latest map[raft.ServerID]stamp
	more   chan struct{} // closed when the latest field changes
}

func newAcks() *acks {
	return &acks{latest: map[raft.ServerID]stamp{}, more: make(chan struct{})}
}

func (a *acks) stamp(term uint64) stamp {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.issued++
	return stamp{term, a.issued}
}

// send stamps and sends a message, and records the stamp if the receiver acknowledges it.
func (a *acks) send(
	by raft.Transport, id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse,
) error {
	sent := a.stamp(req.Term)
	if err := by.AppendEntries(id, to, req, resp); err != nil || !resp.Success {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if sent.number > a.latest[id].number {
		a.latest[id] = sent
		close(a.more)
		a.more = make(chan struct{})
	}
	return nil
}

// majority reports whether a majority of the voters have acknowledged a message that is newer than
// the given stamp (since) and from the same term. The leader always counts towards the majority.
// The returned channel is closed at the next acknowledgement.
func (a *acks) majority(
	servers []raft.Server, leader raft.ServerID, since stamp,
) (more <-chan struct{}, enough bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	voters, agreed := 0, 0
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if got := a.latest[s.ID]; s.ID == leader || got.term == since.term && got.number > since.number {
			agreed++
		}
	}
	return a.more, agreed > voters/2
}
