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

// headStart is the sum of the first updates of the next batch. Its collector is busy meanwhile.
type headStart struct {
	sum   updatecodec.Sum
	added []*intake.Update
	stuck bool // an update could not be added; commit finds that again, and reports it
}

// addAhead adds one more pending update to the head start, and reports whether there was one.
// Masked updates get none, since each of their groups has a sum.
func (k *Collector) addAhead(ctx context.Context, h *headStart) bool {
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
	if h.stuck = k.addUp(ctx, h.sum, next) != nil; h.stuck {
		h.sum.Clear()
		h.added = nil
		return false
	}
	h.added = append(h.added, next[0])
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.each { // its batch will not read it again
		next[0].ForgetPlain()
	}
	return true
}

// lacks returns the updates of a batch that are not in the sum.
func (h headStart) lacks(batch []*intake.Update) []*intake.Update {
	return slices.DeleteFunc(slices.Clone(batch),
		func(u *intake.Update) bool { return slices.Contains(h.added, u) })
}

const (
	// batchPace is the bytes of an update for each second that its batch waits longer.
	batchPace = 10 << 20
	// mostLonger leaves time for the commit before a node takes its upload elsewhere.
	mostLonger = 3 * time.Second
	// commitTime is the end of an attempt, in which no batch waits longer.
	commitTime = 5 * time.Second
)

// longer returns how much longer than usual the pending updates wait for others. k.mu must be held.
func (k *Collector) longer() time.Duration {
	if len(k.taken) >= k.usual {
		return 0
	}
	wait := time.Duration(k.pending[0].PayloadSize()) * time.Second / batchPace
	return min(wait.Truncate(batchQuiet), mostLonger)
}

// timeToSpare returns how much longer a batch may wait, and still count before the deadline.
func (k *Collector) timeToSpare() time.Duration {
	j, ok := k.rounds.Replica.State().Jobs[k.key.Job]
	if !ok {
		return 0
	}
	left := k.rounds.RemainingMs(j.MustSpec(), k.key.Key(), protocol.Current)
	return max(time.Duration(left)*time.Millisecond-commitTime, 0)
}

// usualUpdates estimates how many updates this coordinator gets in the attempt: as many as in the
// attempt before, because nodes stay with a coordinator. Without one it takes an equal share.
func (k *Collector) usualUpdates() (n int) {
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
