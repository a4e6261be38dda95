package releases

import (
	"context"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// change imports rows after concept drift: now only non-members buy.
func change(t *testing.T, n *testNode, part store.Part, rows int) {
	time.Sleep(time.Minute)
	storetest.Import(t, n.Store(), part,
		strings.NewReplacer("true\n", "false\n", "false\n", "true\n").Replace(fedtest.Members(rows)))
}

// keeps checks that the node serves the given release and has rejected the next one.
func keeps(t *testing.T, n *testNode, version uint64) {
	t.Helper()
	if v, _ := n.Server.Version("toy"); v != version || n.Versions()["toy"] != version+1 {
		t.Errorf("serves release %d, holds %v", v, n.Versions())
	}
}

func newestShare(millionths uint32) *choirv1.RowWindow {
	return &choirv1.RowWindow{AtMs: time.Now().UnixMilli(), NewestPpm: millionths}
}

func TestAWorseReleaseIsRefusedOnFewRows(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	for _, rows := range []int{10, 40, 99} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			n := s.start(false)
			s.release(t, n, bad, 2)
			keeps(t, n, 1)
		})
	}
}

func TestAReleaseIsEvaluatedOnItsWindow(t *testing.T) {
	t.Parallel()
	before, after := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 400, before)
		n := s.start(false)
		change(t, n, store.Validation, 50)
		s.release(t, n, after, 2)
		keeps(t, n, 1)
		s.Window = newestShare(100_000)
		s.release(t, n, after, 3)
		serves(t, n, after, 3)
		s.release(t, n, before, 4)
		if r := result(t, n).Refused; r == nil || !strings.Contains(r.Reason, "newest validation rows") {
			t.Errorf("refused: %+v", r)
		}
		for _, s.Window = range []*choirv1.RowWindow{newestShare(0), newestShare(1_000_001),
			{AtMs: -1, NewestPpm: 5}} {
			s.Add(t, after, 5)
			if n.Apply(t.Context(), fedtest.Ref("toy", 5)) ||
				s.p.Log.Count("invalid description of the range of rows") == 0 {
				t.Errorf("a release with the window %v is settled", s.Window)
			}
		}
	})
}

// The status reflects new rows without a new release, also after a restart.
func TestMetricsAreOfTheNewestRows(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	before, after := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 100, before)
		n := s.start(false)
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(900))
		job := fedtest.ToyJob(t)
		n.Evaluator.RememberJob(job, jobspec.Declare(job))
		run := func(meanwhile func(), want string) {
			t.Helper()
			ctx, stop := context.WithCancel(t.Context())
			go n.Evaluator.Run(ctx, &schedule.Schedule{Now: time.Now, Fork: n.Witness.Fork})
			meanwhile()
			time.Sleep(time.Minute)
			stop()
			synctest.Wait()
			if got := result(t, n).String(); got != "toy: AUC "+want {
				t.Errorf("%q, want %q", got, want)
			}
		}
		run(func() {}, "local 1.000, federated 1.000 (release 1)")
		run(func() { change(t, n, store.Validation, 101) },
			"local 0.491, federated 0.495 (release 1)")
		change(t, n, store.Train, 299)
		s.Window = newestShare(250_000)
		s.release(t, n, after, 2)
		_ = n.Close()
		n = s.start(false)
		run(func() {}, "local 1.000, federated 1.000 (release 2)")
	})
}

// The node rejected a release because its rows were older than those of other nodes. It compares
// the release again without contacting a coordinator, so this also works if its rows are protected.
func TestARefusedReleaseIsComparedAgain(t *testing.T) {
	t.Parallel()
	before, after := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, before)
		n := s.start(false)
		s.Window = newestShare(100_000)
		s.release(t, n, after, 2)
		_ = n.Close()
		n = s.start(false)
		n.Trainer.Policy.Epsilon = 8
		calls := s.Asked + s.Fetched
		defer n.Start(t.Context())()
		change(t, n, store.Validation, 3)
		time.Sleep(time.Hour)
		keeps(t, n, 1)
		change(t, n, store.Validation, 40)
		time.Sleep(retryCheckInterval + time.Second)
		serves(t, n, after, 2)
		if _, err := os.Stat(n.refusedPath("toy")); err == nil || result(t, n).Refused != nil ||
			s.Asked+s.Fetched != calls {
			t.Errorf("the file: %v; %+v; %d calls", err, result(t, n), s.Asked+s.Fetched-calls)
		}
	})
}

// A significance test that is repeated for each new row would eventually change its result by
// chance.
func TestARefusalNeedsEvidenceToEnd(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	for name, weaken := range map[string]func(*testing.T, *testNode){
		"rows that speak for it": func(t *testing.T, n *testNode) { change(t, n, store.Validation, 6) },
		"no rows": func(_ *testing.T, n *testNode) {
			for _, one := range n.Store().List() {
				fedtest.Must(n.Store().Delete(one.ID))
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, 14, good)
			n := s.start(false)
			s.release(t, n, bad, 2)
			keeps(t, n, 1)
			weaken(t, n)
			if n.firstComparison(t, bad) != nil {
				t.Fatalf("with %s, a first comparison still refuses", name)
			}
			defer n.Start(t.Context())()
			time.Sleep(time.Hour)
			keeps(t, n, 1)
			change(t, n, store.Validation, 40)
			time.Sleep(time.Hour)
			serves(t, n, bad, 2)
		})
	}
}

// firstComparison compares a model with the one in use, as a node does that has not rejected a
// release before.
func (n *testNode) firstComparison(t *testing.T, m *model.Model) error {
	e := *n.Evaluator
	e.Open(t.TempDir(), nil)
	return e.CheckWorse(t.Context(), m, 3, acceptance.Basis{})
}

// A recurring job releases a similar model each night.
func TestARefusalHoldsForTheNextRelease(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 14, good)
		n := s.start(false)
		s.release(t, n, bad, 2)
		change(t, n, store.Validation, 6)
		if err := n.firstComparison(t, bad); err != nil {
			t.Fatal(err)
		}
		s.release(t, n, bad, 3)
		if v, _ := n.Server.Version("toy"); v != 1 {
			t.Errorf("serves release %d", v)
		}
		s.release(t, n, good, 4)
		serves(t, n, good, 4)
	})
}

// Older versions did not keep the file of a release that they rejected.
func TestARefusedReleaseWithoutAFileIsAskedForAgain(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start(false)
		s.release(t, n, bad, 2)
		fedtest.FlipBit(t, n.refusedPath("toy"))
		defer n.Start(t.Context())()
		for _, want := range []uint64{2, 1} {
			time.Sleep(time.Hour)
			if got := n.Versions()["toy"]; got != want {
				t.Errorf("polls name release %d, want %d", got, want)
			}
			change(t, n, store.Validation, int(want))
		}
	})
}

// If an import has both training and validation rows, a private job trains on both.
func TestAPrivateReleaseIsEvaluatedOnRowsThatItDidNotRead(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 0, good)
		n := s.start(false)
		fedtest.Must(n.Store().Import(t.Context(), strings.NewReader(fedtest.Members(1000)),
			store.Source{}))
		private := acceptance.Basis{Private: true}
		if n.Evaluator.CheckWorse(t.Context(), bad, 2, acceptance.Basis{}) == nil ||
			n.Evaluator.CheckWorse(t.Context(), bad, 3, private) != nil {
			t.Error("rows that were read judge a private release, or no plain one")
		}
		storetest.Import(t, n.Store(), store.Validation, fedtest.Members(50))
		if n.Evaluator.CheckWorse(t.Context(), bad, 3, private) == nil {
			t.Error("rows that were not read do not judge it")
		}
	})
}

// Noise makes a private model worse than the non-private one that it is meant to replace.
func TestAPrivateReleaseCompetesOnlyWithPrivateOnes(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		n := newShop(t, 200, good).start(false)
		private := acceptance.Basis{ReplacesPlain: true}
		if err := n.Evaluator.CheckWorse(t.Context(), bad, 2, private); err != nil {
			t.Errorf("after a plain release: %v", err)
		}
		n.Evaluator.RecordServing(good, private)
		if n.Evaluator.CheckWorse(t.Context(), bad, 3, private) == nil {
			t.Error("a worse private release follows a private one")
		}
	})
}
