package federation

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/job"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/overview"
	"choir.example/internal/testutil/tier"
	"choir.example/node"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// headline returns the metric and the source that choir status shows for the only model.
func (s *shops) headline() string {
	metric, _, source := metricfmt.StandingOfModel(s.overview().Models[0]).Headline.Cells()
	return metric + " " + source
}

// reportOutcomes gives every node new rows, and waits until today's metric covers them.
func (s *shops) reportOutcomes(reversed bool) {
	for _, name := range s.Nodes() {
		s.importPart(name, store.Train, noisyRows(s.rng, 900, reversed))
	}
	before := len(s.overview().Models[0].Curve)
	s.until("all nodes have reported", 10*time.Minute, func() bool {
		time.Sleep(10 * time.Second)
		curve := s.overview().Models[0].Curve
		return len(curve) > before && int(curve[before].Nodes) == len(s.Nodes())
	})
}

// serveEverywhere waits until all nodes serve a release, and have had time to report.
func (s *shops) serveEverywhere(version uint64) {
	for _, name := range s.Nodes() {
		s.serves(name, version, time.Minute)
	}
	time.Sleep(time.Minute)
}

func (s *shops) rollBackToFirst() {
	r, err := s.Rollouts().RollBack(s.t.Context(),
		&choirv1.RollBackRequest{Model: "job", Version: 1})
	s.must(err)
	s.serveEverywhere(r.Version)
}

// wantFailureOnNode checks whether a node tells its owner that the model fails on live rows.
func (s *shops) wantFailureOnNode(want bool) {
	s.t.Helper()
	alerts := s.status(far).Alerts
	if slices.ContainsFunc(alerts, func(a node.Alert) bool { return a.Critical }) != want {
		s.t.Errorf("want a failure: %v; the node's alerts are %v", want, alerts)
	}
}

func withManyVisits(s *shops, cfg *FederationConfig) {
	for i := range cfg.Parts {
		cfg.Parts[i].Train = noisyRows(s.rng, 800, false)
		cfg.Parts[i].Validation = noisyRows(s.rng, 400, false)
	}
}

// calendar is a federation's clock that can skip days, which are slow to simulate.
type calendar struct{ skipped atomic.Int64 }

func (c *calendar) use(_ *shops, cfg *FederationConfig) {
	cfg.Now = func() time.Time { return time.Now().AddDate(0, 0, int(c.skipped.Load())) }
}

// serveNew trains a model, and waits until all nodes have started to measure it.
func (s *shops) serveNew(name string, changes ...func(*job.Description)) {
	status, _ := s.train(name, s.cfg.Schema, append(changes, sendsPlainUpdates)...)
	s.serveEverywhere(status.Release)
}

// Release 2 is good for three days, and then fails.
func TestARollbackRestoresTheHeadlineButKeepsTheQualityAlert(t *testing.T) {
	tier.Costly.Require(t)
	var days calendar
	withShops(t, 1, 1, 2, func(s *shops) {
		s.serveNew("first", withFewTrees)
		first := s.headline()
		s.serveNew("second")
		for day := range 4 {
			days.skipped.Add(1)
			s.reportOutcomes(day == 3)
		}
		s.wantAlert(overview.Baseline, "release 2 of job", "clearly worse")
		s.wantFailureOnNode(true)
		s.rollBackToFirst()
		s.wantFailureOnNode(false)
		if got := s.headline(); got != first {
			s.t.Errorf("the headline is %s, want %s", got, first)
		}
		s.wantAlert(overview.Baseline)
		s.wantAlert(overview.Quality, "AUC has fallen", "(release 2)")
	}, withManyVisits, days.use)
}

// Nodes have measured only release 1. Neither a model that is released despite the gate nor the
// rollback from it shows that the failure is over.
func TestAKnownFailureOutlastsAForcedReleaseAndItsRollback(t *testing.T) {
	tier.Costly.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		s.serveNew("first")
		s.reportOutcomes(true)
		failing := s.headline()
		second, _ := s.train("second", s.cfg.Schema, sendsPlainUpdates, withFewTrees)
		s.serveEverywhere(s.releaseAnyway(second.Held))
		s.wantAlert(overview.Baseline, "release 3 of job", "clearly worse", "measured for release 1")
		s.wantFailureOnNode(true)
		s.rollBackToFirst()
		if got := s.headline(); got != failing {
			s.t.Errorf("the headline is %s, want %s", got, failing)
		}
		s.wantAlert(overview.Baseline, "release 4 of job", "clearly worse", far)
		s.wantFailureOnNode(true)
	}, withManyVisits)
}
