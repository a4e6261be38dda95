package rounds

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/protocol"
)

// The overhead of a batch is about the cost of three updates, because its sum is hashed, encrypted,
// stored and later merged. Large updates therefore wait longer for a batch to fill, and are summed
// while they wait.

// presum is the running sum of the first updates of the next batch. The collector's busy semaphore
// is held while the sum exists.
type presum struct {
	sum   updatecodec.Sum
	added []*intake.Update
	stuck bool // an update could not be added; commit hits the same error and reports it
}

// presumNext adds the next pending update to h and reports whether it added one. Masked updates are
// not summed in advance, because each group has its own sum.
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
	if !k.keepEach { // the batch will not read the payload again
		next[0].DropPlaintext()
	}
	return true
}

// remaining returns the updates of a batch that have not been added to the sum yet.
func (h presum) remaining(batch []*intake.Update) []*intake.Update {
	return slices.DeleteFunc(slices.Clone(batch),
		func(u *intake.Update) bool { return slices.Contains(h.added, u) })
}

const (
	// batchDelayRate scales the extra delay with the update size: a batch waits one more second per
	// batchDelayRate bytes.
	batchDelayRate = 10 << 20
	// maxExtraDelay caps the extra delay, so that the batch is committed before a node switches to
	// another coordinator.
	maxExtraDelay = 3 * time.Second
	// commitMargin is the time before an attempt's deadline during which batches get no extra
	// delay.
	commitMargin = 5 * time.Second
)

// extraDelay returns how much longer than usual the pending updates wait for more updates. k.mu
// must be held.
func (k *Collector) extraDelay() time.Duration {
	if len(k.taken) >= k.expected {
		return 0
	}
	wait := time.Duration(k.pending[0].PayloadSize()) * time.Second / batchDelayRate
	return min(wait.Truncate(batchIdleDelay), maxExtraDelay)
}

// slack returns how much longer a batch can wait and still be committed before the attempt's
// deadline.
func (k *Collector) slack() time.Duration {
	j, ok := k.rounds.Replica.State().Jobs[k.key.Job]
	if !ok {
		return 0
	}
	left := k.rounds.RemainingMs(j.MustSpec(), k.key.Key(), protocol.Current)
	return max(time.Duration(left)*time.Millisecond-commitMargin, 0)
}

// expectedUpdates estimates how many updates this coordinator will receive in the attempt. Nodes
// tend to stay with one coordinator, so the estimate is the number received in the previous attempt
// or, if there was none, an equal share of the goal.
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
