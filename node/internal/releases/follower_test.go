package releases

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"choir.example/internal/testutil/testseed"
	"choir.example/node/internal/acceptance"
	"choir.example/node/internal/blobs"
	"choir.example/node/internal/examples"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/inference"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/internal/transport"
	"choir.example/node/internal/witness"
	"choir.example/node/store"
	"choir.example/privacy/audit"

	"github.com/prometheus/client_golang/prometheus"
)

// testFederation adds the fixtures of this package to the mock federation.
type testFederation struct{ *fedtest.Federation }

func newTestFederation(t testing.TB, cluster string) *testFederation {
	return &testFederation{fedtest.New(t, cluster)}
}

// testNode is a follower with real collaborators, but without rounds and polls.
type testNode struct {
	*Follower
	id     *identity.Identity
	tables *store.Tables
}

// follower returns a node that serves float32 models. Its roster has the publisher's coordinators.
func (p *testFederation) follower(s *fedtest.Publisher, dir string, addresses ...string) *testNode {
	id, log, box := p.Enrolled(dir, addresses...), p.Logger(), fedtest.Box(p.T, dir)
	c := transport.New(id, transport.Options{Log: log, Dial: p.Dial, Now: time.Now})
	c.UseOnly(addresses)
	w := &witness.Witness{Log: log, Now: time.Now, Roots: id.Roots.Lineage, Roster: id.Roster.Latest,
		ProveHead: c.ProveHead, IsRevoked: c.IsRevoked}
	if err := w.Open(dir); err != nil {
		p.T.Fatal(err)
	}
	n := &testNode{id: id, tables: storetest.Tables(p.T, dir)}
	server := fedtest.Must(inference.New(inference.Config{Dir: dir}, inference.Deps{Log: log,
		Now: time.Now, Rand: testseed.Reader(p.T, "node"), Tables: n.tables,
		Metrics: inference.NewMetrics(prometheus.NewRegistry())}))
	trainer := &training.Trainer{Name: id.Name,
		StrategyState: fedtest.Must(training.OpenStrategyState(filepath.Join(dir, "carry"), box))}
	evaluator := &acceptance.Evaluator{TrainLocal: true, Server: server, Tables: n.tables, Log: log,
		Examples: examples.NewPool(fedtest.Must(examples.NewBudget("", 0))), IsBusy: trainer.IsBusy}
	evaluator.Open(dir, box)
	n.Follower = New(Config{Dir: dir, Variant: "float32"}, Deps{Server: server, Client: c, Witness: w,
		Recalls: func() []*audit.Order { return nil }, Cache: blobs.NewCache(dir, box, true),
		Trainer: trainer, Evaluator: evaluator, Log: log, Paused: func() bool { return false },
		MayReport: func(string, uint64) bool { return true },
		Refusals:  prometheus.NewCounter(prometheus.CounterOpts{Name: "refusals"})})
	p.T.Cleanup(func() { _ = n.Close() })
	if len(s.Coordinators) > 0 {
		n.takeRoster(s)
	}
	return n
}

func (n *testNode) takeRoster(s *fedtest.Publisher) {
	roster := fedtest.RosterOf(1, s.Coordinators, slices.Sorted(maps.Keys(s.Coordinators))...)
	fedtest.Must(n.id.Roster.Update(roster, n.id, time.Now()))
}

func (n *testNode) Store() *store.Store { return n.tables.Main() }

func (n *testNode) Close() error {
	n.Client.Close()
	return errors.Join(n.Server.Close(), n.tables.Close(), n.Trainer.Programs.Close())
}
