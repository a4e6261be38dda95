package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// What a node reports to one coordinator is visible at another, even after a restart, until the
// node is revoked.
func TestConditionsReachTheOverview(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		node := f.enrol("a")[0]
		reply, err := node.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, WaitMs: 1,
			Protocol: protocol.Current, Versions: map[string]uint64{"unknown": 1},
			Report: &choirv1.NodeReport{}, Condition: &choirv1.Condition{DiskLow: true}})
		if err != nil || !reply.Figures || !slices.Equal(reply.ProtectedModels, []string{"unknown"}) {
			t.Fatal(reply, err)
		}
		shows := func(at, want string) {
			t.Helper()
			client := choirv1.NewMonitoringClient(f.connect(at, f.operator))
			f.eventually(at+" shows "+want, func() bool {
				o, err := client.GetOverview(f.ctx(), &choirv1.OverviewRequest{})
				var kinds []string
				for _, c := range o.GetConcerns() {
					if c.Kind != overview.Certificate { // test certificates are always about to expire
						kinds = append(kinds, c.Kind)
					}
				}
				return err == nil && strings.Join(kinds, " ") == want
			})
		}
		shows("c2", "disk")
		time.Sleep(time.Minute) // give c1 time to save the conditions
		c1 := f.kill("c1")
		shows("c3", "coordinator")
		f.restart(c1)
		shows("c3", "disk")
		_, err = f.operators().RevokeNode(f.ctx(), &choirv1.RevokeNodeRequest{Name: "a"})
		if err != nil {
			t.Fatal(err)
		}
		shows("c2", "")
	})
}

func TestReleaseAgeExcludesTheTrainingTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		f.agreed()
		nodes := f.enrol("a", "b")
		f.submit(testJob(t, 1))
		time.Sleep(10 * time.Second) // virtual time
		before := time.Now().UnixMilli()
		f.finish(nodes)
		after := time.Now().UnixMilli()
		time.Sleep(10 * time.Second)
		o, err := choirv1.NewMonitoringClient(f.connect("c1", f.operator)).GetOverview(f.ctx(),
			&choirv1.OverviewRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if got := o.Models[0].ReleasedMs; got < before || got > after {
			t.Errorf("released at %d, want between %d and %d", got, before, after)
		}
		if m := o.Models[0]; m.LastRunMs != m.ReleasedMs {
			t.Errorf("last run at %d, want %d", m.LastRunMs, m.ReleasedMs)
		}
	})
}

// Node b enrols and never polls, so node a is the only one that trains.
func TestANodeThatNeverStartsIsExcluded(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 1)
		nodes := f.enrol("a", "b")
		a, c1 := nodes[0], f.member("c1")
		wantExcluded := func(want ...string) {
			t.Helper()
			var got []string
			for _, c := range c1.overview(f.ctx(), c1.replica.State()).Concerns {
				if c.Kind == overview.Excluded {
					got = append(got, c.Nodes...)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q are excluded, want %q", got, want)
			}
		}
		time.Sleep(2 * time.Minute)
		f.submit(testJob(t, 2))
		a.answer("c1", a.poll("c1"), 0)
		wantExcluded()
		a.answer("c1", a.poll("c1"), 1000)
		f.wait("c1", "a round", func(s *state.State) bool { return s.Jobs["job"].Trained == 1 })
		wantExcluded("b")
		c1.presence.BeginCall("b")()
		wantExcluded()
	})
}

// BenchmarkOverview uses 5,000 nodes with 56 metrics per model, and three coordinators with real
// connections. Between overviews, either all conditions change or none does.
func BenchmarkOverview(b *testing.B) {
	for _, models := range []int{1, 5, 30} {
		f := newFederation(b, loopback{b}).found(3)
		c1, s := f.member("c1"), withModels(b, f.member("c1").replica.State(), models)
		random := rand.New(rand.NewPCG(1, 2))
		tell := func() {
			for i := range 5000 {
				name, p := fmt.Sprint("n", i), f.member(fmt.Sprint("c", 1+i%3)).presence
				s.Nodes[name] = state.Node{}
				req := pollWithFigures(models, random)
				p.BeginPoll(b.Context(), name, req)()
				p.NoteCondition(b.Context(), name, req)
				p.NoteReport(b.Context(), name, req.Report, time.Now().Add(100*time.Hour))
			}
		}
		for _, changed := range []bool{true, false} {
			b.Run(fmt.Sprintf("models=%d/changed=%v", models, changed), func(b *testing.B) {
				for b.Loop() {
					if changed {
						b.StopTimer()
						tell()
						b.StartTimer()
					}
					o := c1.overview(b.Context(), s)
					if m := o.Models[0]; m.LiveNodes != 5000 || m.Serving != 5000 {
						b.Fatal(m.LiveNodes, m.Serving, o.Concerns)
					}
					b.ReportMetric(float64(proto.Size(o)), "B/overview")
				}
			})
		}
		f.stop()
	}
}

// withModels returns a copy of a state without nodes, and with one release of each model.
func withModels(t testing.TB, base *state.State, models int) *state.State {
	s := state.New()
	s.Cluster, s.Coordinators = base.Cluster, base.Coordinators
	spec, _ := proto.Marshal(testJob(t, 1))
	s.Jobs["job"] = &state.Job{Name: "job", Spec: spec, State: state.JobFinished}
	for i := range models {
		name := fmt.Sprintf("m%02d", i)
		s.Releases[name] = []state.Release{{Model: name, Version: 1, Job: "job",
			Variants: []state.Variant{{Published: true}}}}
	}
	return s
}

func pollWithFigures(models int, random *rand.Rand) *choirv1.PollRequest {
	req := &choirv1.PollRequest{Protocol: protocol.Current, Condition: &choirv1.Condition{},
		Report: &choirv1.NodeReport{Predicts: true}}
	for i := range models {
		m := &choirv1.ModelCondition{Model: fmt.Sprintf("m%02d", i), Metric: "auc"}
		for ago := uint32(livequality.MaxPoints); ago > 0; ago-- {
			livequality.AddPoint(m, livequality.DayOf(time.Now())-ago,
				livequality.NewScore("auc", .8+.02*random.NormFloat64(), 500, 100))
		}
		req.Condition.Models = append(req.Condition.Models, m)
		req.Report.Models = append(req.Report.Models, &choirv1.ModelReport{Model: m.Model, Version: 1})
	}
	return req
}
