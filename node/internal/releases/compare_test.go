package releases

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/schedule"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/transport"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// shop is a node with validation rows that has installed a release.
type shop struct {
	*fedtest.Publisher
	p   *testFederation
	dir string
}

func newShop(t *testing.T, rows int, first *model.Model) *shop {
	t.Helper()
	s := &shop{Publisher: fedtest.NewPublisher(), p: newTestFederation(t, "test"), dir: t.TempDir()}
	s.Open(s.p.Federation, "c1")
	n := s.start(false)
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if rows > 0 {
		storetest.Import(t, n.Store(), store.Validation, fedtest.Members(rows))
	}
	s.release(t, n, first, 1)
	serves(t, n, first, 1)
	_ = n.Close()
	return s
}

// start starts the node and runs it up to its first poll.
func (s *shop) start(serveWorse bool) *testNode {
	n := s.p.follower(s.Publisher, s.dir, "c1")
	n.Evaluator.ServeWorse = serveWorse
	n.LoadSaved()
	return n
}

// release publishes a model and notifies the node.
func (s *shop) release(t *testing.T, n *testNode, m *model.Model, version uint64) {
	t.Helper()
	s.Add(t, m, version)
	if !n.Apply(t.Context(), fedtest.Ref("toy", version)) {
		t.Errorf("release %d is fetched again: %s", version, s.p.Log)
	}
}

// result returns the node's evaluation result for its only model.
func result(t *testing.T, n *testNode) acceptance.Result {
	t.Helper()
	all := n.Evaluator.Results()
	if len(all) > 1 {
		t.Fatalf("results for several models: %v", all)
	}
	return append(all, acceptance.Result{})[0]
}

func TestAWorseReleaseIsNotServed(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start(false)
		s.release(t, n, bad, 2)
		for range 2 { // check immediately, and again after a restart
			if r := result(t, n).Refused; r == nil || r.Release != 2 || r.Reason !=
				"its AUC on this node's validation rows is 0.000, whereas the release in use (1) has 1.000; "+
					"to serve it anyway, set serve_worse: true in the node's configuration" {
				t.Errorf("refused: %+v", r)
			}
			if v, _ := n.Server.Version("toy"); v != 1 || n.Versions()["toy"] != 2 {
				t.Errorf("serves release %d, holds %v", v, n.Versions())
			}
			// the report must not reveal the rejection, by omission or by naming release 1
			for _, canary := range []uint64{2, 3} {
				n.trackCanaries([]*choirv1.ReleaseRef{fedtest.Ref("toy", canary)})
				if told := n.CanarySums(); len(told) != 1 || told[0].Version != 2 || told[0].Canary != canary {
					t.Errorf("coordinators hear about canary %d: %v", canary, n.CanarySums())
				}
			}
			_ = n.Close()
			n = s.start(false)
		}
		_ = n.Close()

		n = s.start(true)
		if n.Versions()["toy"] != 1 {
			t.Errorf("holds %v, so nobody offers release 2", n.Versions())
		}
		s.release(t, n, bad, 2)
		serves(t, n, bad, 2)
		if r := result(t, n).Refused; r != nil || s.p.Log.Count("serve_worse is true") != 1 {
			t.Errorf("still refused: %+v; log: %s", r, s.p.Log)
		}
		_ = n.Close()

		n = s.start(false)
		s.release(t, n, good, 3)
		serves(t, n, good, 3)
	})
}

// Every node installs a rollback, even if it performs worse on the node's rows.
func TestARollbackIsServed(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		s.From = 1
		n := s.start(false)
		s.release(t, n, bad, 2)
		serves(t, n, bad, 2)
	})
}

// A node whose rows have the original schema can serve releases with more categories and an extra
// column, and a rollback past both changes.
func TestReleasesOfOtherSchemasAreServed(t *testing.T) {
	t.Parallel()
	first, grown := nodetest.Model(t, "toy", 1), nodetest.ModelOf(t, nodetest.GrownSchema(t), "toy", 1)
	renamed := nodetest.GrownSchema(t)
	renamed.Columns[3].Name = "gift"
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, first)
		n := s.start(false)
		for i, m := range []*model.Model{grown, nodetest.ModelOf(t, renamed, "toy", 1), first} {
			if m == first {
				s.From = 1
			}
			s.release(t, n, m, uint64(i+2))
			serves(t, n, m, uint64(i+2))
		}
	})
}

// without returns a model that lacks one column of the toy schema, and always predicts the same.
func without(t *testing.T, column int, maxIncome float64) *model.Model {
	t.Helper()
	m := nodetest.Model(t, "toy", 1)
	m.Schema = nodetest.Schema(t)
	m.Schema.Columns[1].Max = maxIncome
	m.Schema.Columns = slices.Delete(m.Schema.Columns, column, column+1)
	m.Statistics = fedtest.Must(schemas.NewStatistics(m.Schema,
		schemas.Collect(m.Schema, []schemas.Row{{20, 100, 0, 1}, {40, 50, 1, 0}})))
	m.Network = fedtest.Must(model.MLP(m.Schema.Features(), 4).Compile())
	m.Params = m.Network.Initial(1)
	clear(m.Params)
	m.Params[len(m.Params)-1] = -.7 // the log odds of a member
	return m
}

// The new schema drops an unimportant column, and excludes rows that the old one includes.
func TestReleasesAreComparedOnTheRowsThatBothTake(t *testing.T) {
	t.Parallel()
	good, _ := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start(false)
		s.release(t, n, without(t, 2, 150), 2)
		keeps(t, n, 1)
	})
}

// The column member reveals the label. It does not help the served model against a release that no
// longer reads it.
func TestAReleaseWithoutALeakIsServed(t *testing.T) {
	t.Parallel()
	leaky, _ := fedtest.GoodAndBadModel(t)
	honest := without(t, 3, 1e6)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, leaky)
		n := s.start(false)
		s.release(t, n, honest, 2)
		serves(t, n, honest, 2)
	})
}

func TestCallsDoNotTellOfARefusedRelease(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	var calls [2][2]int
	for i, rows := range []int{0, 200} { // only the second node rejects the release
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			n := s.start(false)
			n.Trainer.Policy.Epsilon = 8
			s.release(t, n, bad, 2)
			n.Apply(t.Context(), fedtest.Ref("toy", 2))
			s.From = 1
			s.release(t, n, good, 3)
			calls[i] = [2]int{s.Asked, s.Fetched}
		})
	}
	if calls[0] != calls[1] {
		t.Errorf("the nodes asked and fetched %v times", calls)
	}
}

// Two rows are not enough to distinguish a worse release from chance.
func TestFewRowsRefuseNoRelease(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	for _, rows := range []int{0, 1, 2} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			n := s.start(false)
			s.release(t, n, bad, 2)
			serves(t, n, bad, 2)
		})
	}
}

// A node that is killed after evaluating a release makes the same decision after its restart.
func TestAKilledNodeMeasuresAgain(t *testing.T) {
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, bad)
		n := s.start(false)
		if err := n.verify(t.Context(), good, candidate{ReleaseRef: fedtest.Ref("toy", 2)}, size{}); err != nil {
			t.Fatal(err)
		}
		_ = n.Close()
		n = s.start(false)
		serves(t, n, bad, 1)
		s.release(t, n, good, 2)
		serves(t, n, good, 2)
		err := n.verify(t.Context(), bad, candidate{ReleaseRef: fedtest.Ref("toy", 3)}, size{})
		if !transport.IsPermanent(err) {
			t.Fatal(err)
		}
		_ = n.Close()
		n = s.start(false)
		if v, _ := n.Server.Version("toy"); v != 2 || n.Versions()["toy"] != 3 {
			t.Errorf("serves release %d, holds %v", v, n.Versions())
		}
	})
}

// The node trains a local model only once for the same rows and caches its metric. Training stops
// when ctx is done.
func TestReleasesAreComparedWithAModelTrainedAlone(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, bad)
		n := s.start(false)
		compared := func(trained int, want string) {
			t.Helper()
			ctx, stop := context.WithTimeout(t.Context(), 15*time.Second)
			defer stop()
			n.Evaluator.Run(ctx, &schedule.Schedule{Now: time.Now, Fork: n.Witness.Fork})
			if got := result(t, n).String(); got != want ||
				s.p.Log.Count("trained a local model") != trained {
				t.Errorf("%q, want %q; trained %d times, want %d", got, want,
					s.p.Log.Count("trained a local model"), trained)
			}
		}
		compared(0, "toy: AUC federated 0.000 (release 1)")
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(301))
		job := fedtest.ToyJob(t)
		n.Evaluator.RememberJob(job, jobspec.Declare(job))
		compared(1, "toy: AUC local 1.000, federated 0.000 (release 1)")
		s.release(t, n, good, 2)
		compared(1, "toy: AUC local 1.000, federated 1.000 (release 2)")
		_ = n.Close()
		n = s.start(false)
		s.release(t, n, good, 3)
		compared(1, "toy: AUC local 1.000, federated 1.000 (release 3)")
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(302))
		s.release(t, n, good, 4)
		compared(2, "toy: AUC local 1.000, federated 1.000 (release 4)")
	})
}
