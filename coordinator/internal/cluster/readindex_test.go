package cluster

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// lateAnswers delivers requests immediately. While hold is set, each response waits for a permit.
type lateAnswers struct {
	*raft.InmemTransport
	hold   atomic.Bool
	permit chan struct{}
}

func (l *lateAnswers) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := l.InmemTransport.AppendEntries(id, to, req, resp)
	if err == nil && l.hold.Load() {
		<-l.permit
	}
	return err
}

func (*lateAnswers) AppendEntriesPipeline(
	raft.ServerID, raft.ServerAddress,
) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// stamped is a transport that stamps messages as raftTransport does.
type stamped struct {
	*lateAnswers
	acks *acks
}

func (s stamped) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return s.acks.send(s.lateAnswers, id, to, req, resp)
}

// inMemory starts three voters and some non-voters. The cut function disconnects the leader from
// the other voters.
func inMemory(t *testing.T, nonvoters int) (lead *Replica, wire *lateAnswers, cut func()) {
	var wires []*lateAnswers
	var servers raft.Configuration
	for i := range 3 + nonvoters {
		address, w := raft.NewInmemTransport("")
		wires = append(wires, &lateAnswers{InmemTransport: w, permit: make(chan struct{})})
		s := raft.Server{ID: raft.ServerID(address), Address: address}
		if i >= 3 {
			s.Suffrage = raft.Nonvoter
		}
		servers.Servers = append(servers.Servers, s)
	}
	var all []*Replica
	for _, w := range wires {
		for _, o := range wires {
			w.Connect(o.LocalAddr(), o.InmemTransport)
		}
		c, store, r := raft.DefaultConfig(), raft.NewInmemStore(), NewReplica()
		c.LocalID, c.LogOutput = raft.ServerID(w.LocalAddr()), io.Discard
		c.HeartbeatTimeout, c.ElectionTimeout = time.Second/2, time.Second/2
		c.LeaderLeaseTimeout, r.name = time.Second/4, string(c.LocalID)
		logs, _ := raft.NewLogCache(8, store)
		r.Snapshots = &SnapshotStore{logs: logs}
		var err error
		if r.Raft, err = raft.NewRaft(c, (*FSM)(r), store, store, raft.NewInmemSnapshotStore(),
			stamped{w, r.acks}); err != nil {
			t.Fatal(err)
		}
		_ = r.Raft.BootstrapCluster(servers)
		t.Cleanup(func() { close(w.permit); _ = r.Raft.Shutdown().Error() })
		all = append(all, r)
	}
	time.Sleep(5 * time.Second)
	for i, r := range all {
		if _, leads := r.awaitLeaderBarrier(t.Context()); leads {
			return r, wires[i], func() {
				for _, o := range wires[:3] {
					wires[i].Disconnect(o.LocalAddr())
					o.Disconnect(wires[i].LocalAddr())
				}
			}
		}
	}
	t.Fatal("no leader")
	return
}

func TestStaleReadByOldAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lead, wire, cut := inMemory(t, 0)
		wire.hold.Store(true)
		time.Sleep(110 * time.Millisecond) // responses from both followers are now in flight
		cut()
		done := make(chan error)
		go func() { _, err := lead.ReadIndex(t.Context()); done <- err }()
		for range 2 {
			synctest.Wait()
			wire.permit <- struct{}{}
		}
		if <-done != ErrNotLeader {
			t.Error("confirmed, though no follower heard anything after the read began")
		}
	})
}

func TestStaleReadByNonvoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lead, _, cut := inMemory(t, 1)
		cut()
		time.Sleep(20 * time.Millisecond) // nothing is in flight
		if _, err := lead.ReadIndex(t.Context()); err != ErrNotLeader {
			t.Error("confirmed by a coordinator without a vote")
		}
	})
}

// A read neither waits for the next regular heartbeat nor writes an entry.
func TestReadsAreImmediateAndWriteNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lead, _, _ := inMemory(t, 1)
		last, began := lead.Raft.LastIndex(), time.Now()
		for range 100 {
			if _, err := lead.ReadIndex(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if wrote, took := lead.Raft.LastIndex()-last, time.Since(began); wrote > 0 || took > 0 {
			t.Errorf("reads wrote %d entries and waited %v", wrote, took)
		}
	})
}
