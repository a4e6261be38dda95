package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// members returns a file of rows whose label is whether the visitor is a member.
func members(n int) string {
	var b strings.Builder
	b.WriteString(nodetest.Header)
	for i := range n {
		fmt.Fprintf(&b, "%d,%d,red,%v,%v\n", 20+i%50, i, i%3 == 0, i%3 == 0)
	}
	return b.String()
}

// judging returns a model that knows members, and one that takes everybody else for them.
func judging(t *testing.T) (good, bad *model.Model) {
	t.Helper()
	s := storetest.New(t, t.TempDir(), 0)
	storetest.Import(t, s, store.Train, members(300))
	rows, err := s.Rows(store.Train)
	if err != nil {
		t.Fatal(err)
	}
	good = nodetest.Model(t, "toy", 1)
	trainer, err := model.NewTrainer(good.Network, 10)
	if err != nil {
		t.Fatal(err)
	}
	x, y := good.Statistics.Matrix(rows)
	if _, err := trainer.Train(t.Context(), good.Params, x, y,
		model.TrainConfig{Epochs: 20, Rate: .1}); err != nil {
		t.Fatal(err)
	}
	bad = nodetest.Model(t, "toy", 1)
	copy(bad.Params, good.Params)
	for i := range 5 { // weights and bias of the output
		bad.Params[len(bad.Params)-1-i] *= -1
	}
	return good, bad
}

// shop is a node with validation rows that has taken a release.
type shop struct {
	*publisher
	p   *testFederation
	dir string
}

func newShop(t *testing.T, rows int, first *model.Model) *shop {
	t.Helper()
	s := &shop{publisher: newPublisher(), p: newTestFederation(t, "test"), dir: t.TempDir()}
	s.open(s.p, "c1")
	n := s.start(false)
	if err := n.Store().SetSchema(nodetest.Schema(t)); err != nil {
		t.Fatal(err)
	}
	if rows > 0 {
		storetest.Import(t, n.Store(), store.Validation, members(rows))
	}
	s.release(t, n, first, 1)
	serves(t, n, first, 1)
	_ = n.Close()
	return s
}

// start starts the node, up to its first poll.
func (s *shop) start(serveWorse bool) *Node {
	n := s.p.follower(s.publisher, s.dir, "c1")
	n.cfg.ServeWorse = serveWorse
	n.loadReleases()
	return n
}

// release releases a model and tells the node.
func (s *shop) release(t *testing.T, n *Node, m *model.Model, version uint64) {
	t.Helper()
	s.add(t, m, version)
	if !n.follow(t.Context(), ref("toy", version)) {
		t.Errorf("release %d is fetched again: %s", version, s.p.log)
	}
}

// worth is what the node's status says about its only model.
func worth(t *testing.T, n *Node) Worth {
	t.Helper()
	s, err := n.Status()
	if err != nil || len(s.Worth) > 1 {
		t.Fatalf("%+v, %v", s.Worth, err)
	}
	return append(s.Worth, Worth{})[0]
}

func TestAWorseReleaseIsNotServed(t *testing.T) {
	good, bad := judging(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start(false)
		s.release(t, n, bad, 2)
		for range 2 { // at once, and after a restart
			if r := worth(t, n).Refused; r == nil || r.Release != 2 || r.Reason !=
				"its AUC on this node's validation rows is .000, that of release 1 in use is 1.000; serve_worse: true in the node's configuration serves it all the same" {
				t.Errorf("refused: %+v", r)
			}
			if v, _ := n.server.Version("toy"); v != 1 || n.releaseVersions()["toy"] != 2 {
				t.Errorf("serves release %d, holds %v", v, n.releaseVersions())
			}
			for _, canary := range []uint64{2, 3} { // neither silence nor release 1 gives it away
				n.measure([]*choirv1.ReleaseRef{ref("toy", canary)})
				if told := n.serving(); len(told) != 1 || told[0].Version != 2 || told[0].Canary != canary {
					t.Errorf("coordinators hear about canary %d: %v", canary, n.serving())
				}
			}
			_ = n.Close()
			n = s.start(false)
		}
		_ = n.Close()

		n = s.start(true)
		if n.releaseVersions()["toy"] != 1 {
			t.Errorf("holds %v, so nobody offers release 2", n.releaseVersions())
		}
		s.release(t, n, bad, 2)
		serves(t, n, bad, 2)
		if r := worth(t, n).Refused; r != nil || s.p.log.count("serve_worse is true") != 1 {
			t.Errorf("still refused: %+v; log: %s", r, s.p.log)
		}
		_ = n.Close()

		n = s.start(false)
		s.release(t, n, good, 3)
		serves(t, n, good, 3)
	})
}

// A rollback reaches every node, whatever its own rows say.
func TestARollbackIsServed(t *testing.T) {
	good, bad := judging(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		s.from = 1
		n := s.start(false)
		s.release(t, n, bad, 2)
		serves(t, n, bad, 2)
	})
}

// A node whose rows have the first schema serves releases with more categories and another column,
// and the rollback across both.
func TestReleasesOfOtherSchemasAreServed(t *testing.T) {
	first, grown := nodetest.Model(t, "toy", 1), nodetest.ModelOf(t, nodetest.GrownSchema(t), "toy", 1)
	renamed := nodetest.GrownSchema(t)
	renamed.Columns[3].Name = "gift"
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, first)
		n := s.start(false)
		for i, m := range []*model.Model{grown, nodetest.ModelOf(t, renamed, "toy", 1), first} {
			if m == first {
				s.from = 1
			}
			s.release(t, n, m, uint64(i+2))
			serves(t, n, m, uint64(i+2))
		}
	})
}

func TestCallsDoNotTellOfARefusedRelease(t *testing.T) {
	good, bad := judging(t)
	var calls [2][2]int
	for i, rows := range []int{0, 200} { // only the second node refuses
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			n := s.start(false)
			n.trainer.policy.Epsilon = 8
			s.release(t, n, bad, 2)
			n.follow(t.Context(), ref("toy", 2))
			s.from = 1
			s.release(t, n, good, 3)
			calls[i] = [2]int{s.asked, s.fetched}
		})
	}
	if calls[0] != calls[1] {
		t.Errorf("the nodes asked and fetched %v times", calls)
	}
}

func TestFewRowsRefuseNoRelease(t *testing.T) {
	good, bad := judging(t)
	for _, rows := range []int{0, 1, 99} {
		synctest.Test(t, func(t *testing.T) {
			s := newShop(t, rows, good)
			n := s.start(false)
			s.release(t, n, bad, 2)
			serves(t, n, bad, 2)
		})
	}
}

// A node that is killed after measuring a release decides the same after its restart.
func TestAKilledNodeMeasuresAgain(t *testing.T) {
	good, bad := judging(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, bad)
		n := s.start(false)
		if err := n.checkWorse(good, 2); err != nil {
			t.Fatal(err)
		}
		_ = n.Close()
		n = s.start(false)
		serves(t, n, bad, 1)
		s.release(t, n, good, 2)
		serves(t, n, good, 2)
		if err := n.checkWorse(bad, 3); !isFinal(err) {
			t.Fatal(err)
		}
		_ = n.Close()
		n = s.start(false)
		if v, _ := n.server.Version("toy"); v != 2 || n.releaseVersions()["toy"] != 3 {
			t.Errorf("serves release %d, holds %v", v, n.releaseVersions())
		}
	})
}

// The node trains a model alone once for the same rows, keeps its figure, and stops with ctx.
func TestReleasesAreComparedWithAModelTrainedAlone(t *testing.T) {
	good, bad := judging(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, bad)
		n := s.start(false)
		compared := func(trained int, want string) {
			t.Helper()
			ctx, stop := context.WithTimeout(t.Context(), 3*compareLook)
			defer stop()
			n.compare(ctx)
			if got := worth(t, n).String(); got != want ||
				s.p.log.count("trained a model alone") != trained {
				t.Errorf("%q, want %q; trained %d times, want %d", got, want,
					s.p.log.count("trained a model alone"), trained)
			}
		}
		compared(0, "toy: AUC with the others .000 (release 1)")
		storetest.Import(t, n.Store(), store.Train, members(301))
		n.keepJob(toyJob(t))
		compared(1, "toy: AUC alone 1.000, with the others .000 (release 1)")
		s.release(t, n, good, 2)
		compared(1, "toy: AUC alone 1.000, with the others 1.000 (release 2)")
		_ = n.Close()
		n = s.start(false)
		s.release(t, n, good, 3)
		compared(1, "toy: AUC alone 1.000, with the others 1.000 (release 3)")
		storetest.Import(t, n.Store(), store.Train, members(302))
		s.release(t, n, good, 4)
		compared(2, "toy: AUC alone 1.000, with the others 1.000 (release 4)")
	})
}

// A model that is trained alone waits while the node works for a round.
func TestRoundsGoFirst(t *testing.T) {
	good, _ := judging(t)
	synctest.Test(t, func(t *testing.T) {
		n := newShop(t, 0, good).start(false)
		n.trainer.busy.Store(true)
		start := time.Now()
		time.AfterFunc(time.Minute, func() { n.trainer.busy.Store(false) })
		n.aside(t.Context())()
		if waited := time.Since(start); waited < time.Minute {
			t.Errorf("it waited %v", waited)
		}
	})
}
