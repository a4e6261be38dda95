package rounds

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol"
)

// A batch costs about as much as three of its updates: its sum is hashed, sealed and stored, and
// later merged. So large updates wait longer for company, and are added up while they wait.

// presum is the sum of the first updates of the next batch. Its collector is busy meanwhile.
type presum struct {
	sum   updatecodec.Sum
	added []*intake.Update
	stuck bool // an update could not be added; commit finds that again, and reports it
}

// presumNext adds one more pending update to the head start, and reports whether there was one.
// Masked updates get none, since each of their groups has a sum.
func (k *Collector) presumNext(ctx context.Context, h *presum) bool {
	k.mu.Lock()
	var next []*intake.Update
	if i := len(h.added); i < min(len(k.pending), k.rounds.Config.BatchUpdates) {
		next = append(next, k.pending[i])
	}
	k.mu.Unlock()
	if next == nil || h.stuck || !updatecodec.IsPlain(k.adder) {
		return false
	}
	if h.sum == nil {
		k.busy <- struct{}{}
		h.sum = k.rounds.PartialSums.empty(k.key, k.adder)
	}
	if h.stuck = k.sumBatch(ctx, h.sum, next) != nil; h.stuck {
		h.sum.Clear()
		h.added = nil
		return false
	}
	h.added = append(h.added, next[0])
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.keepEach { // its batch will not read it again
		next[0].DropPlaintext()
	}
	return true
}

// remaining returns the updates of a batch that are not in the sum.
func (h presum) remaining(batch []*intake.Update) []*intake.Update {
	return slices.DeleteFunc(slices.Clone(batch),
		func(u *intake.Update) bool { return slices.Contains(h.added, u) })
}

const (
	// batchDelayRate is the bytes of an update for each second that its batch waits longer.
	batchDelayRate = 10 << 20
	// maxExtraDelay leaves time for the commit before a node takes its upload elsewhere.
	maxExtraDelay = 3 * time.Second
	// commitMargin is the end of an attempt, in which no batch waits longer.
	commitMargin = 5 * time.Second
)

// extraDelay returns how much longer than usual the pending updates wait for others. k.mu must be
// held.
func (k *Collector) extraDelay() time.Duration {
	if len(k.taken) >= k.expected {
		return 0
	}
	wait := time.Duration(k.pending[0].PayloadSize()) * time.Second / batchDelayRate
	return min(wait.Truncate(batchIdleDelay), maxExtraDelay)
}

// slack returns how much longer a batch may wait, and still count before the deadline.
func (k *Collector) slack() time.Duration {
	j, ok := k.rounds.Replica.State().Jobs[k.key.Job]
	if !ok {
		return 0
	}
	left := k.rounds.RemainingMs(j.MustSpec(), k.key.Key(), protocol.Current)
	return max(time.Duration(left)*time.Millisecond-commitMargin, 0)
}

// expectedUpdates estimates how many updates this coordinator gets in the attempt: as many as in
// the attempt before, because nodes stay with a coordinator. Without one it takes an equal share.
func (k *Collector) expectedUpdates() (n int) {
	s := k.rounds.Replica.State()
	r := k.key.In(s)
	if r == nil {
		return 0
	}
	all := s.Jobs[k.key.Job].Rounds
	i := slices.Index(all, r)
	if i < 1 {
		return int(r.Goal) / max(len(s.RoundKeys(r)), 1)
	}
	for _, b := range all[i-1].Batches {
		if b.Coordinator == k.rounds.Name {
			n += len(b.Nodes)
		}
	}
	return n
}
