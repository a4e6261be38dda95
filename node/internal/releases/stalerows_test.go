package releases

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/budget"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

const day = 24 * time.Hour

// look makes the node evaluate the release in use.
func look(t *testing.T, n *testNode) {
	ctx, stop := context.WithTimeout(t.Context(), time.Second)
	defer stop()
	n.Evaluator.Run(ctx, &schedule.Schedule{Now: time.Now, Fork: n.Witness.Fork})
}

func wantRefusal(t *testing.T, n *testNode, reason string) {
	t.Helper()
	if r := result(t, n).Refused; r == nil || !strings.Contains(r.Reason, reason) {
		t.Errorf("refused: %+v, want %q", r, reason)
	}
}

// A shop imported rows once and has only served predictions since. Its rows are no evidence about
// later concept drift.
func TestOldRowsDoNotEvaluateAChange(t *testing.T) {
	t.Parallel()
	before, after := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, before)
		n := s.start(false)
		look(t, n)
		time.Sleep(10 * day)
		s.release(t, n, after, 2) // the job has not detected drift
		wantRefusal(t, n, "arrived over 8 days ago")
		s.Window = newestShare(100_000)
		s.release(t, n, after, 3)
		serves(t, n, after, 3)
		for range 2 { // check immediately, and again after an evaluation
			if r := result(t, n); r.Federated != nil ||
				!strings.Contains(r.NotEvaluated, "rows predate it") {
				t.Errorf("the status has %v, %q", r, r.NotEvaluated)
			}
			look(t, n)
		}

		change(t, n, store.Validation, 20)
		look(t, n)
		if r := result(t, n); r.NotEvaluated != "" || r.Federated == nil || *r.Federated != 1 {
			t.Errorf("with new rows, the status has %v, %q", r, r.NotEvaluated)
		}
		time.Sleep(10 * day) // rows from after the drift still count
		s.release(t, n, before, 4)
		keeps(t, n, 3)
	})
}

// A shop's import broke shortly before concept drift, and no further release arrives.
func TestARefusalEndsWhenItsRowsAreOld(t *testing.T) {
	t.Parallel()
	before, after := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, before)
		n := s.start(false)
		time.Sleep(6 * day)
		s.Window = newestShare(100_000)
		s.release(t, n, after, 2)
		wantRefusal(t, n, "for evaluation for only 8 days")
		defer n.Start(t.Context())()
		time.Sleep(day + time.Hour)
		keeps(t, n, 1)
		time.Sleep(2 * day)
		serves(t, n, after, 2)
	})
}

func TestTheStatusSaysThatAPrivateReleaseIsUnchecked(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 0, good)
		n := s.start(false)
		fedtest.Must(n.Store().Import(t.Context(), strings.NewReader(fedtest.Members(200)),
			store.Source{}))
		look(t, n)
		n.Trainer.Ledger = fedtest.Must(budget.OpenLedger(s.dir, fedtest.Box(t, s.dir)))
		err := n.Trainer.Ledger.Change(func(p *budget.Snapshot) error {
			p.Jobs = map[string]budget.JobAccount{"job 1": {Model: "toy"}}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		s.release(t, n, bad, 2)
		serves(t, n, bad, 2)
		if r := result(t, n); r.Federated != nil ||
			!strings.Contains(r.NotEvaluated, "--part validation") {
			t.Errorf("the status has %v, %q", r, r.NotEvaluated)
		}
		storetest.Import(t, n.Store(), store.Validation, fedtest.Members(50))
		look(t, n)
		if r := result(t, n); r.Federated == nil || r.NotEvaluated != "" {
			t.Errorf("after the cure, the status has %v, %q", r, r.NotEvaluated)
		}
	})
}
