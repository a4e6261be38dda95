package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// leaderCheckInterval is how often ReadIndex checks that this replica is still the leader, while it
// waits for the other replicas to acknowledge a heartbeat.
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

// confirmLeadership checks that this replica is still the leader in the given term. It waits until
// a majority of the voters have acknowledged a message that was sent after the call started.
//
// It calls the raft library's VerifyLeader only to trigger immediate heartbeats. VerifyLeader alone
// is not sufficient, because it also counts responses to earlier messages and responses from
// non-voters.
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

// stamp is a logical timestamp that consists of a Raft term and a sequence number. The leader uses
// stamps to determine whether a message was sent after a read started.
type stamp struct{ term, number uint64 }

// acks tracks which of the leader's messages the peers have acknowledged. For each peer, it stores
// the logical timestamp (stamp) of the newest acknowledged message.
type acks struct {
	mu     sync.Mutex // guards the fields below
	issued uint64     // issued is the sequence number of the most recently created stamp.
	latest map[raft.ServerID]stamp
	// The `more` channel is closed and replaced whenever a peer acknowledges a newer message.
	more chan struct{}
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

// send sends an AppendEntries message to a peer. If the peer acknowledges the message, send records
// the logical timestamp (stamp) at which it was sent.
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
// the logical timestamp `since` and from the same term. The leader itself is always included in the
// count. The returned channel is closed at the next acknowledgement.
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
