package coordinator

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/protocol"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/internal/testutil/slowline"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var errBroken = errors.New("it is broken")

// at waits until the job's open round has the given number and is at the given step.
func (f *maskedFleet) at(number uint64, step choirv1.Step) *state.Round {
	f.t.Helper()
	return f.until(step.String(), func(j *state.Job) bool {
		r := j.Active()
		return r != nil && r.Number == number && r.Masks.Step == step
	}).Active()
}

// says fails the test unless text contains all the given words.
func says(t *testing.T, text string, words ...string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(text, w) {
			t.Errorf("%q does not say %q", text, w)
		}
	}
}

func (f *maskedFleet) counts(line string) {
	f.t.Helper()
	w := httptest.NewRecorder()
	promhttp.HandlerFor(f.member(f.leader()).metrics.registry, promhttp.HandlerOpts{}).ServeHTTP(w,
		httptest.NewRequest("GET", "/metrics", nil))
	if !strings.Contains(w.Body.String(), "\n"+line+"\n") {
		f.t.Errorf("no metric %q", line)
	}
}

// When a node drops out, the others reveal its mask key. If its update were counted as well, they
// would also reveal its self mask, and the update could be read.
func TestGuardInputAfterTheCut(t *testing.T) {
	withMaskedFleet(t, 1, 5, func(t *testing.T, f *maskedFleet) {
		late := f.nodes[4]
		var session *maskedSession
		late.before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if s.task.Key.Round == 2 && step == inputStep {
				session = s
				reply, err := s.testNode.at("c1").Poll(f.ctx(), // as after a restart
					&choirv1.PollRequest{Roster: 1, Protocol: s.speaks})
				if !reply.GetTask().GetGrouped() {
					t.Errorf("a member without its session is offered %v, %v", reply.GetTask(), err)
				}
				f.at(2, confirmStep)
			}
			return nil
		}
		var told secagg.Set
		f.nodes[0].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if s.task.Key.Round == 2 && step == confirmStep {
				told = s.prepared.Set()
				time.Sleep(time.Second) // the late update arrives during this time
			}
			return nil
		}
		f.begin(maskedJob(t, 2, logistic))
		j := f.finished()
		f.sums(j, 1, f.nodes)
		f.sums(j, 2, f.nodes[:4])
		if told != 0b01111 || session.outcome.GetRefusal() == nil || session.prepared != nil {
			t.Errorf("survivors %05b; the late node got %v", told, session.outcome)
		}
		says(t, f.reason(late, 2), "without the node's update")
	})
}

// A receipt does not guarantee that an update was counted. Nodes in an excluded group must discard
// the state that they keep for the next round; otherwise SCAFFOLD's control variates would drift.
func TestGuardRoundEndIsPerNode(t *testing.T) {
	withMaskedFleet(t, 1, 6, func(t *testing.T, f *maskedFleet) {
		pin(f.nodes[:3]...)
		pin(f.nodes[3:]...)
		fails(1, unmaskStep, errBroken, f.nodes[5])
		f.begin(maskedJob(t, 1, logistic))
		j := f.finished()
		f.sums(j, 0, f.nodes[:3], f.nodes[3:])
		f.sums(j, 1, f.nodes[:3])
		for i, n := range f.nodes {
			reply, err := n.testNode.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1,
				Uncertain: []*choirv1.RoundKey{j.Closed(1).Key("job")}})
			if err != nil || len(reply.Ended) != 1 || reply.Ended[0].Closed != (i < 3) {
				t.Errorf("%s is told %v, %v", n.name, reply.GetEnded(), err)
			}
		}
		says(t, f.reason(f.nodes[3], 1), "not unmasked")
		groups := f.jobStatus("job").Rounds[1].Masking.Groups
		if len(groups) != 2 || groups[0].Counted == groups[1].Counted || groups[0].Survivors != 3 {
			t.Errorf("status has the groups %v", groups)
		}
		f.counts("choir_coordinator_groups_left_out_total 1")
	})
}

// spoil corrupts a share in a response and signs the result as the node would.
func (s *maskedSession) spoil(answer []byte) {
	const domain = "choir secagg 1 "
	view, shares := s.prepared.Encode()[1:33], answer[:len(answer)-ed25519.SignatureSize]
	shares[0] ^= 1
	outcome := sha256.Sum256(binary.LittleEndian.AppendUint64(
		slices.Concat([]byte(domain+"survivors\x00"), view), uint64(s.prepared.Set())))
	copy(answer[len(shares):],
		ed25519.Sign(s.cred.Key, slices.Concat([]byte(domain+"answer\x00"), outcome[:], shares)))
}

// A wrong share is attributed to its sender and replaced by a share that arrives later. A wrong
// mask makes only its own group fail.
func TestGuardBrokenNodes(t *testing.T) {
	withMaskedFleet(t, 1, 7, func(t *testing.T, f *maskedFleet) {
		pin(f.nodes[:4]...)
		pin(f.nodes[4:]...)
		f.nodes[0].before = func(s *maskedSession, step choirv1.Step, msg []byte) error {
			switch round := s.task.Key.Round; {
			case round == 1 && step == unmaskStep:
				s.spoil(msg)
			case round == 2 && step == inputStep:
				msg[len(msg)-8] ^= 1
			case round == 3 && step == inputStep:
				return &secagg.Fault{Kind: secagg.BadBox, Member: 2}
			}
			return nil
		}
		f.nodes[3].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if step == unmaskStep && s.task.Key.Round == 1 {
				time.Sleep(3 * time.Second)
			}
			return nil
		}
		f.begin(maskedJob(t, 3, logistic))
		j := f.finished()
		f.sums(j, 1, f.nodes[:4], f.nodes[4:])
		f.sums(j, 2, f.nodes[4:])
		f.sums(j, 3, f.nodes[1:4], f.nodes[4:])
		if got := j.Closed(1).Incidents; len(got) != 1 || got["n00"] != audit.ReasonWrongShare {
			t.Errorf("incidents after a wrong share: %v", got)
		}
		if m := j.Closed(2).Masks; !slices.ContainsFunc(m.Groups,
			func(g state.Group) bool { return g.Failed && g.Members[0] == "n00" }) {
			t.Errorf("groups after a wrong mask: %+v", m.Groups)
		}
		if got := j.Closed(3).Incidents; got["n00"] != audit.ReasonBoxRecipient ||
			got["n02"] != audit.ReasonBoxSender {
			t.Errorf("incidents after a box that does not open: %v", got)
		}
	})
}

// Three nodes that pin each other would all decline a group that includes an unpinned node if it
// used the job's threshold, so the group gets a higher one. The status names a node whose
// requirements are too strict and a node that is too old. It also explains why the only node with
// validation rows reports no metrics.
func TestGuardPinsSurviveANewcomer(t *testing.T) {
	withMaskedFleet(t, 1, 6, func(t *testing.T, f *maskedFleet) {
		pin(f.nodes[:3]...)
		f.nodes[4].demand.HideAmong, f.nodes[5].speaks = 9, protocol.Floor
		f.nodes[0].validates = true
		spec := maskedJob(t, 1, logistic)
		spec.Protocol = protocol.Current
		f.begin(spec)
		f.sums(f.finished(), 1, f.nodes[:4])
		job := f.jobStatus("job")
		if g := job.Rounds[1].Masking.Groups[0]; g.Threshold != 4 || g.Colluders != 2 {
			t.Errorf("the group is %v", g)
		}
		says(t, strings.Join(job.Notes, " "),
			"but n01, n02, n03 sent no evaluation; import validation rows")
		left := job.LeftOut
		if len(left) != 2 || left[0].Node != "n05" || left[1].Node != "n04" {
			t.Fatalf("left out: %v", left)
		}
		says(t, left[0].Reason, "upgrade")
		says(t, f.reason(f.nodes[4], 1), left[1].Reason)
	})
}

// After a restore, the other nodes could repeat a round without a node that has already unmasked
// it. The difference of the two sums would reveal that node's update.
func TestGuardRestoreSkipsUsedRounds(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 4, func(t *testing.T, f *maskedFleet) {
		var file []byte
		f.nodes[0].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			switch key := s.task.Key; {
			case key.Round == 1 && key.Attempt > 1:
				return errUsed
			case key.Round == 1 && step == inputStep:
				file = f.backup()
			}
			return nil
		}
		f.begin(maskedJob(t, 2, logistic))
		f.finished()
		old := f.kill("c1")
		<-old.done
		cfg, deps := f.configure("new")
		cfg.Address = old.cfg.Address
		if _, err := Restore(cfg, deps, f.root, bytes.NewReader(file), 0); err != nil {
			t.Fatal(err)
		}
		deps.Listener = f.open(cfg.Address)
		f.voters[0].Name = "new"
		f.run(&testMember{cfg: cfg, deps: deps})
		time.Sleep(time.Second)
		if j := f.finished(); j.Closed(1) != nil || j.Closed(2) == nil || j.Closed(2).Count != 4 {
			t.Errorf("after the restore: %v", f.jobStatus("job"))
		}
	})
}

// If a share is missing, a statistics round waits for it, because a retry would sum the same values
// again. A training round becomes void instead. While a round is open, its blobs are live and
// hidden from nodes; afterwards they are deleted.
func TestMaskedRoundWaitsOrIsVoid(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		f.nodes[2].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if step == unmaskStep && s.task.Key.Round == 0 {
				time.Sleep(2 * time.Minute)
			}
			if step == unmaskStep && s.task.Key.Round == 1 {
				return errBroken
			}
			return nil
		}
		spec := maskedJob(t, 2, logistic)
		spec.KeepModels = 2
		f.begin(spec)
		m, c := f.at(0, unmaskStep).Masks, f.member("c1")
		time.Sleep(90 * time.Second)
		says(t, f.jobStatus("job").Reason, "unmask", "n02", "choir job stop job")
		ids := []state.Digest{m.Keys, m.Shares, m.Confirmations}
		for _, id := range ids {
			s := c.replica.State()
			if !slices.Contains(liveBlobs(s), id) || slices.Contains(backupBlobs(s), id) ||
				isPublicBlob(s, id) || !c.blobs.Has(id) {
				t.Errorf("blob %v is not kept, or not only by coordinators", id)
			}
		}
		j := f.finished()
		f.sums(j, 0, f.nodes)
		f.sums(j, 2, f.nodes)
		if void := f.jobStatus("job").Rounds[1]; !void.Masking.Void || void.Masking.Wrapped ||
			j.Closed(1) != nil {
			t.Errorf("round 1: %v", void)
		} else {
			says(t, void.Reason, "missing: n02", "it is broken")
		}
		f.counts("choir_coordinator_void_rounds_total 1")
		time.Sleep(obsoleteBlobGrace + 2*sweepInterval)
		if slices.ContainsFunc(ids, func(id state.Digest) bool { return c.blobs.Has(id) }) {
			t.Error("a blob of a past round is still there")
		}
	})
}

func TestStopEndsAWaitingRound(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		fails(0, unmaskStep, errVanish, f.nodes[2])
		f.begin(maskedJob(t, 1, logistic))
		f.at(0, unmaskStep)
		time.Sleep(time.Minute) // the node may still come back during this time
		if err := f.control("job", state.ActionStop, 0); err != nil {
			t.Fatal(err)
		}
		asked := time.Now()
		j := f.until("the end", (*state.Job).Ended)
		if j.State != state.JobStopped || j.Final == "" || time.Since(asked) > time.Second {
			t.Errorf("after %v the job is %s: %s", time.Since(asked), j.State, j.Reason)
		}
	})
}

// The failure of a fixed group's member does not use up the job's attempts, and no attempt starts
// while the member is absent.
func TestFixedGroupIsAwaited(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 5, func(t *testing.T, f *maskedFleet) {
		f.nodes[4].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			switch key := s.task.Key; {
			case key.Round == 1 && key.Attempt < 5 && step == choirv1.Step(min(key.Attempt, 3)):
				return errBroken
			case key.Round == 1 && key.Attempt == 5:
				s.hangUp()
				time.Sleep(time.Minute)
				return errSilent
			}
			return nil
		}
		f.begin(maskedJob(t, 2, model.Architecture{Name: "trees", Depth: 1}))
		f.until("five attempts",
			func(j *state.Job) bool { return len(j.Rounds) == 6 && j.Active() == nil })
		time.Sleep(30 * time.Second)
		says(t, f.jobStatus("job").Reason, "waits for nodes: n04;")
		j := f.until("a sixth attempt", func(j *state.Job) bool {
			return j.Ended() || j.Current().Attempt == 6 && j.Current().Phase != state.PhaseOpen ||
				j.Current().Number > 1
		})
		if r := j.Find(1, 6); r == nil || r.Count != 5 {
			t.Errorf("%v", f.jobStatus("job"))
		}
	})
}

// A member that never confirms does not use up attempts either, so only the backoff between
// attempts limits the growth of the log.
func TestAttemptsOfAFixedGroupSlowDown(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		fails(1, confirmStep, errBroken, f.nodes[2])
		f.begin(maskedJob(t, 1, model.Architecture{Name: "trees", Depth: 1}))
		began := time.Now()
		f.until("six attempts", func(j *state.Job) bool { return j.Find(1, 6) != nil })
		if took := time.Since(began); took < 22*time.Second {
			t.Errorf("six attempts began within %v", took)
		}
	})
}

// Once all survivors have responded, there is no spare share to replace a wrong one.
func TestWrongShareWithoutASpareEndsTheWait(t *testing.T) {
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		f.nodes[0].before = func(s *maskedSession, step choirv1.Step, msg []byte) error {
			if step == unmaskStep {
				s.spoil(msg)
			}
			return nil
		}
		f.begin(maskedJob(t, 1, logistic))
		j := f.until("the end", (*state.Job).Ended)
		if j.Final == "" || j.Current().Incidents["n00"] != audit.ReasonWrongShare {
			t.Errorf("the job is %s: %s; incidents %v", j.State, j.Reason, j.Current().Incidents)
		}
	})
}

// In each round the leader is killed during a different step, while it waits for one more response.
func TestMaskedRoundsOutliveTheirLeaders(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 3, 3, func(t *testing.T, f *maskedFleet) {
		var killed atomic.Uint64
		f.nodes[2].before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			for round := s.task.Key.Round; uint64(step) == round && killed.Load() < round; {
				time.Sleep(10 * time.Millisecond)
			}
			return nil
		}
		f.begin(maskedJob(t, 5, logistic))
		for step := keysStep; step <= unmaskStep; step++ {
			round := uint64(step)
			f.at(round, step)
			time.Sleep(20 * time.Second) // let the last killed coordinator come back
			old, began := f.kill(f.leader()), time.Now()
			killed.Store(round)
			f.until("the close", func(j *state.Job) bool { return j.Closed(round) != nil })
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("a leader lost in %v costs %v", step, took)
			}
			f.restart(old)
			time.Sleep(time.Second)
		}
		j := f.finished()
		for round := range uint64(6) {
			f.sums(j, round, f.nodes)
		}
	})
}

// On fast connections no step waits for a timeout. A node whose connection becomes slow still
// participates in all rounds.
func TestMaskedRoundsFollowTheLines(t *testing.T) {
	tier.Long.Require(t)
	withMaskedFleet(t, 3, tier.Size(10), func(t *testing.T, f *maskedFleet) {
		var began [6]time.Time
		far := f.nodes[5]
		far.before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
			if step == keysStep {
				round := s.task.Key.Round
				began[round] = time.Now()
				if round == 3 {
					far.line.Set(slowline.Shape{Up: 64, Down: 64, RoundTrip: 600 * time.Millisecond})
				}
			}
			return nil
		}
		f.begin(maskedJob(t, 5, logistic))
		j := f.finished()
		for round := range uint64(6) {
			f.sums(j, round, f.nodes)
		}
		if took := began[3].Sub(began[1]) / 2; took > 50*time.Millisecond {
			t.Errorf("a round on fast lines takes %v", took)
		}
	})
}

// In each round a tenth of the nodes are switched off, each before a different step.
func TestMaskedFleetVanishes(t *testing.T) {
	tier.Long.Require(t)
	const rounds = 4
	withMaskedFleet(t, 1, tier.Size(10), func(t *testing.T, f *maskedFleet) {
		for i, n := range f.nodes {
			n.before = func(s *maskedSession, step choirv1.Step, _ []byte) error {
				round := s.task.Key.Round
				if round > 0 && uint64(i)%10 == round%10 &&
					step == keysStep+choirv1.Step(rand.New(rand.NewPCG(round, uint64(i))).IntN(5)) {
					return errVanish
				}
				return nil
			}
		}
		f.begin(maskedJob(t, rounds, logistic))
		began := time.Now()
		j := f.finished()
		for _, r := range j.Rounds {
			if got := r.Masks.Totals(); r.Phase != state.PhaseClosed || got.GroupsCounted != got.Groups {
				t.Errorf("round %d is %s with %+v: %s", r.Number, r.Phase, got, r.Reason)
			}
		}
		each := time.Since(began) / time.Duration(rounds)
		t.Logf("a round takes %v", each)
		if each > 15*time.Second {
			t.Error("want at most 15 s")
		}
	})
}

// A round accepts only a member's own signed messages, whether a node or a coordinator delivers
// them. A node that restarts before the groups are fixed participates with its new keys.
func TestExchangeRefusesGarbage(t *testing.T) {
	withMaskedFleet(t, 1, 3, func(t *testing.T, f *maskedFleet) {
		c, sender := f.member("c1").Coordinator, f.nodes[0]
		other := choirv1.NewMaskingClient(f.connect("c1", f.nodes[1].cred))
		own := choirv1.NewMaskingClient(f.connect("c1", sender.cred))
		refuse := func(client choirv1.MaskingClient, node string, req *choirv1.ExchangeRequest) {
			_, err := client.Exchange(f.ctx(), req)
			_, relayed := relaysService{Coordinator: c}.Relay(f.ctx(),
				&choirv1.RelayRequest{Node: node, Request: req})
			if status.Code(err) != codes.InvalidArgument ||
				status.Code(relayed) != codes.InvalidArgument {
				t.Errorf("%v with %d bytes: %v; relayed: %v", req.Step, len(req.Message), err, relayed)
			}
		}
		sender.before = func(s *maskedSession, step choirv1.Step, msg []byte) error {
			key, flipped := s.task.Key, bytes.Clone(msg)
			flipped[len(msg)-1] ^= 1
			if key.Round == 0 {
				return nil
			}
			for _, bad := range [][]byte{flipped, msg[:len(msg)-1], {0}, make([]byte, 1<<16)} {
				refuse(own, "n00", &choirv1.ExchangeRequest{Key: key, Step: step, Message: bad})
			}
			refuse(other, "n01", &choirv1.ExchangeRequest{Key: key, Step: step, Message: msg})
			if step == unmaskStep {
				f.wantSentElsewhere(own, key)
			}
			if step != keysStep {
				return nil
			}
			for _, req := range []*choirv1.ExchangeRequest{{}, {Step: step, Message: msg}, {Key: key},
				{Key: key, Step: step}, {Key: key, Step: 7, Message: msg}, {Key: key, Step: -1}} {
				refuse(own, "n00", req)
			}
			for _, req := range []*choirv1.RelayRequest{{},
				{Node: "nobody", Request: &choirv1.ExchangeRequest{Key: key, Step: step, Message: msg}},
				{Node: "n00", Request: &choirv1.ExchangeRequest{Key: key, Step: unmaskStep, Message: msg}},
				{Request: &choirv1.ExchangeRequest{Key: &choirv1.RoundKey{}, Step: step, Message: msg}},
			} {
				// the final sum shows that none of these was counted
				_, _ = relaysService{Coordinator: c}.Relay(f.ctx(), req)
			}
			_, err := own.Exchange(f.ctx(), &choirv1.ExchangeRequest{Key: key, Step: step,
				Message: s.otherKeys(t, 2)})
			refuse(own, "n00", &choirv1.ExchangeRequest{Key: key, Step: step,
				Message: s.otherKeys(t, 1001)})
			return err
		}
		f.nodes[2].before = func(*maskedSession, choirv1.Step, []byte) error {
			time.Sleep(time.Second)
			return nil
		}
		f.begin(maskedJob(t, 1, logistic))
		j := f.finished()
		f.sums(j, 1, f.nodes)
		if got := j.Closed(1).Incidents["n00"]; got != audit.ReasonSignature {
			t.Errorf("the incident is %q", got)
		}
	})
}

// wantSentElsewhere sends shares that are sealed only to another coordinator. It checks that they
// are redirected rather than treated as misbehaviour.
func (f *maskedFleet) wantSentElsewhere(client choirv1.MaskingClient, key *choirv1.RoundKey) {
	other, err := seal.NewEpochKey(1)
	var sealed []byte
	if err == nil {
		sealed, err = seal.SealTo([]byte("shares"), []string{other.Recipient()})
	}
	if err == nil {
		_, err = client.Exchange(f.ctx(),
			&choirv1.ExchangeRequest{Key: key, Step: unmaskStep, Message: sealed})
	}
	if status.Code(err) != codes.Unavailable {
		f.t.Errorf("shares for another coordinator: %v", err)
	}
}

// otherKeys returns a different, valid keys message for the node's attempt, which announces the
// given weight.
func (s *maskedSession) otherKeys(t *testing.T, weight uint64) []byte {
	node, err := secagg.NewNode(secagg.Config{Key: s.cred.Key, Work: jobspec.WorkDigest(s.task),
		Weight: weight, Job: secagg.Terms{HideAmong: 2, Colluders: 1}}, s.f.member("c1").deps.Rand)
	if err != nil {
		t.Error(err)
		return nil
	}
	return node.Keys()
}
