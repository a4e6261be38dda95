package cluster

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"choir.example/coordinator/internal/fixture"
	"choir.example/internal/testutil/tier"

	"github.com/hashicorp/raft"
)

// Calls to a replica whose disk hangs still return when the caller's context expires.
func TestCallsOfAStuckReplicaEnd(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := newSite(t, "ada")
	x, _ := leader(t, s.seats(t, fixture.SteadyHeartbeat))
	propose(t, x, s.genesis(t))
	fixture.Eventually(t, "it leads", func() bool { return x.Raft.State() == raft.Leader })
	x.leadTerm.Store(x.Term()) // as Lead does
	tx, err := x.RaftLog.DB.Begin(true)
	if err != nil {
		t.Fatal(err)
	}
	short := func() context.Context { return fixture.Context(t, 200*time.Millisecond) }
	if _, err := x.Propose(short(), epoch(t, 1)); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("proposed: %v", err)
	}
	if _, err := x.ReadIndex(short()); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("committed: %v", err)
	}
	if err := tx.Rollback(); err != nil {
		t.Fatal(err)
	}
	propose(t, x, epoch(t, 2))
	if _, err := x.ReadIndex(fixture.Context(t, tier.Timeout)); err != nil {
		t.Error(err)
	}
}

// If a snapshot transfer stalls because the leader's machine is gone, the follower is unable to
// vote for only a few seconds.
func TestHalfASnapshot(t *testing.T) {
	tier.Limits.Require(t)
	t.Parallel()
	s := newSite(t, "ada", "bob", "cyd")
	x := s.seat(t, "ada")
	s.open(t, x, fixture.SteadyHeartbeat)
	bob := s.wire(t, "bob").RaftStream()
	defer bob.Close()
	trans := raft.NewNetworkTransport(bob, 1, 20*time.Second, io.Discard)
	defer trans.Close()
	voters := raft.Configuration{}
	for _, v := range s.voters {
		voters.Servers = append(voters.Servers,
			raft.Server{ID: raft.ServerID(v.Name), Address: raft.ServerAddress(v.Address)})
	}
	ada, half := raft.ServerAddress(s.address("ada")), make(chan struct{})
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("bob"),
		Addr: []byte(s.address("bob"))}
	sent := make(chan error, 1)
	rest, begun := io.Pipe()
	go func() {
		req := &raft.InstallSnapshotRequest{
			RPCHeader: header, SnapshotVersion: 1, Term: 1000, LastLogIndex: 10, LastLogTerm: 999,
			Size:          1 << 20,
			Configuration: raft.EncodeConfiguration(voters), ConfigurationIndex: 1,
		}
		sent <- trans.InstallSnapshot("ada", ada, req, &raft.InstallSnapshotResponse{}, rest)
	}()
	go func() {
		_, _ = begun.Write(make([]byte, 512<<10))
		close(half)
	}()
	<-half
	defer func() { _ = begun.CloseWithError(io.ErrUnexpectedEOF); <-sent }()
	cyd := raft.NewNetworkTransport(s.wire(t, "cyd").RaftStream(), 1, 2*raftStallTimeout, io.Discard)
	defer cyd.Close()
	header.ID, header.Addr = []byte("cyd"), []byte(s.address("cyd"))
	vote := raft.RequestVoteResponse{}
	asked := time.Now()
	err := cyd.RequestVote("ada", ada, &raft.RequestVoteRequest{
		RPCHeader: header, Term: 1001, LastLogIndex: 100, LastLogTerm: 1000, LeadershipTransfer: true,
	}, &vote)
	if err != nil || !vote.Granted {
		t.Errorf("after %v: vote %v, %v", time.Since(asked), vote.Granted, err)
	}
}
