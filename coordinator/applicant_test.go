package coordinator

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// startApplicant runs Join, listening at the given address, until the request is in c1's state.
// `stop` interrupts it, and `joined` receives its result.
func (f *testFederation) startApplicant(
	cfg Config, deps Deps, token *seal.Token, listen string,
) (stop func(), joined <-chan error) {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error, 1)
	deps.Listener = f.open(listen)
	go func() { done <- Join(ctx, cfg, deps, token) }()
	f.wait("c1", "the join request",
		func(s *state.State) bool { return s.Joins[cfg.Name].Address == cfg.Address })
	return func() {
		cancel()
		<-done
	}, done
}

func (f *testFederation) wantUnreachable(err error, cfg Config, cause string) {
	f.t.Helper()
	for _, want := range []string{"cannot reach " + cfg.Name + " at " + cfg.Address, cause,
		"correct address in its configuration"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			f.t.Fatalf("approval: %v; want %q", err, want)
		}
	}
	if _, ok := f.member("c1").replica.State().Coordinator(cfg.Name); ok {
		f.t.Fatalf("%s was admitted", cfg.Name)
	}
}

func (f *testFederation) wantValidAuditLog() {
	f.t.Helper()
	if r := audit.Verify(f.bundle(), f.root.Fingerprint(), time.Now()); !r.OK {
		f.t.Errorf("audit log: %+v", r)
	}
}

// An applicant is refused while its address leads nowhere or to another server. It then corrects
// the address, with the same token and keys.
func TestUnreachableApplicantIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.agreed()
		cfg, deps := f.configure("c2")
		token := f.joinToken()
		mistyped := cfg
		mistyped.Address = f.place.NewAddress()
		stop, _ := f.startApplicant(mistyped, deps, token, cfg.Address)
		f.wantUnreachable(f.approval("c2"), mistyped, "connection refused")

		silent := f.open(mistyped.Address)
		f.wantUnreachable(f.approval("c2"), mistyped, "deadline exceeded")
		_ = silent.Close()

		stranger, err := cluster.ListenAsApplicant(f.open(mistyped.Address), newKey(t))
		if err != nil {
			t.Fatal(err)
		}
		f.wantUnreachable(f.approval("c2"), mistyped, "has a different key")
		stranger.Close()
		stop()

		_, joined := f.startApplicant(cfg, deps, token, cfg.Address)
		f.approve("c2")
		if err := <-joined; err != nil {
			t.Fatal(err)
		}
		f.start(cfg, deps)
		f.voting("c2")
		f.wantValidAuditLog()
	})
}

// startIn starts a federation of one coordinator in a network.
func startIn(t *testing.T, network place) *testFederation {
	f := newFederation(t, network)
	f.start(f.bootstrap())
	synctest.Wait()
	f.agreed()
	return f
}

// dialHook is a network that calls `before`, if it is set, ahead of each connection.
type dialHook struct {
	place
	before atomic.Pointer[func(address string)]
}

func (p *dialHook) Dial(ctx context.Context, address string) (net.Conn, error) {
	if before := p.before.Load(); before != nil {
		(*before)(address)
	}
	return p.place.Dial(ctx, address)
}

func TestAddressThatChangesDuringTheCheckIsNotAdmitted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := &dialHook{place: inMemory(t)}
		f := startIn(t, network)
		cfg, deps := f.configure("c2")
		token := f.joinToken()
		stop, _ := f.startApplicant(cfg, deps, token, cfg.Address)
		defer stop()
		synctest.Wait()
		c1 := f.member("c1")
		join := c1.replica.State().Joins["c2"]
		secret := token.SecretHash()
		correction := &choirv1.RequestJoin{TokenId: token.ID, SecretHash: secret[:], Name: "c2",
			Address: f.place.NewAddress(), PublicKey: join.Key, IssuerKey: join.IssuerKey,
			TimeMs: join.Time}
		correct := func(dialled string) {
			if dialled != cfg.Address {
				return
			}
			cmd := &choirv1.Command{Body: &choirv1.Command_RequestJoin{RequestJoin: correction}}
			if err := c1.proposer.Commit(f.ctx(), cmd, nil); err != nil {
				t.Error(err)
			}
		}
		network.before.Store(&correct)
		if err := f.approval("c2"); err == nil || !strings.Contains(err.Error(),
			"changed its address") {
			t.Errorf("approval: %v", err)
		}
	})
}

// The leader checks an applicant even if another coordinator forwards the approval unchecked.
func TestLeaderChecksForwardedApproval(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		f.agreed()
		cfg, deps := f.configure("c3")
		stop, _ := f.startApplicant(cfg, deps, f.joinToken(), f.place.NewAddress())
		defer stop()
		follower := "c2"
		if f.leader() == follower {
			follower = "c1"
		}
		f.wantUnreachable(f.approveUnchecked(follower, "c3"), cfg, "connection refused")
	})
}

// approveUnchecked proposes an approval at a coordinator without checking the applicant there.
func (f *testFederation) approveUnchecked(at, name string) error {
	f.t.Helper()
	req := f.signApproval(name)
	approval := &choirv1.ApproveCoordinator{Name: name, Chain: req.Chain, Issuer: req.Issuer,
		TimeMs: time.Now().UnixMilli()}
	cmd := &choirv1.Command{Body: &choirv1.Command_ApproveCoordinator{ApproveCoordinator: approval}}
	operator, err := seal.VerifyChain(f.operator.Chain, f.root.Certificate(), time.Now())
	if err != nil {
		return err
	}
	return f.member(at).proposer.Commit(cluster.WithPerson(f.ctx(), operator), cmd, nil)
}

// raftFilter is a network in which Raft connections to one address fail while `closed` is set.
type raftFilter struct {
	place
	address atomic.Value
	closed  atomic.Bool
}

func (p *raftFilter) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := p.place.Dial(ctx, address)
	if err != nil || !p.closed.Load() || p.address.Load() != address {
		return conn, err
	}
	return withoutRaft{conn}, nil
}

// withoutRaft fails a TLS handshake whose first message, which is not encrypted, asks for Raft.
type withoutRaft struct{ net.Conn }

func (c withoutRaft) Write(b []byte) (int, error) {
	if strings.Contains(string(b), cluster.ProtoRaft) {
		return 0, errors.New("filtered")
	}
	return c.Conn.Write(b)
}

// A coordinator that answers calls but receives no log is not admitted. If this begins after its
// approval, it gets no vote until it has applied the log, although the log is short.
func TestNoVoteWithoutTheLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		network := &raftFilter{place: inMemory(t)}
		f := startIn(t, network)
		cfg, deps := f.configure("c2")
		network.address.Store(cfg.Address)
		network.closed.Store(true)
		_, joined := f.startApplicant(cfg, deps, f.joinToken(), cfg.Address)
		f.wantUnreachable(f.approval("c2"), cfg, cluster.ProtoRaft)

		if err := errors.Join(f.approveUnchecked("c1", "c2"), <-joined); err != nil {
			t.Fatal(err)
		}
		f.start(cfg, deps)
		time.Sleep(10 * time.Second)
		c1 := f.member("c1")
		c2, _ := c1.replica.State().Coordinator("c2")
		if applied, ok := c1.peers.Applied(f.ctx(), c2); !ok || applied != 0 {
			t.Fatalf("c2 responds: %v, and has applied %d entries", ok, applied)
		}
		if c1.replica.HasVote("c2") {
			t.Fatal("c2 votes without the log")
		}
		network.closed.Store(false)
		f.voting("c2")
	})
}

// addUnreachable admits a coordinator at an address where nothing listens, and runs it.
func (f *testFederation) addUnreachable(name string) *testMember {
	f.t.Helper()
	cfg, deps := f.configure(name)
	listen := f.place.NewAddress()
	_, joined := f.startApplicant(cfg, deps, f.joinToken(), listen)
	if err := errors.Join(f.approveUnchecked("c1", name), <-joined); err != nil {
		f.t.Fatal(err)
	}
	deps.Listener = f.open(listen)
	m := &testMember{cfg: cfg, deps: deps}
	f.run(m)
	return m
}

// Coordinators that never received the log can be removed. They then destroy their keys, training
// continues, and the new roster follows the last one that nodes accepted.
func TestUnstartedCoordinatorsAreRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		nodes := f.enrol("a")
		c1 := f.member("c1")
		held := c1.replica.State().PresentRoster()
		unstarted := []*testMember{f.addUnreachable("c2"), f.addUnreachable("c3")}
		f.submit(testJob(t, 1))
		for _, m := range unstarted {
			if err := f.remove(m.cfg.Name); err != nil {
				t.Fatal(err)
			}
			f.eventually("the keys are destroyed", func() bool { return wasRemoved(m.cfg.Dir) })
			if err := <-f.kill(m.cfg.Name).done; !errors.Is(err, ErrRemoved) {
				t.Errorf("%s ended with %v", m.cfg.Name, err)
			}
		}
		f.statistics(nodes)
		f.round("c1", 0, state.PhaseClosed)
		next := c1.roster.Load().Roster
		if err := next.Verify(f.root.Certificate(), time.Now()); err != nil ||
			!(audit.RosterLink{Roster: next}).Follows(held) {
			t.Errorf("roster %d does not follow roster %d: %v", next.Version, held.Version, err)
		}
		f.wantValidAuditLog()
	})
}

// One of two working coordinators cannot remove the other just because its calls fail.
func TestStartedCoordinatorMustConsent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		service := operatorsService{Coordinator: f.member("c1").Coordinator}
		<-f.kill("c2").done
		_, err := service.prepareRemoval(f.ctx(), service.replica.State(), "c2")
		if err == nil || !strings.Contains(err.Error(), "has not signed the next roster") {
			t.Errorf("removal: %v", err)
		}
	})
}
