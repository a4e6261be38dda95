package coordinator

import (
	"context"
	"crypto/x509"
	"errors"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// look polls without waiting for work.
func (n *testNode) look(coordinator string) *choirv1.PollReply {
	n.f.t.Helper()
	reply, err := n.at(coordinator).Poll(n.f.ctx(),
		&choirv1.PollRequest{Roster: 1, Done: n.done, WaitMs: 1})
	if err != nil {
		n.f.t.Fatalf("%s polls: %v", n.name, err)
	}
	return reply
}

// order waits until every coordinator gives the node its upload addresses in this order.
func (n *testNode) order(want ...string) {
	n.f.t.Helper()
	for _, v := range n.f.voters {
		var got []string
		n.f.eventually("upload addresses at "+v.Name, func() bool {
			got = nil
			for _, a := range n.look(v.Name).Addresses {
				got = append(got, a.Name)
			}
			return slices.Equal(got, want)
		})
	}
}

// Every coordinator lists the upload addresses by load, least loaded first. A coordinator's load is
// the number of updates that it has received but not yet committed.
func TestUploadAddressesFollowLoad(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		hold := make(chan struct{})
		release := sync.OnceFunc(func() { close(hold) })
		defer release()
		f, nodes, tasks := trained(t, 3, Observer{Spooled: func(_ string, e RoundEvent, _ string) {
			if e.Round == 1 {
				<-hold
			}
		}}, "a", "b", "c", "d")
		watcher := nodes[3]
		watcher.order("c1", "c2", "c3")
		var uploads sync.WaitGroup
		send := func(i int, coordinator string) {
			envelope, digest := nodes[i].sealed(tasks[i], nodes[i].payload(tasks[i], 1))
			uploads.Go(func() {
				if _, err := nodes[i].upload(f.ctx(), coordinator, tasks[i].Key, envelope, digest); err != nil {
					t.Errorf("%s: %v", nodes[i].name, err)
				}
			})
		}
		send(0, "c1")
		watcher.order("c2", "c3", "c1")
		send(1, "c2")
		send(2, "c2")
		watcher.order("c3", "c1", "c2")
		release()
		uploads.Wait()
		watcher.order("c1", "c2", "c3")
	})
}

// If there is no task, a poll returns after its wait time with the other information for the node.
func TestPollWithoutWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a")[0]
		const wait = 100 * time.Millisecond
		began := time.Now()
		reply, err := n.at("c1").Poll(f.ctx(),
			&choirv1.PollRequest{Roster: 1, WaitMs: uint64(wait / time.Millisecond)})
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took < wait {
			t.Errorf("back after %v, want %v", took, wait)
		}
		if reply.Task != nil || len(reply.Releases) > 0 || len(reply.Addresses) != 1 ||
			reply.Addresses[0].Address != f.voters[0].Address {
			t.Errorf("reply %v", reply)
		}
		head, err := audit.DecodeHead(reply.Head)
		if err != nil || head.Cluster != "test" ||
			head.Size != f.member("c1").replica.State().Log.Size() {
			t.Errorf("head %+v, %v", head, err)
		}
	})
}

// The largest possible wait time means a long wait; it must not overflow to no wait.
func TestPollWaitsForWork(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a")[0]
		type answer struct {
			reply *choirv1.PollReply
			err   error
		}
		answers := make(chan answer, 1)
		client, ctx := n.at("c1"), f.ctx()
		go func() {
			reply, err := client.Poll(ctx, &choirv1.PollRequest{Roster: 1, WaitMs: math.MaxUint64})
			answers <- answer{reply, err}
		}()
		p := f.member("c1").presence
		f.eventually("the poll has come", func() bool {
			return p.Recent(time.Now(), 0, "").Present("a")
		})
		f.submit(testJob(t, 1))
		if a := <-answers; a.err != nil || a.reply.Task.GetKey().GetJob() != "job" {
			t.Fatalf("%v, %v", a.reply, a.err)
		}
	})
}

// A poll's reply lists the releases that the node does not have.
func TestPollNamesTheRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		n := f.enrol("a")[0]
		f.submit(testJob(t, 1))
		for range 3 { // statistics, training, evaluation
			n.answer("c1", n.poll("c1"), 1)
		}
		f.wait("c1", "job finished",
			func(s *state.State) bool { return s.Jobs["job"].State == state.JobFinished })
		rs := n.look("c1").Releases
		if len(rs) != 1 || rs[0].Model != "toy" || rs[0].Version != 1 {
			t.Fatalf("releases %v", rs)
		}
		reply, err := n.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, Done: n.done, WaitMs: 1,
			Versions: map[string]uint64{"toy": 1}})
		if err != nil || len(reply.Releases) > 0 {
			t.Fatalf("releases %v, %v", reply.GetReleases(), err)
		}
	})
}

// A replica that was down for several rounds catches up, and can report the outcomes of updates
// from those rounds.
func TestReplicaThatWasAwayAnswersForOldRounds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		nodes := f.enrol("a", "b")
		leader := f.leader()
		away := f.other(leader)
		dead := f.kill(away)
		f.submit(testJob(t, 3))
		type sent struct {
			key     *choirv1.RoundKey
			receipt audit.Receipt
		}
		var all [][]sent
		for range 4 {
			tasks := f.tasks(nodes)
			var round []sent
			for i, n := range nodes {
				round = append(round, sent{tasks[i].Key, n.answer(leader, tasks[i], int32(i+1))})
			}
			all = append(all, round)
		}
		f.round(leader, 3, state.PhaseClosed)
		f.restart(dead)
		f.round(away, 3, state.PhaseClosed)
		for _, round := range all {
			for i, n := range nodes {
				out, err := n.at(away).GetOutcome(f.ctx(),
					&choirv1.OutcomeRequest{Key: round[i].key, Update: round[i].receipt.Update[:]})
				if err != nil {
					t.Fatal(err)
				}
				if got := n.receipt(out); got != round[i].receipt {
					t.Errorf("round %d: receipt %+v, was %+v", round[i].key.Round, got, round[i].receipt)
				}
			}
		}
	})
}

// other returns a running coordinator other than the given ones.
func (f *testFederation) other(not ...string) string {
	f.t.Helper()
	for _, v := range f.voters {
		if !slices.Contains(not, v.Name) && f.member(v.Name) != nil {
			return v.Name
		}
	}
	f.t.Fatalf("no coordinator but %v", not)
	return ""
}

// A job that is submitted to a follower just as the leader dies waits for the next leader, and is
// created exactly once.
func TestSubmitWhileTheLeaderDies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		leader := f.leader()
		follower := f.other(leader)
		operators := choirv1.NewOperatorsClient(f.connect(follower, f.operator))
		// establish the connection
		if _, err := operators.GetStatus(f.ctx(), &choirv1.StatusRequest{}); err != nil {
			t.Fatal(err)
		}
		f.kill(leader)
		if _, err := operators.SubmitJob(f.ctx(),
			&choirv1.SubmitJobRequest{Spec: testJob(t, 1)}); err != nil {
			t.Fatal(err)
		}
		if f.member(follower).replica.State().Jobs["job"] == nil {
			t.Fatal("the job is not in the state of the coordinator that took it")
		}
		_, err := operators.SubmitJob(f.ctx(), &choirv1.SubmitJobRequest{Spec: testJob(t, 1)})
		if status.Code(err) != codes.AlreadyExists {
			t.Fatalf("the job again: %v", err)
		}
	})
}

// Without a majority a command fails at the caller's deadline, and the error explains why.
func TestSubmitWithoutMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		leader := f.leader()
		follower := f.other(leader)
		operators := choirv1.NewOperatorsClient(f.connect(follower, f.operator))
		f.kill(leader)
		f.kill(f.other(leader, follower))
		ctx, cancel := context.WithTimeout(f.ctx(), time.Second)
		defer cancel()
		_, err := operators.SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: testJob(t, 1)})
		if code := status.Code(err); code != codes.DeadlineExceeded && code != codes.Unavailable {
			t.Fatal(err)
		}
		if f.member(follower).replica.State().Jobs["job"] != nil {
			t.Fatal("a minority took a job")
		}
	})
}

// deafness lets a test drop the responses on all connections that a coordinator has opened so far.
type deafness struct {
	place place
	on    atomic.Bool
	cut   chan struct{} // closed when those connections break
}

type deafConn struct {
	net.Conn
	*deafness
}

func (d *deafness) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.place.Dial(ctx, address)
	if err != nil || d.on.Load() {
		return conn, err
	}
	return &deafConn{conn, d}, nil
}

func (c *deafConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil || !c.on.Load() {
		return n, err
	}
	<-c.cut
	return 0, errors.Join(net.ErrClosed, c.Close())
}

// The leader commits a command, but its response is lost. The retry is rejected because the command
// has already been applied, and the caller treats that as success.
func TestLostAnswerOfTheLeader(t *testing.T) {
	t.Parallel()
	for _, command := range []struct {
		name string
		send func(ctx context.Context, operators choirv1.OperatorsServer) error
		done func(s *state.State) bool
	}{
		{"submit job", func(ctx context.Context, operators choirv1.OperatorsServer) error {
			_, err := operators.SubmitJob(ctx, &choirv1.SubmitJobRequest{Spec: testJob(t, 1)})
			return err
		}, func(s *state.State) bool { return s.Jobs["job"] != nil }},
		{"create token", func(ctx context.Context, operators choirv1.OperatorsServer) error {
			_, err := operators.CreateToken(ctx, &choirv1.CreateTokenRequest{LifetimeMs: 1000})
			return err
		}, func(s *state.State) bool { return len(s.Tokens) == 2 }},
	} {
		t.Run(command.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFederation(t, 3)
				leader := f.leader()
				follower := f.other(leader)
				m, d := f.kill(follower), &deafness{place: f.place, cut: make(chan struct{})}
				m.deps.Dial = d.dial
				f.restart(m)
				f.wait(follower, "back", func(s *state.State) bool { return s.Cluster != "" })
				operators := choirv1.NewOperatorsClient(f.connect(follower, f.operator))
				if _, err := operators.CreateToken(f.ctx(),
					&choirv1.CreateTokenRequest{LifetimeMs: 1000}); err != nil {
					t.Fatal(err) // the follower is now connected to the leader
				}
				person, err := seal.VerifyChain(f.operator.Chain, f.root.Certificate(), time.Now())
				if err != nil {
					t.Fatal(err)
				}
				cut := sync.OnceFunc(func() { close(d.cut) })
				defer cut() // a coordinator cannot stop while its responses are dropped
				d.on.Store(true)
				// Call the service directly. A gRPC call would first check with the leader and be
				// sent to another coordinator.
				sent, ctx, service := make(chan error, 1), cluster.WithPerson(f.ctx(), person),
					operatorsService{Coordinator: f.member(follower).Coordinator}
				go func() { sent <- command.send(ctx, service) }()
				f.wait(leader, "committed", command.done)
				cut()
				if err := <-sent; err != nil {
					t.Fatal(err)
				}
				f.wait(follower, "applied", command.done)
			})
		})
	}
}

// A node that reports itself as resting gets no task and does not count as available, until it
// polls again without that flag.
func TestRestingNodeGetsNoTask(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, nodes, tasks := trained(t, 1, Observer{}, "a", "b")
		poll := func(req *choirv1.PollRequest) *choirv1.PollReply {
			t.Helper()
			req.WaitMs = 1
			reply, err := nodes[0].at("c1").Poll(f.ctx(), req)
			if err != nil {
				t.Fatal(err)
			}
			return reply
		}
		c := f.running["c1"]
		if reply := poll(&choirv1.PollRequest{Resting: true}); reply.Task != nil ||
			c.presence.Recent(time.Now(), 0, "").Present("a") {
			t.Errorf("a node that rests is present, or gets %v", reply.Task)
		}
		if reply := poll(&choirv1.PollRequest{Finished: []*choirv1.RoundKey{{Job: "other",
			Round: 9}}}); reply.Task == nil || !c.presence.Recent(time.Now(), 0, "").Present("a") {
			t.Error("awake again it is not present, or gets no task")
		}
		if reply := poll(&choirv1.PollRequest{Finished: []*choirv1.RoundKey{tasks[0].Key,
			{Job: "other", Round: 9}}}); reply.Task != nil {
			t.Errorf("it gets the task again that it has finished with: %v", reply.Task)
		}
	})
}

// callFrom returns the context that a handler receives for a call from the given node.
func callFrom(ctx context.Context, node string) (context.Context, context.CancelFunc) {
	return context.WithCancel(context.WithValue(ctx, identityKey{},
		seal.Identity{Role: seal.RoleNode, Name: node, Certificate: &x509.Certificate{}}))
}

// Each poll has its own goroutine, so a cancelled poll can be handled after its successor.
func TestCancelledPollKeepsTheNewerStatus(t *testing.T) {
	type poll = choirv1.PollRequest
	noData := []*choirv1.Unfit{{Job: "job", Reason: "the node has no data", Preparing: true}}
	for name, c := range map[string]struct {
		answered, cancelled *poll
		left, resting       bool
	}{
		"resumed":  {answered: &poll{}, cancelled: &poll{Resting: true}},
		"got data": {answered: &poll{}, cancelled: &poll{Unfit: noData}},
		"paused":   {answered: &poll{Resting: true}, cancelled: &poll{}, left: true, resting: true},
		"stopped":  {answered: &poll{Leaving: true}, cancelled: &poll{}, left: true},

		"final poll timed out": {answered: &poll{}, cancelled: &poll{Leaving: true}, left: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := startFederation(t, 1)
				f.enrol("a")
				service := nodesService{Coordinator: f.member("c1").Coordinator}
				ctx, cancel := callFrom(f.ctx(), "a")
				c.answered.Protocol, c.cancelled.Protocol = protocol.Current, protocol.Current
				_, err := service.Poll(ctx, c.answered)
				cancel()
				if err != nil {
					t.Fatal(err)
				}
				_, _ = service.Poll(ctx, c.cancelled) // The node no longer waits for the result.
				got, seen := service.presence.Recent(time.Now(), 0, "job")["a"]
				if !seen || got.Left != c.left || got.Resting != c.resting || got.Preparing {
					t.Errorf("status = %+v, want Left %t, Resting %t and no preparation",
						got, c.left, c.resting)
				}
			})
		})
	}
}

func TestCancelledPollDoesNotMarkTheNodeBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		f.submit(testJob(t, 2))
		key := f.tasks(nodes)[0].Key
		service := nodesService{Coordinator: f.member("c1").Coordinator}
		ctx, cancel := callFrom(f.ctx(), "a")
		check := func(what string, req *choirv1.PollRequest, want string) {
			req.Protocol = protocol.Current
			if _, err := service.Poll(ctx, req); err != nil && ctx.Err() == nil {
				t.Fatal(err)
			}
			if got := service.presence.Recent(time.Now(), 0, "")["a"].Working; got != want {
				t.Errorf("after %s, the node works on %q, want %q", what, got, want)
			}
		}
		check("a poll with no wait time", &choirv1.PollRequest{}, key.Job)
		check("the task", &choirv1.PollRequest{Done: key}, "")
		cancel()
		check("a cancelled poll", &choirv1.PollRequest{}, "")
	})
}
