package rounds

import (
	"testing"
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/fedavg"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/state"
	"choir.example/model"
)

// withLargeUpdates opens a round whose updates take nearly a megabyte.
func withLargeUpdates(t *testing.T, test func(*testLeader, *state.Round, *fedavg.Update)) {
	withLargeModel(t, fedavg.Compression{}, test)
}

// narrowGrid sends small values in one byte each.
var narrowGrid = fedavg.Compression{Range: 8}

func withLargeModel(
	t *testing.T, c fedavg.Compression, test func(*testLeader, *state.Round, *fedavg.Update),
) {
	withLeader(t, "a b c", func(_ *testing.T, l *testLeader) {
		l.arrive("a b c")
		spec := l.trainingJob(1, fedavg.Settings{})
		var err error
		spec.Algorithm, err = jobspec.Encode(&fedavg.Settings{Compression: c,
			Architecture: model.Architecture{Name: "mlp", Hidden: []int{570, 570}}})
		l.must(err)
		l.submit(spec)
		l.logged("OpenRound")
		r := l.invited("a b c")
		test(l, r, l.update(r, 2, 100_000))
	})
}

func TestLargeUpdatesShareABatch(t *testing.T) {
	withLargeUpdates(t, func(l *testLeader, r *state.Round, u *fedavg.Update) {
		other := l.update(r, 5, -70_000)
		l.send(r, "a", u)
		l.pass(2 * batchIdleDelay)
		l.send(r, "b", other)
		l.logged("")
		l.send(r, "c", u)
		if r = l.closedWith(r, u, other, u); len(r.Batches) != 1 {
			t.Errorf("%d batches", len(r.Batches))
		}
	})
}

func TestSmallUpdatesOfALargeModelShareABatch(t *testing.T) {
	withLargeModel(t, narrowGrid, func(l *testLeader, r *state.Round, _ *fedavg.Update) {
		u := l.update(r, 2, 1) // one byte per coordinate
		l.send(r, "a", u)
		l.pass(2 * batchIdleDelay)
		l.send(r, "b c", u)
		if r = l.closedWith(r, u, u, u); len(r.Batches) != 1 {
			t.Errorf("%d batches", len(r.Batches))
		}
	})
}

func TestSmallUpdatesWaitLessWithSeveralCoordinators(t *testing.T) {
	withLargeModel(t, narrowGrid, func(l *testLeader, r *state.Round, _ *fedavg.Update) {
		l.send(r, "a", l.update(r, 2, 1))
		k := l.Collector(attempt.Of(r.Key(testJob)), nil, false)
		k.mu.Lock()
		defer k.mu.Unlock()
		if one, three := k.extraDelay(1), k.extraDelay(3); three >= one {
			l.t.Errorf("the batch waits %v with one coordinator and %v with three", one, three)
		}
	})
}

func TestLargeUpdatesDoNotWaitForAStraggler(t *testing.T) {
	withLargeUpdates(t, func(l *testLeader, r *state.Round, u *fedavg.Update) {
		l.send(r, "a b", u)
		l.pass(200 * time.Millisecond)
		l.logged("AcceptBatch")
		l.send(r, "c", u)
		l.closedWith(r, u, u, u)
	})
}

func TestLargeUpdatesDoNotWaitBeyondTheDeadline(t *testing.T) {
	withLargeUpdates(t, func(l *testLeader, r *state.Round, u *fedavg.Update) {
		l.Openings.Note(r.Key(testJob), time.Now(), l.Replica.Term())
		l.pass(time.Minute - 2*batchIdleDelay)
		l.send(r, "a b", u)
		l.pass(time.Second)
		l.closedWith(r, u, u)
	})
}
