package rounds

import (
	"context"
	"slices"
	"time"

	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
)

// Each batch has a fixed cost, because its sum must be hashed, encrypted, stored and later merged.
// This is about as much work as processing three updates. If updates are large, the collector
// therefore waits longer so that it can commit fewer, fuller batches. It sums the updates while it
// waits.

// presum is a running sum of the updates that have arrived for the next batch. The collector holds
// its semaphore (Collector.busy) for as long as this sum exists.
type presum struct {
	sum   updatecodec.Sum
	added []*intake.Update
	// `stuck` is true if an update could not be added to the sum. The collector then stops summing
	// updates as they arrive. Collector.commit later tries to add the same update, and reports the
	// error.
	stuck bool
}

// presumNext adds the next pending update to the running sum h, and reports whether it added one.
// Masked updates are not summed in advance, because each masking group needs its own sum.
func (k *Collector) presumNext(ctx context.Context, h *presum) bool {
	k.mu.Lock()
	var next []*intake.Update
	if i := len(h.added); i < min(len(k.pending), k.rounds.Config.BatchUpdates) {
		next = append(next, k.pending[i])
	}
	k.mu.Unlock()
	if next == nil || h.stuck || !updatecodec.IsPlain(k.adder) || defersSum(next[0].Node) {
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
	// Only the sum of the updates is needed, so free this update's decrypted payload now.
	if !k.keepEach {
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
	// batchDelayRate converts the size of an update to the extra time that the collector waits for
	// a batch to fill. It is in bytes per second.
	batchDelayRate = 10 << 20
	// maxExtraDelay limits the extra time that the collector waits for a batch of large updates to
	// fill. The batch must be committed before its nodes give up and switch to another coordinator.
	maxExtraDelay = 3 * time.Second
	// commitMargin is the time before an attempt's deadline that is reserved for committing a
	// batch. Within this margin, the collector no longer waits extra time for a batch to fill.
	commitMargin = 5 * time.Second
)

// extraDelay returns how much longer than usual the collector waits for a batch to fill, based on
// the size of the updates and the number of coordinators. It returns 0 if no more updates are
// expected. k.mu must be held.
func (k *Collector) extraDelay(coordinators int) time.Duration {
	if len(k.taken) >= k.expected {
		return 0
	}
	size := k.pending[0].PayloadSize()
	// Compression does not make a batch's sum cheaper, so count the update's size as float32. With
	// several coordinators, the expected updates may go to another one, so count only the payload.
	if coordinators == 1 && updatecodec.IsPlain(k.adder) && !defersSum(k.pending[0].Node) {
		size = max(size, int64(k.adder.SumBytes()/2))
	}
	wait := time.Duration(size) * time.Second / batchDelayRate
	return min(wait.Truncate(batchIdleDelay), maxExtraDelay)
}

// slack returns how much longer a batch can wait and still be committed before the attempt's
// deadline.
func (k *Collector) slack() time.Duration {
	j, ok := k.rounds.Replica.State().Jobs[k.key.Job]
	if !ok {
		return 0
	}
	left := k.rounds.RemainingMs(j.MustSpec(), k.key.Key())
	return max(time.Duration(left)*time.Millisecond-commitMargin, 0)
}

// expectedUpdates estimates how many updates this coordinator will receive in the attempt. Nodes
// tend to stay with one coordinator, so the estimate is the number that it received in the previous
// attempt. In a job's first attempt, the estimate is the round's goal divided by the number of
// coordinators.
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
