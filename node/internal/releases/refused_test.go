package releases

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/store"
	"choir.example/privacy/audit"
)

// A node with protected rows must not request the release again, and does not need to.
func TestARefusedReleaseReplacesARecalledOne(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start(false)
		n.Trainer.Policy.Epsilon = 8
		s.release(t, n, bad, 2)
		calls := s.Asked + s.Fetched
		defer n.Start(t.Context())()
		synctest.Wait()
		fedtest.Must(n.HandleRecall(t.Context(),
			&audit.Order{Action: audit.OrderRecall, Model: "toy", Version: 1}, nil))
		synctest.Wait()
		serves(t, n, bad, 2)
		if more := s.Asked + s.Fetched - calls; more > 0 {
			t.Errorf("%d further calls", more)
		}
	})
}

func TestARestingNodeComparesNothingAgain(t *testing.T) {
	t.Parallel()
	before, after := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 20, before)
		n := s.start(false)
		var works atomic.Bool
		n.Paused = func() bool { return !works.Load() }
		s.release(t, n, after, 2)
		defer n.Start(t.Context())()
		change(t, n, store.Validation, 100)
		time.Sleep(time.Hour)
		keeps(t, n, 1)
		works.Store(true)
		time.Sleep(retryCheckInterval + time.Second)
		serves(t, n, after, 2)
	})
}

func TestALongComparisonIsFollowedByARest(t *testing.T) {
	t.Parallel()
	c := comparison{at: time.Now().Add(-2 * day), delay: 3 * day}
	var changed acceptance.Basis
	changed.Train.Newest = 1
	if c.isOutdated(acceptance.TableVersion{}, changed) {
		t.Error("it does not rest")
	}
	c.delay = day
	if !c.isOutdated(acceptance.TableVersion{}, changed) {
		t.Error("it rests for ever")
	}
}

func TestAComparisonRecordsItsRest(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 20, good)
		n := s.start(false)
		n.Evaluator.Examples = examples.NewPool(fedtest.Must(examples.NewBudget("48MiB", 0)))
		s.release(t, n, bad, 2)
		// The comparison takes a minute, because it has to wait that long for memory.
		time.AfterFunc(time.Minute, fedtest.Must(n.pool().Claim(t.Context(), 48<<20, nil)))
		n.compareAgain(t.Context(), fedtest.Ref("toy", 2), n.Evaluator.TableVersion("toy"))
		c := n.compared["toy"]
		if c.delay != acceptance.RestFactor*time.Minute || !c.at.Equal(time.Now()) {
			t.Errorf("it rests for %v from %v", c.delay, c.at)
		}
	})
}

// A node compares a release again only if it rejected the release because of its rows, so the
// comparison must not change the node's report.
func TestAComparisonDoesNotLowerTheVerifiedRelease(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start(false)
		n.Trainer.Policy.Epsilon = 8
		s.release(t, n, bad, 2)
		n.offers.markVerified(fedtest.Ref("toy", 3)) // suppose that release 3 then failed its self-test
		defer n.Start(t.Context())()
		change(t, n, store.Validation, 1)
		time.Sleep(time.Hour)
		if got := n.ModelReports(false)[0].Version; got != 3 {
			t.Errorf("coordinators hear of release %d", got)
		}
	})
}
