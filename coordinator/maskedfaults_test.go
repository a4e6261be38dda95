package coordinator

import (
	"crypto/ed25519"
	"crypto/sha256"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/coordinator/internal/cluster"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// holdAt makes a node wait before a step of a round's first attempt, until release is called.
func (n *maskedNode) holdAt(round uint64, at choirv1.Step) (release func()) {
	var released atomic.Bool
	before := n.before
	n.before = func(s *maskedSession, step choirv1.Step, msg []byte) error {
		for s.task.Key.Round == round && step == at && !released.Load() && n.fleet.end.Err() == nil {
			time.Sleep(50 * time.Millisecond)
		}
		if before == nil {
			return nil
		}
		return before(s, step, msg)
	}
	return func() { released.Store(true) }
}

// spoils corrupts a node's masked update in the given round, and also its probes.
func (n *maskedNode) spoils(round uint64) {
	n.miscomputes = true
	n.before = func(s *maskedSession, step choirv1.Step, msg []byte) error {
		if s.task.Key.Round == round && step == inputStep {
			msg[len(msg)-8] ^= 1
		}
		return nil
	}
}

// The next leader receives the probes again. Statistics cannot be summed twice, so the job fails.
func TestProbesOutliveTheirLeader(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 3, 3, func(t *testing.T, f *maskedFleet) {
		f.nodes[0].spoils(0)
		release := f.nodes[2].holdAt(0, probeStep)
		f.begin(maskedJob(t, 1, logistic))
		f.until("the failed sum", func(j *state.Job) bool {
			r := j.Active()
			return r != nil && len(r.Masks.Groups) > 0 && r.Masks.Groups[0].Failed
		})
		time.Sleep(time.Second)
		key, own := f.at(0, unmaskStep).Key("job"), f.connect(f.leader(), f.nodes[1].cred)
		for _, size := range []int{1, 96, 97} { // none of them may replace the node's probe
			_, err := choirv1.NewMaskingClient(own).Exchange(f.ctx(),
				&choirv1.ExchangeRequest{Key: key, Step: probeStep, Message: make([]byte, size)})
			if status.Code(err) != codes.InvalidArgument {
				t.Errorf("%d zero bytes as a probe: %v", size, err)
			}
		}
		f.kill(f.leader())
		release()
		j := f.until("the end", (*state.Job).Ended)
		if got := j.Current().Incidents; len(got) != 1 || got["n00"] != audit.ReasonWrongMasks {
			t.Errorf("incidents %v", got)
		}
		says(t, j.Reason, "incorrect masks from n00", "submit a new job")
	})
}

// misdeal makes member 0 deal itself a share that is not on its polynomial, and return that share
// in the unmask step.
func (s *maskedSession) misdeal(step choirv1.Step, msg []byte) error {
	const domain = "choir secagg 1 "
	share := make([]byte, 32)
	switch step {
	case sharesStep:
		c := s.f.member("c1")
		now, key := c.replica.State(), s.task.Key
		group, err := c.rounds.Reply(s.fleet.end, now, now.Jobs["job"].Active(), s.name,
			&choirv1.ExchangeRequest{Key: key, Step: keysStep})
		if err != nil {
			return err
		}
		share[0] = 1
		work, entries := jobspec.WorkDigest(s.task), msg[:len(msg)-ed25519.SignatureSize]
		setup := sha256.Sum256(slices.Concat([]byte(domain+"setup\x00"), work[:], group.Question))
		hash := sha256.Sum256(slices.Concat([]byte(domain+"share\x00"), setup[:], []byte{0, 0, 0},
			share))
		copy(entries, hash[:])
		copy(msg[len(entries):],
			ed25519.Sign(s.cred.Key, slices.Concat([]byte(domain+"shares\x00"), setup[:], entries)))
	case unmaskStep:
		copy(msg, share)
		s.spoil(msg) // this changes the share to 1
	}
	return nil
}

// A node that deals wrong shares makes its group fail for one round. It is identified and not
// invited again.
func TestWrongDealerIsNamedAndLeftOut(t *testing.T) {
	withMaskedFleet(t, 1, 4, func(t *testing.T, f *maskedFleet) {
		f.nodes[0].before = func(s *maskedSession, step choirv1.Step, msg []byte) error {
			if s.task.Key.Round == 0 {
				return nil
			}
			return s.misdeal(step, msg)
		}
		f.nodes[3].before = func(_ *maskedSession, step choirv1.Step, _ []byte) error {
			if step == unmaskStep { // the dealer's own share is among the first three
				time.Sleep(time.Second)
			}
			return nil
		}
		f.begin(maskedJob(t, 2, logistic))
		j := f.finished()
		f.sums(j, 2, f.nodes[1:])
		r := j.Find(1, 1)
		if got := r.Incidents; len(got) != 1 || got["n00"] != audit.ReasonWrongDealer || !r.Masks.Void {
			t.Errorf("incidents %v in %+v", got, r.Masks)
		}
		if left := f.jobStatus("job").LeftOut; len(left) != 1 || left[0].Node != "n00" {
			t.Errorf("left out: %v", left)
		}
	})
}

// An officer can halt a round that is waiting for a missing node. The node's late response then
// unmasks nothing.
func TestHaltEndsAWaitingRound(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		officer := f.certify(seal.RoleOfficer, "olga")
		release := f.nodes[2].holdAt(0, unmaskStep)
		f.begin(maskedJob(t, 1, logistic))
		f.at(0, unmaskStep)
		time.Sleep(2 * time.Minute)
		d := &audit.Decision{Cluster: "test", Number: f.member("c1").replica.State().NextDecision(),
			Action: audit.DecideHalt, Job: "job", Reason: "no consent", Officer: "olga",
			TimeMS: time.Now().UnixMilli()}
		d.Sign(officer.Key)
		if _, err := choirv1.NewOfficersClient(f.connect("c1", officer)).Decide(f.ctx(),
			&choirv1.DecideRequest{Record: audit.Encode(d)}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		release()
		time.Sleep(time.Minute)
		j := f.member("c1").replica.State().Jobs["job"]
		if j.State != state.JobStopped || j.Closed(0) != nil || !j.Statistics.IsZero() {
			t.Fatalf("the job is %s: %s", j.State, j.Reason)
		}
		says(t, f.jobStatus("job").Reason, "halted by officer olga: no consent", "submit a new job")
		for _, n := range f.nodes {
			says(t, f.reason(n, 0), "abandoned")
		}
		if f.control("job", state.ActionContinue, 0) == nil {
			t.Error("the job is continued, and would repeat its sum")
		}
	})
}

// expect gives the nodes the address of a future coordinator, and must be called before they start.
// The returned function makes that coordinator join.
func (f *maskedFleet) expect(name string) (join func()) {
	cfg, deps := f.configure(name)
	f.voters = append(f.voters, cluster.Voter{Name: name, Address: cfg.Address})
	return func() {
		token, joined := f.joinToken(), make(chan error, 1)
		go func() { joined <- f.apply(f.t.Context(), cfg, deps, token) }()
		f.approve(name)
		if err := <-joined; err != nil {
			f.t.Fatal(err)
		}
		deps.Listener = f.open(cfg.Address)
		f.run(&testMember{cfg: cfg, deps: deps})
		f.voting(name)
	}
}

// retire removes a coordinator, and then switches it off.
func (f *maskedFleet) retire(name string) {
	f.t.Helper()
	if err := f.remove(name); err != nil {
		f.t.Fatal(err)
	}
	time.Sleep(2 * time.Second)
	<-f.kill(name).done
}

// The leader is replaced while it waits for one more response. The new coordinator cannot decrypt
// what nodes seal in that round, so an attempt may be lost, but never after the budget has been
// charged.
func TestLeaderReplacedInEachStep(t *testing.T) {
	tier.Long.Require(t)
	for step := keysStep; step <= unmaskStep; step++ {
		t.Run(step.String(), func(t *testing.T) {
			withMaskedFleet(t, 2, 3, func(t *testing.T, f *maskedFleet) {
				join, release := f.expect("c3"), f.nodes[2].holdAt(1, step)
				f.begin(maskedJob(t, 2, logistic))
				f.at(1, step)
				join()
				f.retire(f.leader())
				release()
				j := f.finished()
				if r := j.Closed(1); r == nil || r.Count != 3 || r.Attempt > 2 {
					t.Fatalf("round 1: %v", f.jobStatus("job"))
				}
				f.sums(j, 2, f.nodes)
				if step == unmaskStep {
					f.sums(j, 1, f.nodes)
				}
			})
		})
	}
}

// Shares are sealed to the coordinators that existed when the round started. Without any of them
// the round would wait forever, so the last one cannot be removed until the round is over.
func TestLastOpenerOfARoundStays(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		join, release := f.expect("c2"), f.nodes[2].holdAt(0, unmaskStep)
		f.begin(maskedJob(t, 1, logistic))
		f.at(0, unmaskStep)
		join()
		err := f.remove("c1")
		// as if the removal had been checked before the charge
		raced := f.member("c1").proposer.Commit(f.ctx(), &choirv1.Command{
			Body: &choirv1.Command_RemoveCoordinator{
				RemoveCoordinator: &choirv1.RemoveCoordinator{Name: "c1"}}}, nil)
		release()
		if status.Code(err) != codes.FailedPrecondition || !cluster.IsRefusal(raced) {
			t.Fatalf("removal: %v; in the log: %v", err, raced)
		}
		says(t, err.Error(), "round 0 of job job", "choir job stop job")
		f.sums(f.finished(), 0, f.nodes)
		f.retire("c1")
	})
}
