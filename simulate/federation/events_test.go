package federation

import (
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/job"
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/protocol"
	"choir.example/internal/testutil/browsing"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node"
	choirv1 "choir.example/proto/choir/v1"
)

func withEvents(s *shops, cfg *FederationConfig) {
	schema, err := browsing.Schema(40)
	s.must(err)
	cfg.Schema, cfg.WriteCSV = schema, func(w io.Writer, _ []schemas.Row) error {
		_, err := io.WriteString(w, "at,session,customer,kind,item,term\n900000000,first,,view,1,\n")
		return err
	}
}

func (s *shops) importEvents(shop *browsing.Shop, visits int) {
	for _, name := range s.Nodes() {
		_, err := s.Node(name).Store().Import(s.t.Context(), strings.NewReader(shop.CSV(visits)),
			node.Source{Name: "events.csv"})
		s.must(err)
	}
}

// trainOnEvents submits a recurring job, and returns its first release with its metrics.
func (s *shops) trainOnEvents(change func(*job.Description)) (*model.Model, *metricfmt.Baskets) {
	s.send(&choirv1.SubmitJobRequest{Spec: s.recurring(s.cfg.Schema, change,
		func(d *job.Description) {
			d.Recommend, d.Protocol = model.RecommendEvents, protocol.Floor
		})})
	s.leavesOut(s.rests(), 0)
	r, err := s.Operator().GetRelease(s.t.Context(), &choirv1.ReleaseRequest{Model: "job"})
	s.must(err)
	blob, err := s.Blob(s.t.Context(), r.Variants[0].Blob)
	s.must(err)
	m, err := model.Decode(blob)
	s.must(err)
	return m, metricfmt.StandingOfModel(s.overview().Models[0]).Baskets
}

// followsEvents checks the later runs of the job and, if nodes report them, its live metrics.
func (s *shops) followsEvents(shop *browsing.Shop, live bool) {
	s.serves(far, 1, time.Minute)
	if status := s.rests(); status.Release != 1 {
		s.t.Errorf("the same events gave release %d", status.Release)
	}
	shop.Searches = 6 // a new search box is no reason for an alert
	s.importEvents(shop, 30)
	if status := s.rests(); status.Release != 2 {
		s.t.Errorf("new events gave release %d: %s", status.Release, status.Reason)
	}
	if live {
		s.until("live metrics", 2*time.Hour, func() bool {
			time.Sleep(time.Minute)
			return s.overview().Models[0].LiveNodes == 3
		})
		m := s.overview().Models[0]
		if scorecard.LogOfFigures(m.LiveBaselines) != scorecard.EventLog || m.Live.Millionths < 5e5 {
			s.t.Errorf("live metrics %v, with baselines %v", m.Live, m.LiveBaselines)
		}
	}
	if alerts := s.overview().Concerns; len(alerts) > 0 {
		s.t.Errorf("ordinary events raised %v", alerts)
	}
}

// Masks change neither the model nor its metrics, and no search term changes the model.
func TestEventJob(t *testing.T) {
	tier.Long.Require(t)
	plain := func(*job.Description) {}
	runs := []struct {
		name, term string
		protect    func(*job.Description)
		model      *model.Model
		metrics    *metricfmt.Baskets
	}{{name: "plain", term: "socks", protect: plain},
		{name: "masked", term: "socks", protect: withMasks},
		{name: "other terms", term: "red hat ", protect: plain}}
	finished := t.Run("runs", func(t *testing.T) {
		for i := range runs {
			t.Run(runs[i].name, func(t *testing.T) {
				withShops(t, 1, 1, 3, func(s *shops) {
					run := &runs[i]
					shop := &browsing.Shop{Rand: rand.New(rand.NewPCG(1, 1)), Time: 9e8, First: 1, Step: 3,
						Searches: 1, Term: run.term}
					s.importEvents(shop, 200)
					run.model, run.metrics = s.trainOnEvents(run.protect)
					if run.term == "socks" {
						s.followsEvents(shop, run.name == "plain")
					}
					s.stopJob()
				}, withEvents)
			})
		}
	})
	if !finished || runs[0].model == nil || runs[1].model == nil || runs[2].model == nil {
		return
	}
	for _, run := range runs[1:] {
		if !slices.Equal(run.model.Params, runs[0].model.Params) {
			t.Errorf("%s: the model differs from the plain one", run.name)
		}
	}
	b := runs[0].metrics
	lines := b.Lines("plain")
	if masked := runs[1].metrics.Lines("plain"); !slices.Equal(lines, masked) {
		t.Errorf("plain metrics %q, masked %q", lines, masked)
	}
	if b.Verdict != scorecard.Better || b.New.Served < .7 || b.Purchases.Served < .9 ||
		b.New.Events == 0 || b.New.Events >= b.Next.Events ||
		b.Next.Events+b.Purchases.Events != b.All.Events {
		t.Errorf("verdict %s on %q", b.Verdict, lines)
	}
}
