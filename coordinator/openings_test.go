package coordinator

import (
	"testing"
	"testing/synctest"
	"time"
)

// A task includes the time remaining in its round, so that a late node does not train beyond the
// round's deadline. A new leader restarts the timer.
func TestTaskSaysWhatTimeIsLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, nodes, tasks := trained(t, 1, Observer{}, "n1", "n2")
		late, first, m := nodes[1], tasks[0], f.member("c1")
		late.done = nil // as if the node had not received its task yet
		spec := first.Job
		f.eventually("the opening is seen",
			func() bool { return !m.rounds.Openings.Of(first.Key).At.IsZero() })
		const day = 10 * time.Minute
		for _, c := range []struct {
			gone       time.Duration
			low, limit uint64
		}{
			{0, spec.DurationMs / 2, spec.DurationMs},
			{time.Duration(spec.DurationMs) * time.Millisecond / 2, 1, spec.DurationMs / 2},
			{day, 1, 1},
		} {
			f.ahead.Store(int64(c.gone))
			if got := late.look("c1").Task.RemainingMs; got < c.low || got > c.limit {
				t.Errorf("after %v of %d ms: %d ms are left, want %d to %d",
					c.gone, spec.DurationMs, got, c.low,
					c.limit)
			}
		}
		m.rounds.Openings.Note(first.Key, m.deps.Now().Add(-day), m.replica.Term()-1)
		if got := late.look("c1").Task.RemainingMs; got != spec.DurationMs {
			t.Errorf("under another leader %d ms are left, want all %d", got, spec.DurationMs)
		}
	})
}
