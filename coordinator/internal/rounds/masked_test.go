package rounds

import (
	"crypto/rand"
	"encoding/binary"
	"strings"
	"testing"
	"time"

	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/mechanism"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/internal/state"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"
)

// member holds a node's state in a masked attempt.
type member struct {
	name     string
	node     *secagg.Node
	held     *updatecodec.PendingUpdate
	prepared *secagg.Prepared
	message  []byte // message for the current step
}

// maskedRound submits a masked job, and returns its open attempt and the cohort's members.
func (l *testLeader) maskedRound(nodes string) (*state.Round, updatecodec.Round, []*member) {
	spec := l.trainingJob(1, fedavg.Settings{Privacy: fedavg.Privacy{Updates: mechanism.Masked}})
	spec.MinimumCohort = 3
	l.arrive(nodes)
	l.submit(spec)
	r := l.invited(nodes)
	p, err := l.ParsedJob(l.job())
	l.must(err)
	e := p.Round(r.Kind, r.Number, 0)
	var members []*member
	for i, name := range r.Cohort {
		m := &member{name: name}
		m.held, err = e.NewPending(l.update(r, 1, int32(1000*(i+1))), 1)
		l.must(err)
		m.node, err = secagg.NewNode(secagg.Config{Key: l.nodes[name], Weight: m.held.Weight(),
			Work: jobspec.WorkDigest(TaskOf(l.Replica.State(), l.job(), r)),
			Job:  updatecodec.Terms(p.Masks())}, rand.Reader)
		l.must(err)
		m.message = m.node.Keys()
		members = append(members, m)
	}
	return r, e, members
}

// deliver sends the members' messages for a step, as long as the round is at that step.
func (l *testLeader) deliver(r *state.Round, step choirv1.Step, members []*member) {
	l.t.Helper()
	for _, m := range members {
		var err error
		switch now := l.Latest(testJob, r); {
		case now.Over() || now.Masks.Step != step:
		case step == stepInput:
			_, err = l.upload(r, m.name, m.message)
		default:
			_, err = l.Deliver(l.t.Context(), l.Replica.State(), now, m.name,
				&choirv1.ExchangeRequest{Key: r.Key(testJob), Step: step, Message: m.message})
		}
		l.must(err)
	}
	l.pass(batchIdleDelay)
}

// reply returns the leader's reply to a member's message for a step that has finished.
func (l *testLeader) reply(r *state.Round, step choirv1.Step, m *member) *choirv1.ExchangeReply {
	l.t.Helper()
	reply, err := l.Reply(l.t.Context(), l.Replica.State(), l.Latest(testJob, r), m.name,
		&choirv1.ExchangeRequest{Key: r.Key(testJob), Step: step})
	if reply == nil {
		l.t.Fatalf("%s has no reply in the step %s: %v", m.name, stepName(step), err)
	}
	return reply
}

// prepareNext makes the members prepare their next messages from the leader's replies to a step.
func (l *testLeader) prepareNext(r *state.Round, step choirv1.Step, members []*member) {
	l.t.Helper()
	for _, m := range members {
		var err error
		switch question := l.reply(r, step, m).Question; step + 1 {
		case stepShares:
			m.message, err = m.node.Share(question)
		case stepInput:
			var sharers secagg.Set
			sharers, err = m.node.Open(question)
			l.must(err)
			m.message, err = m.held.Encode(l.header(r, m.name), m.node, sharers)
		case stepConfirm:
			m.prepared, err = m.node.Confirm(secagg.Set(binary.BigEndian.Uint64(question)))
			l.must(err)
			m.message = m.prepared.Confirmation()
		case stepUnmask:
			m.message, err = m.prepared.Unmask(question)
			l.must(err)
			m.message, err = seal.SealTo(m.message, []string{l.epochs.Newest().Recipient()})
		}
		l.must(err)
	}
}

// Each step ends with one command and runs under a new leader. One node drops out after sharing its
// secrets, so the sum contains only the other nodes' updates.
func TestMaskedRoundSurvivesLeadersAndADropout(t *testing.T) {
	withLeader(t, "a b c d e", func(t *testing.T, l *testLeader) {
		r, e, members := l.maskedRound("a b c d e")
		l.logged("OpenRound")
		dropout := members[4]
		commands := []string{stepKeys: "FixGroups", stepShares: "FixSharers",
			stepInput: "AcceptBatch CutRound", stepConfirm: "Charge", stepUnmask: "CloseRound EndJob"}
		for step := stepKeys; step <= stepUnmask; step++ {
			l.replace()
			if step == stepInput {
				l.vanish(dropout.name)
				members = members[:4]
			}
			l.deliver(r, step, members)
			l.pass(10 * time.Second)
			l.logged(commands[step])
			if step < stepUnmask {
				l.prepareNext(r, step, members)
			}
		}
		var held []*updatecodec.PendingUpdate
		for _, m := range members {
			held = append(held, m.held)
		}
		r = l.Latest(testJob, r)
		want, err := e.Unmasked(uint64(r.Masks.Unit), false, held...)
		l.must(err)
		if r.Sum != want.Digest() {
			t.Errorf("the sum of %d updates is not that of the four survivors", r.Count)
		}
		if got := l.reply(r, stepInput,
			dropout); got.Reason != "the round closed without the node's update" {
			t.Errorf("the dropout hears %v", got)
		}
	})
}

func TestMaskedRoundWithTooFewUpdatesIsNotCharged(t *testing.T) {
	withLeader(t, "a b c d e", func(t *testing.T, l *testLeader) {
		r, _, members := l.maskedRound("a b c d e")
		for step := stepKeys; step < stepInput; step++ {
			l.deliver(r, step, members)
			l.prepareNext(r, step, members)
		}
		l.deliver(r, stepInput, members[:2])
		l.pass(time.Minute)
		l.logged("OpenRound FixGroups FixSharers AcceptBatch AbandonRound")
		if why := l.Latest(testJob, r).Reason; !strings.Contains(why, "(missing: c, d, e)") {
			t.Errorf("abandoned: %s", why)
		}
	})
}
