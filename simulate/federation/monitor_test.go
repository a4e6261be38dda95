package federation

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/job"
	"choir.example/internal/present/overview"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

func (s *shops) overview() *choirv1.Overview {
	o, err := choirv1.NewMonitoringClient(&failoverConn{s.Federation}).GetOverview(s.t.Context(),
		&choirv1.OverviewRequest{})
	s.must(err)
	return o
}

// wantAlert checks that the alerts of a kind contain the given texts, or that there is no such
// alert if no text is given.
func (s *shops) wantAlert(kind string, texts ...string) {
	s.t.Helper()
	o, got := s.overview(), ""
	for _, c := range o.Concerns {
		if c.Kind == kind {
			got += c.Text + ": " + c.Cure
		}
	}
	if len(texts) == 0 && got != "" ||
		slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(got, text) }) {
		s.t.Fatalf("want %s alert %q in %v", kind, texts, o)
	}
}

func withParties(n uint32) func(*job.Description) {
	return func(d *job.Description) { d.Parties, d.Protocol, d.MaxAttempts, d.Rounds = n, 5, 1, 2 }
}

func (s *shops) dropTable(name string) {
	_, err := s.Node(name).Tables().Drop(s.cfg.Schema.Name)
	s.must(err)
}

// table returns a node's table, creating it if necessary.
func (s *shops) table(name string) *store.Store {
	table, err := s.Node(name).Tables().SetSchema("", s.cfg.Schema)
	s.must(err)
	return table
}

func (s *shops) importVisits(name string) {
	_, err := s.table(name).Import(s.t.Context(), visitsFile(s, false), node.Source{Name: "visits"})
	s.must(err)
}

func TestTrainingWaitsForAPartysRows(t *testing.T) {
	tier.Costly.Require(t)
	for name, protect := range map[string]func(*job.Description){
		"plain": func(*job.Description) {}, "masked": withMasks,
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 5, func(s *shops) {
				s.dropTable(far)
				s.table(far) // the table exists, but is empty
				s.takeOffline(NodeName(4))
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, protect, withParties(5))})
				time.Sleep(2 * time.Minute)
				s.untilReason(0, "4 of 5 parties are ready", NodeName(4))
				s.restart(NodeName(4), false, 0)
				time.Sleep(time.Hour)
				s.wantAlert(overview.Stalled, "4 of 5 parties are ready", far)
				if j := s.job("job"); j.FailedRuns > 0 || len(j.Rounds) > 2 {
					s.t.Fatal(describe(j))
				}
				s.importVisits(far)
				if j := s.rests(); j.Release != 1 || j.Variants[0].Evaluation.Nodes != 5 {
					s.t.Fatal(describe(j))
				}
				s.wantAlert(overview.Stalled)
				s.wantAlert(overview.Excluded)
				if name == "plain" { // later runs need only the minimum cohort
					s.StopNode(far)
					s.rests()
					s.restart(far, false, 0)
				}
				s.stopJob()
			})
		})
	}
}

// The fourth party is offline or has no rows. It gets no fixed set if it comes after all.
func TestLoweringPartiesStartsTraining(t *testing.T) {
	tier.Long.Require(t)
	for _, offline := range []bool{true, false} {
		t.Run(fmt.Sprint("offline=", offline), func(t *testing.T) {
			withShops(t, 1, 1, 4, func(s *shops) {
				spec := func(parties uint32) *choirv1.JobSpec {
					return s.recurring(s.cfg.Schema, withMasks, withParties(parties),
						func(d *job.Description) { d.Every = 24 * time.Hour })
				}
				s.dropTable(far)
				if offline {
					s.takeOffline(far)
				}
				s.send(&choirv1.SubmitJobRequest{Spec: spec(4)})
				time.Sleep(2 * time.Minute)
				s.wantAlert(overview.Stalled, "3 of 4 parties are ready", "choir job update job")
				s.send(&choirv1.SubmitJobRequest{Update: spec(3)})
				s.serves(NodeName(1), 1, time.Minute)
				s.wantAlert(overview.Stalled)
				s.restart(far, false, 0)
				s.importVisits(far)
				time.Sleep(time.Minute)
				s.wantAlert(overview.Excluded, far+": not in any fixed set")
			})
		})
	}
}

// A party is online and has rows, but its policy fits no group.
func TestStatusNamesAFirstRoundThatKeepsFailing(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 4, func(s *shops) {
		s.nodes[far].config.Policy.MaxShare = .05
		s.restart(far, false, 0)
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, withMasks, withParties(4))})
		time.Sleep(2 * time.Minute)
		s.wantAlert(overview.Stalled, "cannot complete its first round", far)
		s.nodes[far].config.Policy.MaxShare = 0
		s.restart(far, false, 0)
		s.serves(far, 1, 2*time.Minute)
		s.stopJob()
	})
}

func TestARunWaitsForItsFixedSet(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 4, func(s *shops) {
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, withMasks, withParties(4))})
		before := s.rests()
		s.StopNode(far)
		time.Sleep(3 * updatedEvery)
		s.wantAlert(overview.Stalled, "cannot publish a release", far)
		if j := s.untilReason(0, far); len(j.Rounds) != len(before.Rounds) || j.FailedRuns > 0 {
			s.t.Fatal(describe(j))
		}
		s.restart(far, false, 0)
		s.rests()
		s.wantAlert(overview.Stalled)
		s.stopJob()
	})
}

// The labels become random, which no run can learn, and then return to their rule.
func TestAMaskedJobIsMonitored(t *testing.T) {
	tier.Costly.Require(t)
	visits := func(s *shops, random bool) {
		for _, name := range s.Nodes() {
			file := bytes.NewBufferString("x,z,bought\n")
			for range 700 {
				x, z := s.rng.Float64(), s.rng.Float64()
				y := x > z+.2*s.rng.NormFloat64()
				fmt.Fprintf(file, "%f,%f,%t\n", x, z, y != (random && s.rng.IntN(2) == 0))
			}
			_, err := s.Node(name).Store().Import(s.t.Context(), file,
				node.Source{Name: fmt.Sprint(s.rng.Uint64())})
			s.must(err)
		}
	}
	for name, family := range map[string]func(*job.Description){
		"network": func(*job.Description) {}, "trees": withTrees,
	} {
		t.Run(name, func(t *testing.T) {
			withShops(t, 1, 1, 3, func(s *shops) {
				visits(s, false)
				s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, withMasks, family)})
				s.rests()
				visits(s, false)
				s.wantMonitored()
				visits(s, true)
				s.rests()
				s.wantAlert(overview.Quality, "AUC of release")
				visits(s, false)
				visits(s, false)
				s.rests()
				s.wantMonitored()
				s.stopJob()
			})
		})
	}
}

// wantMonitored checks that the next run measures the served model, and finds no drop.
func (s *shops) wantMonitored() {
	s.t.Helper()
	s.rests()
	s.wantAlert(overview.Quality)
	m := s.overview().Models[0]
	if m.Live == nil || m.LiveNodes != 3 || strings.Contains(m.Blind, "not be detected") {
		s.t.Fatal(m)
	}
}

func TestAMaskedBasketJobIsMonitored(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 3, func(s *shops) {
		s.importBaskets(300, 4, 9000)
		s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, withMasks,
			func(d *job.Description) { d.Recommend, d.Protocol = model.RecommendBaskets, 5 })})
		s.rests()
		s.importBaskets(300, 4, 9020)
		s.wantMonitored()
		s.importBaskets(300, 1, 9040) // customers now buy at random
		s.rests()
		s.wantAlert(overview.Quality, "NDCG")
		s.stopJob()
	}, withPurchases)
}

func TestPartiesHasARange(t *testing.T) {
	tier.Long.Require(t)
	withShops(t, 1, 1, 2, func(s *shops) {
		_, err := s.Operator().SubmitJob(s.t.Context(),
			&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, withParties(65537))})
		if !strings.Contains(fmt.Sprint(err), "parties is 65537") {
			s.t.Error(err)
		}
	})
}
