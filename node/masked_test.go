package node

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/protect"
	"choir.example/internal/secagg"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/masking"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// withPuppet runs a test in virtual time with a puppet coordinator and the given number of nodes.
func withPuppet(t *testing.T, nodes int, test func(t *testing.T, c *puppet, all []*member)) {
	synctest.Test(t, func(t *testing.T) {
		c := newPuppet(t, nodes, nil)
		test(t, c, c.members)
	})
}

// wantDecline checks that a node declined an attempt with the given text, and sent nothing in the
// step silent.
func (c *puppet) wantDecline(m *member, t *choirv1.Task, silent choirv1.Step, text string) {
	c.t.Helper()
	if d := c.declined(m, t); d == nil || !strings.Contains(d.Reason, text) {
		c.t.Errorf("%s declined with %q, want %q", m.name, d.GetReason(), text)
	}
	if c.message(m, t, silent) != nil {
		c.t.Errorf("%s answered in %v", m.name, silent)
	}
}

func (m *member) files(pattern string) []string {
	return fedtest.Must(filepath.Glob(filepath.Join(m.dir, pattern)))
}

func TestMaskedUpdateOfADroppedRoundHasAnUnknownOutcome(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		a := c.open(c.task(1, 1, 1), stepUnmask, all...)
		end := &choirv1.RoundEnd{Key: a.Key, Closed: true, Unknown: true}
		all[0].handlePollReply(t.Context(), &choirv1.PollRequest{},
			&choirv1.PollReply{Ended: []*choirv1.RoundEnd{end}})
		if s := fedtest.Must(all[0].Status()); s.Sent[0].Outcome != OutcomeUnknown {
			t.Errorf("%+v", s.Sent[0])
		}
	})
}

// Three nodes send masked updates, and the sum is exact. Each node owner can see the group's
// members and whether the update was counted.
func TestMaskedRound(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		a := c.open(c.task(1, 1, 1), stepUnmask, all...)
		if sum := a.unmask(); sum.Weight != 3*16 || sum.Evaluations[0].Examples != 12 {
			t.Errorf("weight %d, evaluations %v", sum.Weight, sum.Evaluations)
		}
		s := fedtest.Must(all[0].Status())
		want := MaskedRound{Job: "job", Round: 1, Attempt: 1, Step: "unmask", Among: 3, Threshold: 3, Share: .5}
		if x := s.Sent[0]; x.Policy != "masked" || x.Among != 3 || x.Threshold != 3 ||
			x.Outcome != OutcomeReceived || s.Jobs[0].Counted != 0 ||
			!slices.Equal(s.Masking, []MaskedRound{want}) {
			t.Errorf("%+v", s)
		}
		a.end(all[0])
		for i, outcome := range []string{OutcomeCounted, OutcomeUncounted} {
			m := all[i]
			s, page := fedtest.Must(m.Status()), fedtest.MetricsPage(m.metrics.registry)
			if s.Sent[0].Outcome != outcome || (s.Sent[0].Reason != "") != (i == 1) || s.Waiting != 0 ||
				len(s.Masking)+len(s.Declined)+len(m.declines)+len(m.files("masks/*.answer")) > 0 {
				t.Errorf("%+v, with %v", s, m.files("masks/*"))
			}
			for _, line := range []string{`updates_total{outcome="` + outcome + `"} 1`,
				"masked_updates_total 1", "masked_among_nodes 3", "masked_threshold_nodes 3",
				`tasks_total{kind="train",result="done"} 1`} {
				if !strings.Contains(page, "\nchoir_node_"+line+"\n") {
					t.Errorf("%s has no line %q", m.name, line)
				}
			}
		}
	})
}

// A node that is asked again, after a restart or by a new leader, only repeats its first response.
// Once it has uploaded in a later attempt, it no longer responds.
func TestGuardOneAnswerOverRestarts(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
		victim := all[0]
		first := c.open(c.task(1, 1, 1), stepConfirm, all...)
		confirmation := c.message(victim, first.Task, stepConfirm)
		c.forget(stepConfirm)
		c.ask(victim, first.Task, stepConfirm, binary.BigEndian.AppendUint64(nil, 0b0111))
		c.restart(victim)
		if again := c.message(victim, first.Task, stepConfirm); !bytes.Equal(again, confirmation) {
			t.Errorf("after a restart it confirms %x, before %x", again, confirmation)
		}
		time.Sleep(victim.cfg.Poll) // the other nodes resend their confirmations
		certificate := fedtest.Must(first.roster.Groups[0].Certificate(first.all(stepConfirm)))

		second := c.open(c.task(1, 2, 1), stepInput, all[:3]...)
		c.ask(victim, first.Task, stepUnmask, certificate)
		c.restart(victim)
		if first.shares(victim) != nil || second.all(stepInput).Senders() != 0b111 {
			t.Error("it unmasks an attempt after it has uploaded in the next")
		}

		third := c.open(c.task(1, 3, 1), stepUnmask, all...)
		shares := third.shares(victim)
		c.forget(stepUnmask)
		c.restart(victim)
		if shares == nil || !bytes.Equal(third.shares(victim), shares) {
			t.Error("after a restart it returns other shares")
		}
	})
}

func TestGuardOtherModelUnderTheSamePlan(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		task, other := c.task(1, 1, 1), c.task(1, 1, 2)
		c.offer(other, all[0])
		c.offer(task, all[1:]...)
		g := &secagg.Group{Terms: secagg.Terms{HideAmong: 2, Colluders: 1}, Unit: 16,
			Members: []secagg.Member{c.announcement(all[0], other).Member,
				c.announcement(all[1], task).Member, c.announcement(all[2], task).Member}}
		c.ask(all[0], other, stepShares, g.Message())
		c.settle()
		c.wantDecline(all[0], other, stepShares, "the node rejects its group")
	})
}

// pin restarts a node with a file of pinned peers, and returns the file's path.
func (c *puppet) pin(m *member, peers ...*member) string {
	path, text := filepath.Join(c.t.TempDir(), "peers"), ""
	for _, p := range peers {
		text += fmt.Sprintln(masking.Fingerprint(p.key), p.name)
	}
	nodetest.WriteFile(c.t, path, []byte(text))
	m.tune = func(cfg *Config, _ *Deps) { cfg.Policy.Peers = path }
	c.restart(m)
	return path
}

func TestGuardPinnedNodeAmongStrangers(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		victim, task := all[0], c.task(1, 1, 1)
		path := c.pin(victim, all...)
		c.offer(task, victim)
		terms, work := secagg.Terms{HideAmong: 2, Colluders: 1}, jobspec.WorkDigest(task)
		g := &secagg.Group{Terms: terms, Unit: 16,
			Members: []secagg.Member{c.announcement(victim, task).Member}}
		for range 5 {
			key := c.p.Key()
			made := fedtest.Must(secagg.NewNode(secagg.Config{Key: key, Work: work, Weight: 1, Job: terms},
				rand.Reader))
			g.Members = append(g.Members,
				fedtest.Must(secagg.ReadKeys(work, "made", fedtest.Public(key), made.Keys())).Member)
		}
		c.ask(victim, task, stepShares, g.Message())
		c.settle()
		c.wantDecline(victim, task, stepShares, "the node rejects its group")

		// the node participates in a group of its pinned peers
		c.open(c.task(1, 2, 1), stepUnmask, all...).unmask()

		for peers, text := range []string{"peers file cannot be used", "pins too few peers"} {
			nodetest.WriteFile(t, path, []byte(strings.Repeat(masking.Fingerprint(all[1].key), peers)))
			task := c.task(uint64(2+peers), 1, 2)
			c.offer(task, victim)
			c.wantDecline(victim, task, stepKeys, text)
		}
		if m := fedtest.Must(victim.Status()).Masks; m.Peers != 1 ||
			!strings.Contains(m.Trouble, "must list at least 2") {
			t.Errorf("%+v", m)
		}
	})
}

// A node's weight is the number of its rows that fit the job's schema, and it is sent before the
// node learns its group.
func TestGuardPinnedNodeAnswersNoCountingQuery(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		victim, open := all[0], all[1]
		c.pin(victim, all...)
		asking := func(round uint64, mostIncome float64) *choirv1.Task {
			task, schema := c.task(round, 1, 1), nodetest.Schema(t)
			schema.Columns[1].Max = mostIncome
			task.Kind, task.Model = choirv1.RoundKind_ROUND_KIND_STATISTICS, nil
			task.Job.Schema = schema.Encode()
			c.offer(task, victim, open)
			return task
		}
		storetest.Import(t, open.Store(), store.Train, nodetest.CSV(100))
		few := asking(1, 20)
		if w := c.announcement(open, few).Weight; w != 16 {
			t.Errorf("a node without pins announces %d, want the weight of its few incomes below 20", w)
		}
		c.wantDecline(victim, few, stepKeys, "that is narrower than the table's")
		// the same response as when no row matches
		c.wantDecline(victim, asking(2, .25), stepKeys, "that is narrower than the table's")

		grown := nodetest.Schema(t)
		grown.Columns[1].Max *= 2
		c.ok(victim.Store().SetSchema(grown))
		if w := c.announcement(victim, asking(3, 1e6)).Weight; w != 16 {
			t.Errorf("in the schema of its import it announces %d, want 16", w)
		}
	})
}

func TestGuardPolicyDeclinesWeakerJobs(t *testing.T) {
	t.Parallel()
	withPuppet(t, 1, func(t *testing.T, c *puppet, all []*member) {
		m := all[0]
		for i, x := range []struct {
			policy Policy
			job    fedavg.Privacy
			want   string
		}{
			{Policy{Updates: "masked"}, fedavg.Privacy{}, "requires updates: masked"},
			{Policy{HideAmong: 2}, fedavg.Privacy{Updates: "masked", Colluders: mechanism.NoColluders},
				"requires colluders: 1, but the job has 0"},
			{Policy{HideAmong: 3}, fedavg.Privacy{Updates: "masked"},
				"requires hide_among: 3, but the job has 2"},
		} {
			m.tune = func(cfg *Config, _ *Deps) { cfg.Policy = x.policy }
			c.restart(m)
			task := c.task(uint64(i+1), 1, 1)
			fedtest.WithSettings(func(s *fedavg.Settings) { s.Privacy = x.job })(task)
			c.offer(task, m)
			c.wantDecline(m, task, stepKeys, x.want)
			if c.message(m, task, stepInput) != nil || m.held != nil || len(m.unfit) != 1 ||
				!strings.Contains(m.unfit[0].Reason, x.want) {
				t.Errorf("%s: it worked, or lists %v", x.want, m.unfit)
			}
		}
	})
}

// An unmasked payload that was spooled before the policy took effect is never sent, whatever the
// task claims.
func TestPolicyHoldsBackAPlainSpool(t *testing.T) {
	t.Parallel()
	withPuppet(t, 1, func(t *testing.T, c *puppet, all []*member) {
		m, masked := all[0], c.task(1, 1, 1)
		plain, h := proto.CloneOf(masked), m.header(masked)
		fedtest.WithSettings(func(s *fedavg.Settings) { s.Privacy.Updates = "" })(plain)
		c.ok(m.outbox.Spool.Put(h, (&fedavg.Payload{Header: h,
			Update: fedavg.Update{Weight: 1}}).Encode()))
		m.tune = func(cfg *Config, _ *Deps) { cfg.Policy.Updates = "masked" }
		c.restart(m)
		c.offer(plain, m)
		c.wantDecline(m, plain, stepInput, "requires updates: masked")
		c.offer(masked, m)
		c.wantDecline(m, masked, stepInput, "no longer has its secrets")
	})
}

func TestGuardUsedRoundAfterARestore(t *testing.T) {
	t.Parallel()
	withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
		m := all[0]
		c.open(c.task(5, 1, 1), stepUnmask, all...).end()
		c.restart(m)
		for _, round := range []uint64{5, 4} {
			again := c.task(round, 1001, 1)
			c.offer(again, all[:3]...)
			c.wantDecline(m, again, stepKeys, "helped to unmask round 5")
			if !c.declined(m, again).GetUsed() {
				t.Errorf("round %d is not declined as used", round)
			}
		}
		// The next round may train the same model, but must not sum its evaluations again.
		next := c.open(c.task(6, 1, 1), stepUnmask, all[:3]...)
		if e := next.unmask().Evaluations[0]; e.Examples != 0 {
			t.Errorf("the model was evaluated again: %+v", e)
		}
		next.end()

		record := m.files("masks/*.used")[0]
		fedtest.Corrupt(t, m.cfg.Dir, filepath.Join("masks", filepath.Base(record)))
		c.restart(m)
		task := c.task(6, 2, 1)
		c.offer(task, m)
		c.wantDecline(m, task, stepKeys, "unmasked rounds is damaged")
		if why := fedtest.Must(m.Status()).Declined[0].Reason; !strings.Contains(why,
			record+" is damaged") {
			t.Error(why)
		}
	})
}

// A sum that would repeat is unmasked for only one set of nodes, whatever its round number.
func TestGuardRepeatingSumsKeepTheirNodes(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for name, change := range map[string]func(*puppet, *choirv1.Task){
		"evaluation": func(_ *puppet, t *choirv1.Task) {
			t.Kind, t.Candidates, t.Model = choirv1.RoundKind_ROUND_KIND_EVALUATE, [][]byte{t.Model}, nil
		},
		"fixed groups": func(c *puppet, t *choirv1.Task) {
			fedtest.WithSettings(func(s *fedavg.Settings) {
				*s = fedavg.Settings{Architecture: model.Architecture{Name: "trees", Trees: 4, Depth: 2},
					Privacy: fedavg.Privacy{Updates: mechanism.Masked}}
			})(t)
			t.Kind, t.Model = choirv1.RoundKind_ROUND_KIND_STATISTICS, nil
			t.Statistics = []byte{byte(t.Key.Round)} // so that only the fixed group links the rounds
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
				task := func(round uint64) *choirv1.Task {
					t := c.task(round, 1, 1)
					change(c, t)
					return t
				}
				c.open(task(1), stepUnmask, all...).end(all...)
				c.restart(all[0])
				fewer := c.open(task(2), stepInput, all...)
				fewer.survivors = 0b0111
				fewer.step(stepConfirm)
				for _, m := range all[:3] {
					c.wantDecline(m, fewer.Task, stepConfirm, "for another set of nodes")
				}
				fewer.end()
				c.open(task(3), stepUnmask, all...).unmask()
			})
		})
	}
}

// A recurring job may return to the same model. It continues even if a node is absent at that
// point.
func TestRecurringSumsMayLoseANode(t *testing.T) {
	t.Parallel()
	withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
		for round, in := range [][]*member{all, all[:3]} {
			task := c.task(uint64(round+1), 1, 1)
			task.Kind, task.Candidates = choirv1.RoundKind_ROUND_KIND_EVALUATE, [][]byte{task.Model}
			task.Model, task.Job.EveryMs, task.Job.EveryRounds = nil, 60_000, 1
			a := c.open(task, stepUnmask, in...)
			if sum := a.unmask(); sum.Count != int64(len(in)) {
				t.Errorf("run %d counts %d nodes", round+1, sum.Count)
			}
			a.end(in...)
		}
	})
}

// The round after a void round has the same model. Nodes that helped to unmask the void round do
// not evaluate that model again.
func TestNoSecondEvaluationAfterAVoidRound(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		for _, m := range all {
			storetest.Import(t, m.Store(), store.Validation, nodetest.CSV(17))
		}
		for round, model := range []uint64{1, 1, 2} {
			a := c.open(c.task(uint64(round+1), 1, model), stepUnmask, all...)
			if measured := a.unmask().Evaluations[0].Examples > 0; measured != (round != 1) {
				t.Errorf("round %d has an evaluation: %v", round+1, measured)
			}
			a.end()
		}
	})
}

func TestGuardLostPayloadIsADropOut(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		c.service.OnUpload = func(choirv1.Nodes_UploadServer) error {
			return status.Error(codes.Unavailable, "")
		}
		a := c.open(c.task(1, 1, 1), stepInput, all...)
		damaged, intact := all[0], all[1]
		spooled := fedtest.Must(intact.outbox.Spool.Get(intact.header(a.Task)))
		for _, m := range all {
			m.stop()
		}
		c.service.OnUpload = c.upload
		fedtest.FlipBit(t, damaged.files("spool/*")[0])
		c.forget(stepKeys)
		grouped := proto.CloneOf(a.Task)
		grouped.Grouped = true
		for _, task := range []*choirv1.Task{grouped, a.Task} {
			c.restart(damaged)
			storetest.Import(t, damaged.Store(), store.Train, nodetest.CSV(30+len(damaged.declines)))
			c.change(func() { damaged.declines = nil })
			c.offer(task, damaged)
			c.wantDecline(damaged, task, stepKeys, "no longer has its secrets")
		}
		// A payload that survived the restart still counts, and the round need not wait for that
		// node's responses.
		c.restart(intact)
		c.offer(grouped, intact)
		c.wantDecline(intact, grouped, stepConfirm, "no longer has its secrets")
		if sent := a.all(stepInput); sent.Senders() != 0b010 || !bytes.Equal(sent[1], spooled) {
			t.Errorf("uploads of %b", sent.Senders())
		}
	})
}

// A node stops before it gets its receipt. It must decline after the restart: if its update was
// accepted, it gets no further task, and the round would keep waiting for its shares.
func TestRestartWithoutAReceiptDeclines(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		c.service.OnUpload = func(choirv1.Nodes_UploadServer) error {
			return status.Error(codes.Unavailable, "")
		}
		a, m := c.open(c.task(1, 1, 1), stepInput, all...), all[0]
		m.stop()
		fedtest.FlipBit(t, m.files("spool/*")[0])
		c.change(func() { m.declines = nil })
		c.restart(m)
		time.Sleep(time.Second)
		c.wantDecline(m, a.Task, stepConfirm, "no longer has its secrets")
	})
}

// One node is stuck in a task of another job, and the training hours of all three end.
func TestGuardAnswersDuringAnotherJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		now := time.Now().Local()
		time.Sleep(time.Duration(60-now.Minute())*time.Minute - 5*time.Second)
		c := newPuppet(t, 3, func(cfg *Config, _ *Deps) {
			cfg.Hours = fmt.Sprintf("%d-%d", now.Hour(), now.Hour()+1)
		})
		all := c.members
		a := c.open(c.task(1, 1, 1), stepKeys, all...)
		other := c.task(1, 1, 2)
		other.Key.Job, other.Job.Name = "other", "other"
		c.change(func() { delete(c.models, string(other.Model)) })
		c.offer(other, all[0])
		time.Sleep(5 * time.Second)
		for step := stepShares; step <= stepUnmask; step++ {
			a.step(step)
			if a.all(step).Senders() != 0b111 {
				t.Fatalf("%v: answers of %03b", step, a.all(step).Senders())
			}
		}
		if s := fedtest.Must(all[0].Status()); !strings.Contains(s.Doing, "job other") ||
			s.Resting == "" {
			t.Errorf("it does %q, and rests: %q", s.Doing, s.Resting)
		}
		a.unmask()
		a.end(all...)
		c.task(1, 1, 2) // the model arrives
		time.Sleep(5 * time.Second)
		if s := fedtest.Must(all[0].Status()); s.Sent[0].Outcome != OutcomeCounted || s.Waiting != 0 ||
			c.declined(all[0], a.Task) != nil {
			t.Errorf("%+v", s)
		}
	})
}

func TestTwoMaskedJobsInAnyOrder(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		one, two := c.task(1, 1, 1), c.task(1, 1, 1)
		two.Key.Job, two.Job.Name = "other", "other"
		c.offer(one, all[0])
		c.offer(two, all...)
		c.offer(one, all[1:]...)
		both := []*attempt{{puppet: c, Task: one, in: all, survivors: 7},
			{puppet: c, Task: two, in: all, survivors: 7}}
		for step := stepShares; step <= stepUnmask; step++ {
			both[0].step(step)
			both[1].step(step)
		}
		both[0].unmask()
		both[1].unmask()
	})
}

// A node drops out of a round when its rows are deleted, and when it has nothing to contribute.
func TestGuardErasedRowsDropTheUpdate(t *testing.T) {
	t.Parallel()
	withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
		m := all[0]
		a := c.open(c.task(1, 1, 1), stepShares, all...)
		for _, imported := range m.Store().List() {
			fedtest.Must(m.Store().Delete(imported.ID))
		}
		c.settle()
		if d := c.declined(m, a.Task); d.GetReason() != defaultReason || m.sessions.HeldBytes("") != 0 {
			t.Errorf("declined %v, holds %d bytes", d, m.sessions.HeldBytes(""))
		}
		a.step(stepInput)
		if a.survivors = a.all(stepInput).Senders(); a.survivors != 0b1110 {
			t.Fatalf("uploads of %04b", a.survivors)
		}
		a.step(stepConfirm)
		a.step(stepUnmask)
		a.unmask()
		next := c.task(2, 1, 2)
		c.offer(next, m)
		c.wantDecline(m, next, stepKeys, "no training examples")
	})
}

// A private job must not reveal whether an erased customer had rows, so the node keeps its update.
func TestNoisedUpdateOutlivesItsRows(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		task := c.task(1, 1, 1)
		fedtest.WithSettings(func(s *fedavg.Settings) {
			s.Local, s.Compression = fedavg.LocalSettings{LearningRate: 1}, fedavg.Compression{}
			s.Privacy = fedtest.Must(protect.Plan(fedavg.Privacy{Protect: "example", Epsilon: 8, Clip: .1,
				SampleRate: .5, Steps: 1, Updates: mechanism.Masked}, 1))
		})(task)
		for _, m := range all {
			storetest.Import(t, m.Store(), store.Train, nodetest.CSV(400))
		}
		a := c.open(task, stepShares, all...)
		fedtest.Must(all[0].Store().Delete(all[0].Store().List()[0].ID))
		for step := stepInput; step <= stepUnmask; step++ {
			a.step(step)
		}
		a.unmask()
	})
}

// A node sends no shares until it has recorded the round as used on disk, and waits until that
// write succeeds.
func TestSharesWaitForTheDisk(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		a, dir := c.open(c.task(1, 1, 1), stepConfirm, all...), filepath.Join(all[0].dir, masking.Dir)
		c.ok(os.Rename(dir, dir+".away"))
		a.step(stepUnmask)
		if a.shares(all[0]) != nil {
			t.Error("shares left without a record")
		}
		c.ok(os.Rename(dir+".away", dir))
		time.Sleep(5 * time.Second)
		a.unmask()
	})
}

// A node commits its SCAFFOLD state only if its own update was counted.
func TestMaskedStrategyStateFollowsTheNode(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	withPuppet(t, 4, func(t *testing.T, c *puppet, all []*member) {
		task := c.task(1, 1, 1)
		fedtest.WithSettings(func(s *fedavg.Settings) {
			s.Strategy.Name, s.Privacy.Clip = "scaffold",
				0
		})(task)
		c.offer(task, all[3]) // this node is in no group
		a := c.open(task, stepUnmask, all[:3]...)
		a.unmask()
		a.in = all
		a.end(all[0])
		for i, m := range all {
			if files := m.files("carry/*"); len(files) != max(1-i, 0) ||
				i == 0 && filepath.Base(files[0]) != "6a6f62" {
				t.Errorf("%s keeps %v", m.name, files)
			}
		}
		if d := fedtest.Must(all[3].Status()).Declined; len(d) != 1 ||
			!strings.Contains(d[0].Reason, "excluded the node's update") {
			t.Errorf("%v", d)
		}
	})
}

// A node that stops reports that the update it was holding is lost. It does not perform the step
// during which it stops.
func TestStopAtAStep(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		m := all[0]
		var steps []string
		m.tune = func(_ *Config, d *Deps) {
			d.Observe.Step = func(_ string, _ uint64, _ uint32, step string) {
				steps = append(steps, step)
				if step == "input" {
					go m.stop()
					time.Sleep(time.Millisecond)
				}
			}
		}
		c.restart(m)
		a := c.open(c.task(1, 1, 1), stepInput, all...)
		c.wantDecline(m, a.Task, stepInput, stoppedReason)
		if fmt.Sprint(steps) != "[keys shares input]" ||
			len(m.files("masks/*.answer"))+len(m.files("spool/*")) > 0 {
			t.Errorf("steps %v, files %v", steps, m.files("*/*"))
		}
	})
}

func TestSessionsAreBounded(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	withPuppet(t, 1, func(t *testing.T, c *puppet, all []*member) {
		m, task := all[0], c.task(1, 1, 1)
		for i := range 33 {
			task.Key.Job, task.Job.Name = fmt.Sprint("job", i), fmt.Sprint("job", i)
			c.offer(task, m)
		}
		c.wantDecline(m, task, stepKeys, "32 masked rounds")
	})
}

// Updates that are waiting to be masked reduce the memory available for the next job.
func TestHeldUpdatesCountAgainstMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newPuppet(t, 1, func(cfg *Config, _ *Deps) { cfg.Memory = "48MiB" })
		m, task := c.members[0], c.task(1, 1, 1)
		held := c.task(1, 1, 1)
		held.Key.Job = "large"
		c.settle()
		m.sessions.Begin(masking.Work{Task: held, Declared: jobspec.Declare(held.Job),
			Weight: 1, Bytes: 11 << 20})
		c.offer(task, m)
		c.wantDecline(m, task, stepKeys, "does not fit in the node's memory")
		(&attempt{puppet: c, Task: held, in: c.members}).end()
		task.Key.Attempt++
		c.offer(task, m)
		c.announcement(m, task)
	})
}

func TestStartChecksPeers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, path := newTestFederation(t, "test"), filepath.Join(t.TempDir(), "peers")
		n := p.node(t.TempDir(), func(c *Config, _ *Deps) { c.Policy.Peers = path }, "c1")
		nodetest.WantError(t, n.Run(t.Context()), path, "choir node fingerprint")
		if err := os.WriteFile(path, []byte(masking.Fingerprint(fedtest.Public(p.Key()))),
			0o600); err != nil {
			t.Fatal(err)
		}
		started(t, n)()
		if p.Log.Count("cannot participate in any job", "lists 1, but must list at least 2") != 1 {
			t.Error(p.Log)
		}
	})
}

// Under a policy that requires secure aggregation, and after a masked job, nodes with different
// rows send identical polls.
func TestPollHidesRowsOfMaskedNodes(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	for name, mask := range map[string]func(*Node){
		"policy": func(n *Node) { n.trainer.Policy.Updates = "masked" },
		"job":    func(n *Node) { _ = n.trainer.Silence.Begin(n.trainer.RowsOf(good.Schema, "")) },
	} {
		var polls []*choirv1.PollRequest
		for _, rows := range []int{0, 200} {
			synctest.Test(t, func(t *testing.T) {
				s := newShop(t, rows, good)
				s.Add(t, bad, 2)
				n := s.start()
				defer n.Close()
				mask(n)
				s.canaries = []*choirv1.ReleaseRef{{Model: "toy", Version: 2}}
				s.offer(t, n, 2)
				task := &choirv1.Task{Job: fedtest.ToyJob(t)}
				fedtest.WithSettings(func(s *fedavg.Settings) { s.Privacy.Updates = mechanism.Masked })(task)
				n.worker.Decline(t.Context(), training.NewTask(task),
					fmt.Errorf("%w", map[int]error{0: os.ErrInvalid, 200: model.ErrDiverged}[rows]))
				polls = append(polls, n.pollRequest(nil))
			})
		}
		if !proto.Equal(polls[0], polls[1]) {
			t.Errorf("%s: %v\n%v", name, polls[0], polls[1])
		}
	}
}
