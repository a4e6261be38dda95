package coordinator

import (
	"context"
	"crypto/ed25519"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// startOnDisk creates a federation as --bootstrap does, so its coordinators load their identities
// from their directories.
func startOnDisk(t testing.TB) *testFederation {
	t.Helper()
	f := newFederation(t, inMemory(t))
	f.start(f.bootstrap())
	f.wait("c1", "founded", func(s *state.State) bool { return s.Cluster != "" })
	return f
}

// bootstrap writes the identity of the initial coordinator c1 to its directory.
func (f *testFederation) bootstrap() (Config, Deps) {
	f.t.Helper()
	cfg, deps := f.configure("c1")
	cfg.Cluster = "test"
	if err := Found(cfg, deps, f.root); err != nil {
		f.t.Fatal(err)
	}
	return cfg, deps
}

// start runs a coordinator from its directory.
func (f *testFederation) start(cfg Config, deps Deps) {
	f.t.Helper()
	f.voters = slices.DeleteFunc(f.voters, func(v cluster.Voter) bool { return v.Name == cfg.Name })
	f.voters = append(f.voters, cluster.Voter{Name: cfg.Name, Address: cfg.Address})
	deps.Listener = f.open(cfg.Address)
	f.run(&testMember{cfg: cfg, deps: deps})
}

// again restarts a killed or stopped coordinator with the same configuration.
func (f *testFederation) again(m *testMember) {
	f.t.Helper()
	if err := <-m.done; err != nil {
		f.t.Logf("%s ended: %v", m.cfg.Name, err)
	}
	f.start(m.cfg, m.deps)
}

func (f *testFederation) joinToken() *seal.Token {
	f.t.Helper()
	reply, err := f.operators().CreateToken(f.ctx(),
		&choirv1.CreateTokenRequest{LifetimeMs: 3600_000, Role: "coordinator"})
	if err != nil {
		f.t.Fatal(err)
	}
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		f.t.Fatal(err)
	}
	return token
}

// apply calls Join with a listener on the applicant's address.
func (f *testFederation) apply(
	ctx context.Context, cfg Config, deps Deps, token *seal.Token,
) error {
	listener, err := f.place.Listen(cfg.Address)
	if err != nil {
		return err
	}
	deps.Listener = listener
	return Join(ctx, cfg, deps, token)
}

// approve signs a request with the root key, as `choir cluster approve` does.
func (f *testFederation) approve(name string) {
	f.t.Helper()
	if err := f.approval(name); err != nil {
		f.t.Fatal(err)
	}
}

func (f *testFederation) approval(name string) error {
	f.t.Helper()
	_, err := f.operators().ApproveCoordinator(f.ctx(), f.signApproval(name))
	return err
}

// signApproval waits for a join request, and certifies its keys.
func (f *testFederation) signApproval(name string) *choirv1.ApproveCoordinatorRequest {
	f.t.Helper()
	var ask *choirv1.JoinStatus
	f.eventually(name+" asks to join", func() bool {
		reply, err := f.operators().ListJoins(f.ctx(), &choirv1.ListJoinsRequest{})
		if err != nil {
			return false
		}
		for _, j := range reply.Joins {
			if j.Name == name {
				ask = j
			}
		}
		return ask != nil
	})
	chain, err := f.root.Certify(seal.RoleCoordinator, name, ed25519.PublicKey(ask.PublicKey),
		time.Now(), CertificateLife)
	if err != nil {
		f.t.Fatal(err)
	}
	issuer, err := f.root.CertifyIssuer(name, ed25519.PublicKey(ask.IssuerKey), time.Now(),
		CertificateLife)
	if err != nil {
		f.t.Fatal(err)
	}
	return &choirv1.ApproveCoordinatorRequest{Name: name, Chain: chain, Issuer: issuer}
}

// join adds a coordinator and waits until it is a voter and has an epoch key.
func (f *testFederation) join(name string) (Config, Deps) {
	f.t.Helper()
	cfg, deps := f.configure(name)
	token, joined := f.joinToken(), make(chan error, 1)
	go func() { joined <- f.apply(f.t.Context(), cfg, deps, token) }()
	f.approve(name)
	if err := <-joined; err != nil {
		f.t.Fatal(err)
	}
	f.start(cfg, deps)
	f.voting(name)
	return cfg, deps
}

// voting waits until a coordinator is a voter and all coordinators have its epoch key.
func (f *testFederation) voting(name string) {
	f.t.Helper()
	for _, v := range f.voters {
		if f.member(v.Name) == nil {
			continue
		}
		f.wait(v.Name, name+" announced its key", func(s *state.State) bool {
			c, ok := s.Coordinator(name)
			return ok && c.Epoch.Recipient != ""
		})
	}
	f.eventually(name+" votes", func() bool {
		return f.member(f.leader()).replica.HasVote(name)
	})
}

func (f *testFederation) remove(name string) error {
	f.t.Helper()
	for _, v := range f.voters {
		if v.Name != name && f.member(v.Name) != nil {
			_, err := choirv1.NewOperatorsClient(f.connect(v.Name, f.operator)).RemoveCoordinator(f.ctx(),
				&choirv1.RemoveCoordinatorRequest{Name: name})
			return err
		}
	}
	return errors.New("nobody to ask")
}

// A federation grows from one coordinator to three voters, and a round commits. Any of the three
// may then die and restart with the same command, although its directory holds an older voter list.
func TestCoordinatorsJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		f.join("c3")
		f.submit(testJob(t, 3))
		nodes := f.enrol("a", "b")
		f.statistics(nodes)
		first := f.kill("c1") // the initial coordinator, which started without peers
		rest := f.leader()
		f.wait(rest, "statistics", func(s *state.State) bool { return s.Jobs["job"].Closed(0) != nil })
		for i, task := range f.tasks(nodes) {
			nodes[i].answer(rest, task, 1)
		}
		f.round(rest, 1, state.PhaseClosed)
		f.again(first)
		f.round("c1", 1, state.PhaseClosed)
		f.eventually("a list of voters that all three have signed", func() bool {
			r := f.member("c1").roster.Load()
			return r != nil && len(r.Signatures) == 3 && r.Verify(f.root.Certificate(), time.Now()) == nil
		})
		reply, err := nodes[0].at("c1").Poll(f.ctx(), &choirv1.PollRequest{Done: nodes[0].done})
		if err != nil {
			t.Fatal(err)
		}
		if r, err := audit.DecodeRoster(reply.Roster); err != nil || len(r.Coordinators) != 3 {
			t.Errorf("a poll brought the roster %+v, %v", r, err)
		}
		f.eventually("a status with what all three have applied", func() bool {
			reply, err := f.operators().GetStatus(f.ctx(), &choirv1.StatusRequest{})
			return err == nil && len(reply.Replicas) == 3 &&
				!slices.ContainsFunc(reply.Replicas,
					func(r *choirv1.ReplicaStatus) bool { return r.Applied == 0 || r.State != "alive" })
		})
	})
}

// A removed coordinator is disconnected and detects its removal, and its certificate is no longer
// accepted. A new coordinator with an empty disk can reuse its name.
func TestRemovedCoordinatorIsReplaced(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		cfg, _ := f.join("c3")
		old := f.member("c3")
		if err := f.remove("c3"); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-old.done:
			if !errors.Is(err, ErrRemoved) {
				t.Errorf("the removed one ended with %v", err)
			}
		case <-time.After(20 * time.Second):
			t.Fatal("the removed one runs on")
		}
		f.mu.Lock()
		delete(f.running, "c3")
		f.mu.Unlock()
		if err := f.listen("c1", old.Coordinator.deps.Credential); err == nil {
			t.Error("the removed one's certificate is let in")
		}
		for _, pattern := range []string{identityFile, "keys/epoch*"} {
			if left, _ := filepath.Glob(filepath.Join(cfg.Dir, pattern)); len(left) > 0 {
				t.Errorf("the removed one has kept %s", left)
			}
		}
		if _, err := New(old.cfg, old.deps); !errors.Is(err, ErrRemoved) {
			t.Errorf("its next start: %v", err)
		}
		if err := os.RemoveAll(cfg.Dir); err != nil {
			t.Fatal(err)
		}
		f.join("c3")
		f.submit(testJob(t, 1))
		nodes := f.enrol("a")
		f.statistics(nodes)
	})
}

// The leader may be removed, too.
func TestLeaderIsRemoved(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		f.join("c3")
		leader := f.leader()
		m := f.member(leader)
		if err := f.remove(leader); err != nil {
			t.Fatal(err)
		}
		f.mu.Lock()
		delete(f.running, leader)
		f.mu.Unlock()
		if err := <-m.done; !errors.Is(err, ErrRemoved) {
			t.Errorf("the removed one ended with %v", err)
		}
		rest := f.leader()
		f.eventually("two voters", func() bool {
			servers, err := f.member(rest).replica.Servers()
			return err == nil && len(servers) == 2
		})
	})
}

// A coordinator cannot be removed while it holds the only copy of a live blob.
func TestRemovalIsRefusedWhileABlobWouldBeLost(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		f.join("c3")
		f.submit(testJob(t, 1))
		nodes := f.enrol("a")
		f.statistics(nodes)
		f.wait("c1", "statistics", func(s *state.State) bool { return s.Jobs["job"].Closed(0) != nil })
		dead := f.kill("c3")
		if f.leader() == "c3" {
			t.Fatal("a dead leader")
		}
		f.eventually("all is copied, and c3 removed", func() bool {
			err := f.remove("c3")
			if err != nil && status.Code(err) != codes.Unavailable &&
				status.Code(err) != codes.FailedPrecondition {
				t.Fatal(err)
			}
			return err == nil
		})
		<-dead.done
		other := f.kill("c2")
		defer func() { <-other.done }()
		c := f.member("c1")
		service := operatorsService{Coordinator: c.Coordinator}
		s := c.replica.State()
		if err := service.evacuate(f.ctx(), s, s.Coordinators[1:]); err == nil ||
			!strings.Contains(err.Error(), "which is not a majority") {
			t.Errorf("the only holder goes: %v", err)
		}
	})
}

// Join returns an error that explains each kind of failure.
func TestJoinRefuses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		cfg, deps := f.configure("c2")
		if err := f.apply(t.Context(), cfg, deps, f.token(time.Hour)); err == nil ||
			!strings.Contains(err.Error(), "--role coordinator") {
			t.Errorf("a node's token: %v", err)
		}
		token := f.joinToken()
		if _, err := f.operators().RevokeToken(f.ctx(),
			&choirv1.RevokeTokenRequest{Id: token.ID}); err != nil {
			t.Fatal(err)
		}
		if err := f.apply(t.Context(), cfg, deps, token); err == nil ||
			!strings.Contains(err.Error(), "revoked") {
			t.Errorf("a revoked token: %v", err)
		}
		token = f.joinToken()
		short, cancel := context.WithCancel(t.Context())
		joined := make(chan error, 1)
		go func() { joined <- f.apply(short, cfg, deps, token) }()
		f.wait("c1", "asked", func(s *state.State) bool { return s.Joins["c2"].Token == token.ID })
		cancel()
		if err := <-joined; err == nil ||
			!strings.Contains(err.Error(), "run the same command to try again") {
			t.Errorf("interrupted: %v", err)
		}
		thief, _ := f.configure("c2")
		thief.Dir = filepath.Join(t.TempDir(), "c2")
		if err := f.apply(t.Context(), thief, deps, token); err == nil ||
			!strings.Contains(err.Error(), "another key") {
			t.Errorf("a used token with another key: %v", err)
		}
		// resumes with the keys that it already created
		go func() { joined <- f.apply(t.Context(), cfg, deps, token) }()
		f.approve("c2")
		if err := <-joined; err != nil {
			t.Error(err)
		}
	})
}

// Revoking a token withdraws a join request that has not been approved. Revoking a token that has
// already admitted someone is rejected, because it would have no effect.
func TestRevokeUsedToken(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		revoke := func(token *seal.Token) error {
			_, err := f.operators().RevokeToken(f.ctx(), &choirv1.RevokeTokenRequest{Id: token.ID})
			return err
		}
		cfg, deps := f.configure("c2")
		asks := func(token *seal.Token) (end func() error) {
			ctx, cancel := context.WithCancel(t.Context())
			joined := make(chan error, 1)
			go func() { joined <- f.apply(ctx, cfg, deps, token) }()
			f.wait("c1", "asked", func(s *state.State) bool { return s.Joins["c2"].Token == token.ID })
			return func() error { defer cancel(); return <-joined }
		}
		token := f.joinToken()
		end := asks(token)
		for range 2 {
			if err := revoke(token); err != nil {
				t.Error(err)
			}
		}
		f.wait("c1", "the request is gone", func(s *state.State) bool { return len(s.Joins) == 0 })
		if err := end(); err == nil || !strings.Contains(err.Error(), "revoked") {
			t.Errorf("who asked is told %v", err)
		}
		token = f.joinToken()
		end = asks(token)
		f.approve("c2")
		if err := end(); err != nil {
			t.Fatal(err)
		}
		if err := revoke(token); status.Code(err) != codes.FailedPrecondition ||
			!strings.Contains(err.Error(), "has already been used by coordinator c2") {
			t.Errorf("a token that let c2 in: %v", err)
		}
	})
}

// A new coordinator fetches all live blobs, so losing the initial coordinator loses no data.
func TestNewcomerFetchesLiveBlobs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.submit(testJob(t, 1))
		nodes := f.enrol("a")
		f.statistics(nodes)
		s := f.wait("c1", "statistics",
			func(s *state.State) bool { return s.Jobs["job"].Closed(0) != nil })
		f.join("c2")
		f.eventually("c2 has the model and the statistics", func() bool {
			return f.member("c2").blobs.Has(s.Jobs["job"].Model) &&
				f.member("c2").blobs.Has(s.Jobs["job"].Statistics)
		})
	})
}

// A coordinator cannot be removed if the remaining ones that respond would not form a majority.
func TestRemovalNeedsAMajorityThatAnswers(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startOnDisk(t)
		f.join("c2")
		f.join("c3")
		dead := f.kill("c3")
		defer func() { <-dead.done }()
		if err := f.remove("c2"); status.Code(err) != codes.FailedPrecondition ||
			!strings.Contains(err.Error(), "1 of the 2 remaining coordinators") {
			t.Errorf("the last but one that is alive: %v", err)
		}
	})
}

// One of two coordinators can be removed, whether it is the leader or not. The other can
// immediately commit on its own, and still can after a restart.
func TestOneOfTwoIsRemoved(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, who := range []string{"the leader", "the follower"} {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := startOnDisk(t)
				f.join("c2")
				gone, stays := "c1", "c2"
				if (f.leader() == "c1") != (who == "the leader") {
					gone, stays = "c2", "c1"
				}
				m := f.member(gone)
				if err := f.remove(gone); err != nil {
					t.Fatal(err)
				}
				if err := <-m.done; !errors.Is(err, ErrRemoved) {
					t.Errorf("the removed one ended with %v", err)
				}
				f.mu.Lock()
				delete(f.running, gone)
				f.mu.Unlock()
				f.voters = slices.DeleteFunc(f.voters, func(v cluster.Voter) bool { return v.Name == gone })
				f.joinToken() // proves that a command can be committed
				f.again(f.kill(stays))
				f.wait(stays, "its log, which it commits alone",
					func(s *state.State) bool { return len(s.Coordinators) == 1 })
				f.joinToken()
				_, err := f.operators().RemoveCoordinator(f.ctx(),
					&choirv1.RemoveCoordinatorRequest{Name: stays})
				if status.Code(err) != codes.FailedPrecondition ||
					!strings.Contains(err.Error(), "the last coordinator cannot be removed") {
					t.Errorf("the last one is removed: %v", err)
				}
			})
		})
	}
}
