package rounds

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/coordinator/internal/intake"
	"choir.example/internal/job/updatecodec"
	"choir.example/internal/state"
	"choir.example/privacy/audit"

	"golang.org/x/sync/errgroup"
)

// Collector collects the verified updates that this coordinator receives for one attempt, and
// commits them in batches. Each coordinator has its own Collector, and all of them commit their
// batches to the same Raft log.
type Collector struct {
	rounds *Rounds
	key    attempt.ID
	adder  updatecodec.Adder
	// keepEach is true if the algorithm needs each individual update. A batch then cannot be stored
	// as just the sum of its updates.
	keepEach bool
	// `queue` limits how many verified updates the collector keeps at once. Further uploads wait in
	// temporary storage.
	queue intake.Slots
	// busy is a semaphore that the collector holds while it has a sum of updates in memory.
	busy chan struct{}
	// expected is an estimate of how many updates this coordinator will receive in the attempt.
	expected int

	mu        sync.Mutex // guards the fields below
	receiving int        // number of uploads that have not been verified yet
	pending   []*intake.Update
	// `taken` maps node names to the updates that this collector has committed or is about to
	// commit.
	taken map[string]*intake.Update
	ended bool // whether the collector has stopped committing batches
	// The `wake` channel notifies the collector's goroutine of a new update or a finished upload.
	// Its capacity is 1.
	wake chan struct{}
}

// Collector returns this coordinator's collector for an attempt. It starts one if there is none.
func (rs *Rounds) Collector(key attempt.ID, adder updatecodec.Adder, each bool) *Collector {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if k, ok := rs.collectors[key]; ok {
		return k
	}
	k := &Collector{rounds: rs, key: key, adder: adder, keepEach: each,
		queue: make(intake.Slots, 2*rs.Config.BatchUpdates),
		busy:  make(chan struct{}, 1),
		taken: map[string]*intake.Update{},
		wake:  make(chan struct{}, 1)}
	k.expected = k.expectedUpdates()
	rs.collectors[key] = k
	rs.tasks.Spawn(func(ctx context.Context) {
		k.run(ctx)
		k.end()
		rs.intake.DropAttempt(key)
		rs.mu.Lock()
		delete(rs.collectors, key)
		rs.mu.Unlock()
	})
	return k
}

func (k *Collector) signal() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// BeginUpload records that a node has started to upload an update. While uploads are in progress,
// the collector delays its next batch for a limited time, so that the batch can include them.
func (k *Collector) BeginUpload() {
	k.mu.Lock()
	k.receiving++
	k.mu.Unlock()
}

// EndUpload records the end of an upload.
func (k *Collector) EndUpload() {
	k.mu.Lock()
	k.receiving--
	k.mu.Unlock()
	k.signal()
}

// Add queues a verified update for the next batch. If the collector already has the same update,
// Add returns the existing one. If it has a different update from the same node, Add returns an
// *intake.RefusedError, which the caller records as an incident.
func (k *Collector) Add(u *intake.Update) (*intake.Update, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ended {
		u.Release()
		close(u.Dropped)
		return u, nil
	}
	if old, ok := k.taken[u.Node]; ok {
		if old.Digest == u.Digest {
			return old, nil
		}
		return nil, &intake.RefusedError{
			Reason: audit.ReasonEquivocation, First: old.Digest[:], Second: u.Digest[:],
			Err: fmt.Errorf("node %s signed two different updates for one attempt", u.Node),
		}
	}
	k.taken[u.Node] = u
	k.pending = append(k.pending, u)
	k.signal()
	return u, nil
}

// Pending returns the number of updates that are waiting for the next batch.
func (k *Collector) Pending() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.pending)
}

// InMemory returns the number of updates whose content the collector still keeps. Once an update is
// committed, the collector keeps only its digest.
func (k *Collector) InMemory() (n int) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, u := range k.taken {
		if u.HasContent() {
			n++
		}
	}
	return n
}

// run commits batches until the attempt is over.
func (k *Collector) run(ctx context.Context) {
	for {
		var ahead presum
		batch, ok := k.nextBatch(ctx, &ahead)
		if ahead.sum == nil {
			k.busy <- struct{}{}
		}
		if !ok {
			<-k.busy
			return
		}
		groups := map[int][]*intake.Update{}
		for _, u := range batch {
			group := k.adder.Group(u.Node)
			groups[group] = append(groups[group], u)
		}
		var g errgroup.Group
		g.SetLimit(k.rounds.PartialSums.capacity(k.adder))
		// Commit a separate batch for each masking group, because masks cancel out only in the sum
		// of one group. An unmasked round has a single group.
		for _, batch := range groups {
			g.Go(func() error {
				k.settle(ctx, batch, k.commit(ctx, batch, ahead))
				return nil
			})
		}
		_ = g.Wait()
		<-k.busy
	}
}

// end discards the updates that arrived too late for a batch.
func (k *Collector) end() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.ended = true
	for _, u := range k.take(len(k.pending)) {
		u.Release()
		close(u.Dropped)
	}
}

// settle frees the updates of a batch after the collector has tried to commit it. If the batch was
// committed (err is nil), only the digest of each update is kept. Otherwise the nodes are asked to
// send their updates again.
func (k *Collector) settle(ctx context.Context, batch []*intake.Update, err error) {
	if err != nil && ctx.Err() == nil {
		k.rounds.Config.Log.Warn("cannot commit a batch of updates",
			"job", k.key.Job, "round", k.key.Round,
			"attempt", k.key.Number, "updates", len(batch), "error", err)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	outcome := "committed"
	if err != nil {
		outcome = "given_up"
	}
	k.rounds.Config.CountUpdates(outcome, len(batch))
	for _, u := range batch {
		u.Release()
		if err != nil {
			delete(k.taken, u.Node)
			close(u.Dropped)
			continue
		}
		k.rounds.intake.Drop(k.key, u.Node)
		k.taken[u.Node] = &intake.Update{Digest: u.Digest, Dropped: u.Dropped}
	}
}

// batchIdleDelay is how long the collector waits for another upload to start when none is in
// progress. After that, it commits the updates that it has as a batch.
const batchIdleDelay = 20 * time.Millisecond

// nextBatch waits for the next batch of updates. As updates arrive, it adds them to the running sum
// `ahead`. A batch is ready when any of the following is true:
//
//   - The batch has BatchUpdates updates.
//   - The batch would bring the round to its goal.
//   - This coordinator has received as many updates as it expects.
//   - The batch's first update has waited for BatchDelay.
//   - This coordinator has had no upload in progress for batchIdleDelay.
//
// Both delays are longer for large updates. nextBatch returns false once the attempt no longer
// accepts updates.
func (k *Collector) nextBatch(
	ctx context.Context, ahead *presum,
) (batch []*intake.Update, ok bool) {
	var late <-chan time.Time
	for {
		changed := k.rounds.Replica.Changed()
		open := k.isOpen()
		k.mu.Lock()
		n, busy, longer := len(k.pending), k.receiving > 0, time.Duration(0)
		if n > 0 {
			longer = k.extraDelay(len(k.rounds.Replica.State().Coordinators))
		}
		complete := n > 0 && (!open || !busy && (k.reachesGoal(n) || len(k.taken) == k.expected))
		k.mu.Unlock()
		if complete || n >= k.rounds.Config.BatchUpdates {
			return k.cutBatch(), true
		}
		if !open && !busy {
			return nil, false
		}
		if longer > 0 {
			longer = min(longer, k.slack())
		}
		if n > 0 && late == nil {
			timer := time.NewTimer(k.rounds.Config.BatchDelay + longer)
			defer timer.Stop()
			late = timer.C
		}
		if open && k.presumNext(ctx, ahead) {
			continue
		}
		var quiet <-chan time.Time
		if n > 0 && !busy {
			quiet = time.After(batchIdleDelay + longer)
		}
		select {
		case <-ctx.Done():
			return nil, false
		case <-k.wake:
		case <-changed:
		case <-quiet:
			return k.cutBatch(), true
		case <-late:
			return k.cutBatch(), true
		}
	}
}

// cutBatch removes the next batch from the pending updates and returns it. A batch has at most
// Config.BatchUpdates updates.
func (k *Collector) cutBatch() []*intake.Update {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.take(k.rounds.Config.BatchUpdates)
}

// reachesGoal reports whether the round would reach its goal with n more updates, according to this
// coordinator's copy of the replicated state.
func (k *Collector) reachesGoal(n int) bool {
	j, ok := k.rounds.Replica.State().Jobs[k.key.Job]
	if !ok {
		return false
	}
	r := j.Find(k.key.Round, k.key.Number)
	return r == nil || r.Phase != state.PhaseOpen || int(r.Count)+n >= int(r.Goal)
}

// take removes and returns the first n pending updates, or all of them if there are fewer. k.mu
// must be held.
func (k *Collector) take(n int) []*intake.Update {
	n = min(n, len(k.pending))
	batch := slices.Clone(k.pending[:n])
	// slices.Delete zeroes the vacated elements, so the array does not keep the removed updates in
	// memory.
	k.pending = slices.Delete(k.pending, 0, n)
	return batch
}

// isOpen reports whether the attempt still accepts updates, according to this coordinator's copy of
// the replicated state.
func (k *Collector) isOpen() bool {
	r := k.key.In(k.rounds.Replica.State())
	return r != nil && r.Phase == state.PhaseOpen
}
