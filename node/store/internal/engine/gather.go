package engine

import "time"

// Clients that send one write after another return just after their sync has ended. If the next
// sync started at once, they would miss it, and each write would wait for two syncs. On a slow
// disk, the next group therefore stays open while they keep arriving.

// slowSync is the shortest sync that is worth waiting for writers. Timers are too coarse for less.
const slowSync = 4 * time.Millisecond

// lastSync describes the previous sync of the journal.
type lastSync struct {
	ended   time.Time
	took    time.Duration
	writers int // commits that it covered, plus those that were queued when it ended
}

// gather waits until the oldest group has as many commits as there were writers at the last sync.
// It gives up if none joins for a quarter of that sync's duration, and at the latest one such
// duration after its end. A lone writer never waits. The caller must hold q.syncing.
func (q *commitQueue) gather() {
	last := q.lastSync
	for last.took >= slowSync && q.queued() < last.writers {
		patience := min(last.took/4, last.took-time.Since(last.ended))
		if patience <= 0 {
			return
		}
		select {
		case <-q.joined:
		case <-time.After(patience):
			return
		}
	}
}

// signalJoin wakes gather.
func (q *commitQueue) signalJoin() {
	select {
	case q.joined <- struct{}{}:
	default:
	}
}

// queued returns the number of commits that are not published yet.
func (q *commitQueue) queued() (n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, g := range q.groups {
		n += len(g.publish)
	}
	return n
}
