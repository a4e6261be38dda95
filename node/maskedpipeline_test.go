package node

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/secagg"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// aheadOf returns the key under which the puppet stores the messages that nodes send in advance
// during an attempt.
func aheadOf(k *choirv1.RoundKey) *choirv1.RoundKey {
	return &choirv1.RoundKey{Job: k.Job + " ahead", Round: k.Round, Attempt: k.Attempt}
}

// preparing returns a task that asks nodes to prepare the next round.
func (c *puppet) preparing(round uint64) *choirv1.Task {
	t := c.task(round, 1, round)
	t.Next = &choirv1.RoundKey{Job: t.Key.Job, Round: round + 1, Attempt: 1}
	return t
}

// prepare sends the members their group and encrypted shares for the next round, whose task is t.
// The caller must still offer the returned attempt.
func (a *attempt) prepare(t *choirv1.Task) *attempt {
	a.t.Helper()
	early := &attempt{puppet: a.puppet, Task: &choirv1.Task{Key: aheadOf(a.Key)}, in: a.in}
	work := jobspec.PreparedKeysDigest(a.Task, a.Next)
	var announced []*secagg.Announcement
	for _, m := range a.in {
		announced = append(announced,
			fedtest.Must(secagg.ReadKeys(work, m.name, m.key, a.message(m, early.Task, stepKeys))))
	}
	early.roster, _ = secagg.Arrange(a.Key.Job, work, updatecodec.Terms(jobspec.Declare(a.Job).Masks),
		announced, nil)
	for _, m := range a.in {
		a.ask(m, early.Task, stepShares, early.roster.Groups[0].Message())
	}
	a.settle()
	early.step(stepInput)
	t.Grouped = true
	for i, shares := range early.all(stepShares) {
		a.change(func() { a.messages[slotOf(a.in[i].name, t.Key, stepShares)] = shares })
	}
	return &attempt{puppet: a.puppet, Task: t, in: a.in, survivors: a.survivors,
		roster: early.roster.Adopt(jobspec.WorkDigest(t))}
}

// A prepared setup masks only one input, for its own attempt. The next round uses fresh keys again.
func TestGuardPreparedSetupServesOnce(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		first := c.open(c.preparing(1), stepUnmask, all...)
		second := first.prepare(c.preparing(2))
		c.offer(second.Task, all...)
		second.step(stepConfirm)
		second.step(stepUnmask)
		if sum := second.unmask(); sum.Weight != 3*16 || second.all(stepKeys).Senders() != 0 {
			t.Errorf("weight %d, keys of %b", sum.Weight, second.all(stepKeys).Senders())
		}
		seen := map[string]bool{}
		for _, key := range []*choirv1.RoundKey{first.Key, aheadOf(first.Key), aheadOf(second.Key)} {
			keys := c.message(all[0], &choirv1.Task{Key: key}, stepKeys)
			for _, at := range []int{32, 64, 96} { // channel key, mask key, hash of the seed
				seen[string(keys[at:at+32])] = true
			}
		}
		if len(seen) != 9 {
			t.Errorf("%d different secrets in three rounds, want 9", len(seen))
		}

		// Replay the old group for round 3: in advance to one node, and to another node after it
		// has sent fresh keys.
		old, third := second.roster.Groups[0].Message(), c.task(3, 1, 3)
		early := &choirv1.Task{Key: aheadOf(second.Key)}
		c.ask(all[0], early, stepShares, old)
		c.offer(third, all[1])
		c.ask(all[1], third, stepShares, old)
		grouped := proto.CloneOf(third)
		grouped.Grouped = true
		c.offer(grouped, all[0])
		c.wantDecline(all[1], third, stepShares, "the node rejects its group")
		c.wantDecline(all[0], third, stepInput, "no longer has its secrets")
		if c.message(all[0],
			early, stepShares) != nil {
			t.Error("it dealt shares to a replayed group")
		}
	})
}

// If any other task comes first, the node erases the prepared setup of round 2, and reports this
// without training.
func TestGuardPreparedSetupIsErased(t *testing.T) {
	t.Parallel()
	withPuppet(t, 6, func(t *testing.T, c *puppet, all []*member) {
		second := c.open(c.preparing(1), stepUnmask, all...).prepare(c.task(2, 1, 2))
		changed := func(change func(*choirv1.Task)) *choirv1.Task {
			other := proto.CloneOf(second.Task)
			change(other)
			return other
		}
		c.offer(changed(func(t *choirv1.Task) { t.Key.Attempt = 2 }), all[0])
		c.offer(changed(func(t *choirv1.Task) { t.Job.Rounds++ }), all[1])
		c.offer(changed(func(t *choirv1.Task) { t.Grouped, t.Model = false, t.Model[1:] }), all[2])
		c.offer(changed(func(t *choirv1.Task) { t.Model = t.Model[1:] }), all[3]) // the task fails
		c.restart(all[4])
		c.offer(second.Task, all[:5]...)
		time.Sleep(11 * time.Minute)
		c.offer(second.Task, all[5])
		for _, m := range all {
			c.wantDecline(m, second.Task, stepInput, "no longer has its secrets")
		}
	})
}

// In a round that uses a prepared setup, one node gets a different model, and another has new rows.
func TestGuardAdoptedRoundBindsModelAndWeight(t *testing.T) {
	t.Parallel()
	withPuppet(t, 6, func(t *testing.T, c *puppet, all []*member) {
		a := c.open(c.preparing(1), stepUnmask, all...).prepare(c.task(2, 1, 2))
		victim, grown, other := all[4], all[5], c.task(2, 1, 7)
		other.Grouped = true
		storetest.Import(t, grown.Store(), store.Train, nodetest.CSV(30))
		c.offer(other, victim)
		c.offer(a.Task, append(all[:4:4], grown)...)
		c.wantDecline(grown, a.Task, stepInput, "changed after it announced them")

		round := fedtest.Must(jobspec.Parse(a.Job, nil)).Round(a.Kind, 2, 0)
		masked := fedtest.Must(round.Masked(a.roster, []secagg.Set{a.survivors}))
		for _, m := range all[3:5] {
			input := c.message(m, a.Task, stepInput)
			_, err := masked.Scan(bytes.NewReader(input), int64(len(input)))
			if input == nil || (err != nil) != (m == victim) {
				t.Errorf("the input of %s: %v", m.name, err)
			}
		}
		survivors := binary.BigEndian.AppendUint64(nil, 0b011111)
		for _, m := range all[:5] {
			c.ask(m, a.Task, stepConfirm, survivors)
		}
		c.settle()
		c.ask(victim, a.Task, stepUnmask,
			fedtest.Must(a.roster.Groups[0].Certificate(a.all(stepConfirm))))
		c.settle()
		c.wantDecline(victim, a.Task, stepUnmask, "the node refuses to unmask")
	})
}

// If shares that were sent in advance cannot be decrypted, the node reports their sender before the
// task arrives.
func TestMaskedBadBoxAheadIsNamed(t *testing.T) {
	t.Parallel()
	withPuppet(t, 3, func(t *testing.T, c *puppet, all []*member) {
		first := c.open(c.preparing(1), stepUnmask, all...)
		at := slotOf(all[0].name, aheadOf(first.Key), stepShares)
		c.spoil = func(s slot, question []byte) []byte {
			if s == at {
				question = bytes.Clone(question)
				question[len(question)-1] ^= 1
			}
			return question
		}
		second := first.prepare(c.task(2, 1, 2))
		if d := c.declined(all[0], second.Task); d.GetBadBox() != 3 {
			t.Errorf("it declined with %v", d)
		}
	})
}
