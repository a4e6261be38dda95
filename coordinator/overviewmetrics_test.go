package coordinator

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"
)

// troubledFleetMetrics returns the lines of a Prometheus scrape after a recurring job has published
// a release. Node a reports live metrics, b has every kind of problem, c is outside its training
// hours and withholds its metrics, d has never called, and e is revoked. The nodes poll one
// coordinator, and the other is scraped.
func troubledFleetMetrics(t *testing.T) (lines []string) {
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 2)
		a := f.enrol("a")[0]
		f.wait("c1", "protocol 2", func(s *state.State) bool { return s.Speaks() >= 2 })
		spec := testJob(t, 1)
		spec.EveryMs, spec.EveryRounds = 86400e3, 1
		f.submit(spec)
		a.answer("c1", a.poll("c1"), 0)
		a.answer("c1", a.poll("c1"), 1000)
		measure := a.poll("c1")
		p := a.payload(measure, 0)
		for i := range p.Evaluations {
			p.Evaluations[i] = graded(true)
		}
		a.deliver("c1", measure, p)
		f.wait("c2", "a release", func(s *state.State) bool {
			_, ok := s.Newest(spec.Model)
			return ok
		})
		tell := func(n *testNode, req *choirv1.PollRequest) {
			req.Roster, req.WaitMs, req.Protocol = 1, 1, protocol.Current
			heard(t, "a poll", func() (*choirv1.PollReply, error) { return n.at("c1").Poll(f.ctx(), req) })
		}
		others := f.enrol("b", "c", "d", "e")
		_, err := f.operators().RevokeNode(f.ctx(), &choirv1.RevokeNodeRequest{Name: "e"})
		if err != nil {
			t.Fatal(err)
		}
		f.wait("c2", "e is revoked", func(s *state.State) bool { return s.Nodes["e"].Revoked })
		tell(a, &choirv1.PollRequest{Report: toyReport(1, 0, ""), Condition: &choirv1.Condition{
			Models: []*choirv1.ModelCondition{{Model: spec.Model, Metric: "auc",
				Days: []uint32{livequality.DayOf(time.Now())}, Rows: []uint32{120}, Weights: []uint32{30},
				Values: []float32{.75}}}}})
		tell(others[0], &choirv1.PollRequest{
			Report: &choirv1.NodeReport{Trouble: reasons.New(reasons.SawFork).Sentence(),
				Damage: "the node's data is damaged"},
			Condition: &choirv1.Condition{DiskLow: true, Tables: []*choirv1.TableCondition{
				{Table: "orders", RefusedMs: 1, Refusal: "bad rows", StillRefused: true}}}})
		tell(others[1], &choirv1.PollRequest{Resting: true, Report: &choirv1.NodeReport{},
			Condition: &choirv1.Condition{Withheld: "its rows are protected"}})
		c2 := f.member("c2")
		c2.metrics.observe(c2.Coordinator) // as if it had a metrics listener
		lines = strings.Split(healthPage(c2, "/metrics"), "\n")
	})
	return lines
}

func TestMetricsOfTheOverview(t *testing.T) {
	t.Parallel()
	lines := troubledFleetMetrics(t)
	for _, want := range []string{
		`model_live{metric="auc",model="toy"} 0.75`,
		`model_promised{metric="auc",model="toy"} 1`,
		`model_live_rows{model="toy"} 120`,
		`model_live_nodes{model="toy"} 1`,
		`concerns{kind="fork",severity="critical"} 1`,
		`concerns{kind="fork",severity="warning"} 0`,
		`concerns{kind="import",severity="warning"} 1`,
		`concerns{kind="drift",severity="warning"} 0`,
		`nodes_by_state{state="present"} 2`,
		`nodes_by_state{state="resting"} 1`,
		`nodes_by_state{state="away"} 1`,
		`nodes_by_state{state="blind"} 2`,
		`nodes_by_state{state="damaged"} 1`,
		`nodes_by_state{state="disk_low"} 1`,
		`nodes_by_state{state="not_ready"} 1`,
		`nodes_by_state{state="saw_fork"} 1`,
	} {
		if !slices.Contains(lines, "choir_coordinator_"+want) {
			name, _, _ := strings.Cut(want, "} ")
			t.Errorf("no line %s in %q", want, slices.DeleteFunc(slices.Clone(lines),
				func(line string) bool { return !strings.Contains(line, name) }))
		}
	}
}

// Coordinators export every metric that the main alerts and dashboard use, with the labels that
// they query.
func TestAlertsAndDashboardNeedOnlyCoordinators(t *testing.T) {
	t.Parallel()
	lines := troubledFleetMetrics(t)
	selector := regexp.MustCompile(`\b((?:choir|go|process)_\w+)(\{[^}]*\})?`)
	matcher := regexp.MustCompile(`(\w+)=~?\\?"([^"\\]*)`)
	exports := func(name, label string) bool {
		return slices.ContainsFunc(lines, func(line string) bool {
			return (strings.HasPrefix(line, name+" ") || strings.HasPrefix(line, name+"{")) &&
				strings.Contains(line, label)
		})
	}
	for _, file := range []string{"alerts.yaml", "dashboard.json"} {
		text, err := os.ReadFile("../deploy/monitoring/" + file)
		asked := selector.FindAllStringSubmatch(string(text), -1)
		if len(asked) == 0 {
			t.Errorf("%s names no metric: %v", file, err)
		}
		for _, m := range asked {
			labels := []string{""}
			for _, l := range matcher.FindAllStringSubmatch(m[2], -1) {
				for value := range strings.SplitSeq(l[2], "|") {
					labels = append(labels, l[1]+`="`+value+`"`)
				}
			}
			for _, label := range labels {
				if !exports(m[1], label) {
					t.Errorf("%s: no coordinator exports %s{%s}", file, m[1], label)
				}
			}
		}
	}
}
