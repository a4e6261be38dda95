package coordinator

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/testutil/tier"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Every entry in the table of calls specifies how fresh the response must be.
func TestFreshnessTableIsComplete(t *testing.T) {
	for method, rule := range calls {
		if rule.fresh < anyFreshness || rule.fresh > command {
			t.Errorf("%s has the freshness %d", method, rule.fresh)
		}
	}
}

// A script may call as soon as a new federation has a leader.
func TestCallsWaitForTheFounding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		c := f.member("c1")
		founded := c.replica.State()
		unfounded := *founded
		unfounded.Cluster = ""
		c.replica.SetState(&unfounded)
		time.AfterFunc(time.Second, func() { c.replica.SetState(founded) })
		_, err := f.operatorsAt("c1").CreateToken(f.ctx(),
			&choirv1.CreateTokenRequest{LifetimeMs: 1000})
		if err != nil {
			t.Error(err)
		}
	})
}

func (f *testFederation) operatorsAt(name string) choirv1.OperatorsClient {
	return choirv1.NewOperatorsClient(f.connect(name, f.operator))
}

// newToken creates a token at a coordinator and returns its id.
func (f *testFederation) newToken(at choirv1.OperatorsClient) string {
	f.t.Helper()
	reply := heard(f.t, "a token is made", func() (*choirv1.CreateTokenReply, error) {
		return at.CreateToken(f.ctx(), &choirv1.CreateTokenRequest{LifetimeMs: 600_000})
	})
	token, err := seal.ParseToken(reply.Token)
	if err != nil {
		f.t.Fatal(err)
	}
	return token.ID
}

// knows reports whether a reply lists the token with the given id.
func knows(reply *choirv1.ListTokensReply, id string) bool {
	return slices.ContainsFunc(reply.GetTokens(),
		func(t *choirv1.TokenStatus) bool { return t.Id == id })
}

// A write that one coordinator has acknowledged is immediately visible at all the others.
func TestEveryCoordinatorTellsWhatWasAcknowledged(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		var at []choirv1.OperatorsClient
		for _, v := range f.voters {
			at = append(at, f.operatorsAt(v.Name))
		}
		for i := range 30 {
			id := f.newToken(at[i%3])
			for k, other := range at {
				reply := heard(t, "tokens are listed", func() (*choirv1.ListTokensReply, error) {
					return other.ListTokens(f.ctx(), &choirv1.ListTokensRequest{})
				})
				if !knows(reply, id) {
					t.Fatalf("c%d does not know a token that c%d made", k+1, i%3+1)
				}
			}
		}
	})
}

// A coordinator whose disk rejects writes never serves stale data. It reports the problem, sends
// all callers to the other coordinators, and serves requests again when the disk recovers.
func TestCoordinatorThatIsBehindAnswersNobody(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		node := f.enrol("a")[0]
		leader := f.leader()
		behind := f.other(leader)
		m := f.member(behind)
		good, bad := f.operatorsAt(leader), f.operatorsAt(behind)
		f.submit(testJob(t, 1))
		watch, err := bad.WatchJob(f.ctx(), &choirv1.GetJobRequest{Name: "job"})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := watch.Recv(); err != nil {
			t.Fatal(err)
		}
		client, polled := node.at(behind), make(chan error, 1)
		done := &choirv1.RoundKey{Job: "job", Round: 9} // so that the poll returns no task
		go func() {
			_, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: done, WaitMs: 30_000})
			polled <- err
		}()
		f.eventually("the node polls",
			func() bool { return m.presence.Recent(time.Now(), 0, "").Present("a") })

		m.replica.RaftLog.ReadOnly.Store(true)
		for range 5 {
			id := f.newToken(good)
			reply, err := bad.ListTokens(f.ctx(), &choirv1.ListTokensRequest{})
			if err == nil && !knows(reply, id) {
				t.Fatal("a state from before a token that was acknowledged")
			}
			if status.Code(err) != codes.Unavailable ||
				!strings.Contains(err.Error(), behind+" lags behind") {
				t.Errorf("not what the disk allows: %v", err)
			}
		}
		f.eventually("it knows that it lags behind", func() bool { return m.ready() != nil })
		if err := m.ready(); !strings.Contains(err.Error(), "lags behind: it has applied") {
			t.Errorf("not ready, because: %v", err)
		}
		if err := <-polled; status.Code(err) != codes.Unavailable {
			t.Errorf("the poll that waited there ended with %v", err)
		}
		for { // the stream may still deliver the round that opened earlier
			if _, err = watch.Recv(); err != nil {
				break
			}
		}
		if status.Code(err) != codes.Unavailable {
			t.Errorf("the operator who watched there was left with %v", err)
		}
		began := time.Now()
		for what, call := range map[string]func() error{
			"poll": func() error {
				_, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: done, WaitMs: 30_000})
				return err
			},
			"submit": func() error {
				spec := testJob(t, 1)
				spec.Name = "other"
				_, err := bad.SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: spec})
				return err
			},
			"status": func() error {
				_, err := bad.GetStatus(f.ctx(), &choirv1.StatusRequest{})
				return err
			},
			"show": func() error {
				_, err := bad.GetJob(f.ctx(), &choirv1.GetJobRequest{Name: "job"})
				return err
			},
			"bundle": func() error {
				stream, err := bad.GetBundle(f.ctx(), &choirv1.BundleRequest{})
				if err == nil {
					_, err = stream.Recv()
				}
				return err
			},
		} {
			if err := call(); status.Code(err) != codes.Unavailable ||
				!strings.Contains(err.Error(), "behind") {
				t.Errorf("%s: %v", what, err)
			}
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it took %v to send five callers elsewhere", took)
		}
		if s := f.member(leader).replica.State(); s.Jobs["other"] != nil {
			t.Error("a job was taken by a coordinator that could not have told so")
		}
		told, err := bad.GetStatus(f.ctx(), &choirv1.StatusRequest{Unconfirmed: true})
		if err != nil || !strings.Contains(told.Unconfirmed, "lags behind") || told.Leader == "" {
			t.Errorf("asked for what it knows, it says %v, %v", told, err)
		}
		page, body := f.ask(f.browser(behind, f.operator), http.MethodGet, "/jobs")
		if page.Header.Get("Choir-Unconfirmed") == "" ||
			!strings.Contains(body, "may be out of date: coordinator "+behind+" lags behind") {
			t.Errorf("the console does not say that it may be out of date: %s", body)
		}

		m.replica.RaftLog.ReadOnly.Store(false)
		f.eventually("it is ready again", func() bool { return m.ready() == nil })
		id := f.newToken(good)
		if reply, err := bad.ListTokens(f.ctx(), &choirv1.ListTokensRequest{}); err != nil ||
			!knows(reply, id) {
			t.Errorf("with a disk that works: %v", err)
		}
		if _, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: done}); err != nil {
			t.Errorf("with a disk that works: %v", err)
		}
	})
}

// Without a majority, calls fail rather than return possibly stale data. The exception is an
// explicit request for the unconfirmed status, which names no leader.
func TestWithoutMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		node := f.enrol("a")[0]
		leader := f.leader() // having been the leader must make no difference
		f.kill(f.other(leader))
		f.kill(f.other(leader))
		operators := f.operatorsAt(leader)
		if _, err := operators.ListJobs(f.ctx(),
			&choirv1.ListJobsRequest{}); status.Code(err) != codes.Unavailable ||
			!strings.Contains(err.Error(), errNoLeader.Error()) {
			t.Errorf("jobs: %v", err)
		}
		if _, err := operators.GetStatus(f.ctx(),
			&choirv1.StatusRequest{}); status.Code(err) != codes.Unavailable {
			t.Errorf("status: %v", err)
		}
		reply, err := operators.GetStatus(f.ctx(), &choirv1.StatusRequest{Unconfirmed: true})
		if err != nil || reply.Leader != "" ||
			!strings.Contains(reply.Unconfirmed, errNoLeader.Error()) ||
			len(reply.Replicas) != 3 || reply.Nodes != 1 {
			t.Errorf("status as it is: %v, %v", reply, err)
		}
		client := node.at(leader)
		f.eventually("nodes are sent elsewhere", func() bool {
			_, err := client.Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: node.done, WaitMs: 1})
			return status.Code(err) == codes.Unavailable
		})
		ctx, cancel := context.WithTimeout(f.ctx(), time.Second)
		defer cancel()
		if _, err := operators.RevokeNode(ctx,
			&choirv1.RevokeNodeRequest{Name: "a"}); status.Code(err) == codes.OK {
			t.Error("a minority decided")
		}
	})
}

// If all disks reject writes, there is no leader. The status names the disks as the cause.
func TestStatusNamesDisksWithoutALeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		leader := f.member(f.leader())
		for _, v := range f.voters {
			if err := f.member(v.Name).replica.RaftLog.DB.Close(); err != nil {
				t.Fatal(err)
			}
		}
		leader.replica.AnnounceCommit()
		time.Sleep(10 * time.Second)
		s, err := f.operatorsAt("c1").GetStatus(f.ctx(), &choirv1.StatusRequest{Unconfirmed: true})
		if err != nil || s.Leader != "" || len(s.Replicas) != 3 {
			t.Fatal(s, err)
		}
		if !slices.ContainsFunc(s.Replicas,
			func(r *choirv1.ReplicaStatus) bool {
				return strings.Contains(r.Trouble,
					"cannot write to disk")
			}) {
			t.Error(s.Replicas)
		}
	})
}

// A coordinator that has just started has not loaded its members or tokens yet. It must not report
// that they do not exist, and it responds as soon as it has applied its log.
func TestStartingCoordinatorDeniesNobody(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 2)
		node, token := f.enrol("a")[0], f.token(time.Hour)
		key, cluster := node.cred.Key, f.member("c1").replica.State().Cluster
		ask := func() (renewed, enrolled error) {
			c1, now := choirv1.NewEnrolmentClient(f.connect("c1", nil)), time.Now().UnixMilli()
			_, renewed = c1.Renew(f.ctx(), &choirv1.RenewRequest{Name: "a", TimeMs: now,
				Chain: node.cred.Chain, Signature: seal.ProveRenewal(key, cluster, "a", now)})
			_, enrolled = c1.Enrol(f.ctx(),
				enrolment(token, "b", ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))))
			return renewed, enrolled
		}
		c2 := f.kill("c2")
		f.restart(f.kill("c1"))
		for _, when := range []string{"at the start", "without a leader"} {
			renewed, enrolled := ask()
			if status.Code(renewed) != codes.Unavailable || status.Code(enrolled) != codes.Unavailable {
				t.Errorf("%s: %v; %v", when, renewed, enrolled)
			}
		}
		f.restart(c2)
		f.eventually("c1 is ready", func() bool { return f.member("c1").ready() == nil })
		if renewed, enrolled := ask(); renewed != nil || enrolled != nil {
			t.Errorf("with a leader: %v; %v", renewed, enrolled)
		}
	})
}

// A call that waits for the log to be applied is authorised against the resulting state.
func TestStartingCoordinatorHeedsRevocations(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		eve := f.certify(seal.RoleOperator, "eve")
		_, err := f.operators().RevokePerson(f.ctx(),
			&choirv1.RevokePersonRequest{Fingerprint: seal.Fingerprint(eve.Chain[0])})
		if err != nil {
			t.Fatal(err)
		}
		leaf, err := x509.ParseCertificate(eve.Chain[0])
		if err != nil {
			t.Fatal(err)
		}
		f.restart(f.kill("c1"))
		c1, id := f.member("c1"), seal.Identity{Role: seal.RoleOperator, Name: "eve",
			Certificate: leaf, Root: seal.Fingerprint(f.root.Certificate().Raw)}
		if err := c1.admit(id); err != nil {
			t.Fatalf("the log is applied already: %v", err)
		}
		err = c1.requireFresh(context.WithValue(f.ctx(), identityKey{}, id),
			choirv1.Operators_CreateToken_FullMethodName)
		if status.Code(err) != codes.Unauthenticated {
			t.Errorf("a revoked operator gets %v", err)
		}
	})
}

func TestStartingCoordinatorDeniesNoCertificate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 2)
		node, olga := f.enrol("a")[0], f.certify(seal.RoleOfficer, "olga")
		want := func(code codes.Code) {
			t.Helper()
			_, listed := choirv1.NewOrdersClient(f.connect("c1", olga)).List(f.ctx(),
				&choirv1.ListOrdersRequest{})
			_, synced := choirv1.NewOrdersClient(f.connect("c1", node.cred)).Sync(f.ctx(),
				&choirv1.SyncOrdersRequest{})
			for _, err := range []error{listed, synced} { // a failed handshake is Unavailable, too
				if status.Code(err) != code || err != nil && !strings.Contains(err.Error(), "up to date") &&
					!strings.Contains(err.Error(), errNoLeader.Error()) {
					t.Errorf("%v, want %v", err, code)
				}
			}
		}
		c2 := f.kill("c2")
		f.restart(f.kill("c1"))
		want(codes.Unavailable)
		f.restart(c2)
		f.eventually("c1 is ready", func() bool { return f.member("c1").ready() == nil })
		want(codes.OK)
	})
}
