package coordinator

import (
	"context"
	"crypto/ed25519"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/coordinator/internal/keyring"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// After a revocation, a node's open poll and an operator's open stream end within seconds, and
// neither can reconnect.
func TestRevocationClosesOpenConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		node := f.enrol("a", "b")[0]
		polled := make(chan error, 1)
		client := node.at("c1")
		go func() {
			_, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: node.done, WaitMs: 30_000},
				grpc.WaitForReady(false))
			polled <- err
		}()
		f.eventually("the node polls",
			func() bool { return f.member("c1").presence.Recent(time.Now(), 0, "").Present("a") })
		f.submit(testJob(t, 1))
		eve := f.certify(seal.RoleOperator, "eve")
		watch, err := choirv1.NewOperatorsClient(f.connect("c1", eve)).WatchJob(f.ctx(),
			&choirv1.GetJobRequest{Name: "job"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := watch.Recv(); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		if _, err := f.operators().RevokeNode(f.ctx(),
			&choirv1.RevokeNodeRequest{Name: "a"}); err != nil {
			t.Fatal(err)
		}
		if _, err := f.operators().RevokePerson(f.ctx(),
			&choirv1.RevokePersonRequest{Fingerprint: seal.Fingerprint(eve.Chain[0])}); err != nil {
			t.Fatal(err)
		}
		if err := <-polled; err == nil {
			t.Error("the revoked node's poll was answered")
		}
		for err == nil {
			_, err = watch.Recv()
		}
		if took := time.Since(begun); took > 5*time.Second {
			t.Errorf("closed after %v", took)
		}
		for _, cred := range []*seal.Credential{node.cred, eve} {
			if err := f.listen("c1", cred); err == nil {
				t.Error("a revoked certificate is let in")
			}
		}
		reply, err := f.operators().ListNodes(f.ctx(), &choirv1.ListNodesRequest{})
		if err != nil || len(reply.Nodes) != 2 || !reply.Nodes[0].Revoked || reply.Nodes[0].Present ||
			reply.Nodes[1].Revoked {
			t.Errorf("nodes %v, %v", reply, err)
		}
	})
}

// A node can renew its certificate with its key up to 30 days after its last certificate expired.
func TestRenew(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		node := nodes[0]
		issuer := f.member("c1").deps.Issuer
		short, err := issuer.CertifyNode("a", node.cred.Key.Public().(ed25519.PublicKey), time.Now(),
			time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		m := f.member("c1")
		ask := func(change func(*choirv1.RenewRequest)) (*choirv1.EnrolReply, error) {
			req := &choirv1.RenewRequest{Name: "a", TimeMs: time.Now().UnixMilli(), Chain: node.cred.Chain}
			change(req)
			if req.Signature == nil {
				req.Signature = seal.ProveRenewal(node.cred.Key, "test", req.Name, req.TimeMs)
			}
			return choirv1.NewEnrolmentClient(f.connect("c1", nil)).Renew(f.ctx(), req)
		}
		for _, x := range []struct {
			what, refused string
			change        func(*choirv1.RenewRequest)
		}{
			{"a valid certificate", "", func(*choirv1.RenewRequest) {}},
			{"another's certificate", "presented the certificate of node b",
				func(r *choirv1.RenewRequest) { r.Chain = nodes[1].cred.Chain }},
			{"no certificate", "presented no certificate", func(r *choirv1.RenewRequest) { r.Chain = nil }},
			{"a clock a day late", "clock", func(r *choirv1.RenewRequest) { r.TimeMs -= 24 * 3600e3 }},
			{"another's key", "not enrolled with this key", func(r *choirv1.RenewRequest) {
				r.Signature = seal.ProveRenewal(nodes[1].cred.Key, "test", "a", r.TimeMs)
			}},
		} {
			reply, err := ask(x.change)
			if x.refused != "" {
				if err == nil || !strings.Contains(err.Error(), x.refused) {
					t.Errorf("%s: %v", x.what, err)
				}
				continue
			}
			if err != nil {
				t.Errorf("%s: %v", x.what, err)
				continue
			}
			id, err := seal.VerifyChain(reply.Chain, f.root.Certificate(), time.Now())
			if err != nil || id.Name != "a" || !id.Key.Equal(node.cred.Key.Public().(ed25519.PublicKey)) {
				t.Errorf("%s: certified %+v, %v", x.what, id, err)
			}
		}
		for days, want := range map[int]string{7: "", 31: "more than 30 days ago"} {
			// Check at these numbers of days after the short-lived certificate expired.
			err := enrolmentService{Coordinator: m.Coordinator}.checkRenewable(&choirv1.RenewRequest{Name: "a",
				Chain: short},
				time.Now().Add(time.Duration(days)*24*time.Hour))
			if want == "" && err != nil || want != "" &&
				(err == nil || !strings.Contains(err.Error(), want)) {
				t.Errorf("after %d days: %v", days, err)
			}
			if err != nil && !strings.Contains(err.Error(), "the certificate of node a expired") {
				t.Errorf("compat/lapsed.sh would not recognise %q", err)
			}
		}
		if _, err := f.operators().RevokeNode(f.ctx(),
			&choirv1.RevokeNodeRequest{Name: "a"}); err != nil {
			t.Fatal(err)
		}
		if _, err := ask(func(*choirv1.RenewRequest) {}); status.Code(err) != codes.FailedPrecondition {
			t.Errorf("a revoked node renews: %v", err)
		}
	})
}

// An envelope that was captured in transit cannot be decrypted later, even with the contents of
// every coordinator's disk.
func TestCapturedEnvelopeCannotBeOpenedLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("a")
		f.submit(testJob(t, 1))
		f.statistics(nodes)
		leader := f.leader()
		task := nodes[0].poll(leader)
		captured, digest := nodes[0].sealed(task, nodes[0].payload(task, 1))
		opens := func() (n int) { // try all keys on the disks
			for _, v := range f.voters {
				m := f.member(v.Name)
				box, err := seal.OpenKeys(filepath.Join(m.cfg.Dir, "keys"), m.deps.Rand)
				if err != nil {
					t.Fatal(err)
				}
				ring, err := keyring.Open(filepath.Join(m.cfg.Dir, "keys"), box, &disk.Gate{}, time.Now)
				if err != nil {
					t.Log("a key is going just now:", err)
					return -1
				}
				for _, k := range ring.All() {
					if _, err := seal.DecryptUpdate(captured, k); err == nil {
						n++
					}
				}
			}
			return n
		}
		if n := opens(); n != 3 {
			t.Fatalf("%d coordinators can open it while the round runs, want 3", n)
		}
		out, err := nodes[0].upload(f.ctx(), leader, task.Key, captured, digest)
		if err != nil {
			t.Fatal(err)
		}
		nodes[0].receipt(out)
		// the evaluation round
		for f.member(leader).replica.State().Jobs["job"].State == state.JobRunning {
			reply, err := nodes[0].at(leader).Poll(f.ctx(),
				&choirv1.PollRequest{Roster: 1, Done: nodes[0].done, WaitMs: 1000})
			if err != nil {
				t.Fatal(err)
			}
			if reply.Task != nil {
				nodes[0].done = reply.Task.Key
				nodes[0].answer(leader, reply.Task, 1)
			}
		}
		f.eventually("new epochs, and the old keys destroyed", func() bool { return opens() == 0 })
		for _, v := range f.voters { // the key is gone from memory too
			for _, k := range f.member(v.Name).epochs.All() {
				if _, err := seal.DecryptUpdate(captured, k); err == nil {
					t.Errorf("%s still holds the key", v.Name)
				}
			}
		}
	})
}

func TestLimitsOfOneIdentity(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		polls := make(chan error, maxPollsPerCaller)
		ctx, cancel := context.WithCancel(f.ctx())
		defer cancel()
		client := nodes[0].at("c1")
		for range maxPollsPerCaller {
			go func() {
				_, err := client.Poll(ctx, &choirv1.PollRequest{Roster: 1, Done: nodes[0].done, WaitMs: 30_000})
				polls <- err
			}()
		}
		f.eventually("all poll", func() bool {
			l := f.member("c1").limits
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.calls["node a (polls)"] == maxPollsPerCaller
		})
		if _, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1,
			Done: nodes[0].done}); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("one poll more: %v", err)
		}
		if _, err := nodes[1].at("c1").Poll(f.ctx(),
			&choirv1.PollRequest{Roster: 1, Done: nodes[1].done}); err != nil {
			t.Errorf("another node pays for it: %v", err)
		}
		cancel()
		for range maxPollsPerCaller {
			<-polls
		}
		f.eventually("the places are free again", func() bool {
			_, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: nodes[0].done})
			return err == nil
		})
		l := newCallerLimits()
		done, err := l.acquireBytes("a", 80, 100)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.acquireBytes("a", 30, 100); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("bytes in flight: %v", err)
		}
		done()
		// a single upload is subject only to the round's own limit
		if done, err = l.acquireBytes("a", 130, 100); err != nil {
			t.Error(err)
		} else {
			done()
		}
	})
}

// Enrolments of one name run one at a time. Enrolments of other names do not wait for them.
func TestEnrolmentsOfOneNameTakeTurns(t *testing.T) {
	t.Parallel()
	l := newCallerLimits()
	done, err := l.lockEnrolment(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := l.lockEnrolment(ended, "a"); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("two at once: %v", err)
	}
	if other, err := l.lockEnrolment(t.Context(), "b"); err != nil {
		t.Error(err)
	} else {
		other()
	}
	done()
	again, err := l.lockEnrolment(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	again()
	if len(l.enrolmentLocks)+len(l.lockUsers) > 0 {
		t.Error("names are remembered for ever")
	}
}

func TestHealthListener(t *testing.T) {
	t.Parallel()
	on := loopback{t} // the coordinator opens this port itself
	f := newFederation(t, on).found(1, func(c *Config, _ *Deps) { c.Health = on.NewAddress() })
	get := func(path, host string) (int, string) {
		t.Helper()
		req, err := http.NewRequestWithContext(f.ctx(), "GET", "http://"+f.member("c1").cfg.Health+path,
			nil)
		if err != nil {
			t.Fatal(err)
		}
		if host != "" {
			req.Host = host
		}
		reply, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer reply.Body.Close()
		b, err := io.ReadAll(reply.Body)
		if err != nil {
			t.Fatal(err)
		}
		return reply.StatusCode, string(b)
	}
	f.eventually("the coordinator has compared itself with the leader",
		func() bool { return f.member("c1").ready() == nil })
	for _, path := range []string{"/healthz", "/readyz"} {
		if code, body := get(path, ""); code != 200 || body != "ok\n" {
			t.Errorf("%s: %d %q", path, code, body)
		}
	}
	if code, _ := get("/metrics", "evil.example"); code != http.StatusForbidden {
		t.Errorf("a page elsewhere reads it: %d", code)
	}
	f.enrol("a")
	_, body := get("/metrics", "")
	for _, line := range []string{"choir_coordinator_leader 1", "choir_coordinator_nodes 1",
		"choir_coordinator_voters 1", `choir_coordinator_jobs{state="running"} 0`} {
		if !strings.Contains(body, "\n"+line+"\n") {
			t.Errorf("no %q in\n%s", line, body)
		}
	}
	cfg := f.member("c1").cfg
	cfg.Health = "0.0.0.0:1"
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "loopback") {
		t.Errorf("open to the world: %v", err)
	}
}
