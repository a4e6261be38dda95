package coordinator

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/coordinator/internal/monitor"
	"choir.example/internal/present/rollout"
	"choir.example/internal/protocol"
	"choir.example/internal/reasons"
	"choir.example/internal/state"
	"choir.example/internal/testutil/tier"
	choirv1 "choir.example/proto/choir/v1"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"
)

// toyReleases returns a state with releases 1 and 2, a deleted release 3, and a canary release for
// other nodes.
func toyReleases() *state.State {
	s, v := state.New(), []state.Variant{{Name: state.VariantFloat32, Published: true}}
	s.Releases["toy"] = []state.Release{{Model: "toy", Version: 1, Variants: v},
		{Model: "toy", Version: 2, Variants: v, Protocol: protocol.V2},
		{Model: "toy", Version: 3, Variants: v, Deleted: true},
		{Model: "toy", Version: 4, Variants: v, Canary: state.Canary{Percent: 10, After: 2}}}
	return s
}

func toyReport(version, offered uint64, reason string) *choirv1.NodeReport {
	return &choirv1.NodeReport{Predicts: true, Models: []*choirv1.ModelReport{
		{Model: "toy", Version: version, Offered: offered, Reason: reason}}}
}

func TestUptakeOfANode(t *testing.T) {
	protected := toyReport(2, 0, "")
	protected.Models[0].VerifiedOnly = true
	for _, c := range []struct {
		report *choirv1.NodeReport
		speaks uint32
		want   string
	}{
		{toyReport(2, 0, ""), 3, "2 current"},
		{toyReport(2, 0, "serves variant student"), 3, "2 current serves variant student"},
		{toyReport(1, 0, "serves variant student"), 3, "1 behind has not downloaded release 2"},
		{protected, 3, "2 (verified) current"},
		{toyReport(1, 2, ""), 3, "1 behind has not downloaded release 2"},
		{toyReport(0, 1, "of an older release"), 3, "none behind"},
		{toyReport(1, 2, "disk full"), 3, "1 blocked does not install release 2: disk full"},
		{toyReport(3, 0, ""), 3, "3 withdrawn"},
		{&choirv1.NodeReport{Predicts: true, Trouble: "roster"}, 3, "none blocked"},
		{&choirv1.NodeReport{}, 3, "none unused"},
		{reportOfOnly("other"), 3, "none unused is configured to serve other models only"},
		{reportOfOnly("other", "toy"), 3, "none behind"},
		{nil, 2, "unknown unknown no report"},
		{nil, 1, "unknown blocked does not install release 2: its version of choir is too old"},
	} {
		u := rolloutStatus(toyReleases(), "toy",
			&choirv1.NodeStatus{Name: "a", Present: true, Protocol: c.speaks, Report: c.report})
		if got := rollout.Release(u) + " " + u.State + " " + rollout.ExplainState(u); !strings.HasPrefix(got,
			c.want) {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}

// An older coordinator drops the cause field when it relays a node's report.
func TestABlockedUptakeHasTheCodeOfAnOlderSentence(t *testing.T) {
	report := toyReport(1, 2, reasons.New(reasons.DoesWorse).Sentence())
	u := rolloutStatus(toyReleases(), "toy", &choirv1.NodeStatus{Name: "a", Report: report})
	if code := reasons.Code(u.Cause.GetCode()); code != reasons.DoesWorse {
		t.Errorf("code %q, want %q", code, reasons.DoesWorse)
	}
}

// reportOfOnly returns the report of a node that fetches only the given models.
func reportOfOnly(models ...string) *choirv1.NodeReport {
	return &choirv1.NodeReport{Predicts: true, OnlyModels: models}
}

// Operators can read at one coordinator what a node reported to another.
func TestReportsReachOperators(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 3)
		node, began := f.enrol("a", "b")[0], time.Now().Add(-time.Second)
		if _, err := node.at("c1").Poll(f.ctx(), &choirv1.PollRequest{Roster: 1, WaitMs: 1,
			Protocol: protocol.Current,
			Report:   &choirv1.NodeReport{Version: "v7.7", Trouble: "<no roster>"}}); err != nil {
			t.Fatal(err)
		}
		var nodes []*choirv1.NodeStatus
		operators := f.operatorsAt("c2")
		f.eventually("c2 has the report", func() bool {
			reply, err := operators.ListNodes(f.ctx(), &choirv1.ListNodesRequest{})
			nodes = reply.GetNodes()
			return err == nil && nodes[0].Report.GetVersion() == "v7.7"
		})
		if a := nodes[0]; a.LastContactMs < began.UnixMilli() ||
			a.CertificateExpiresMs <= a.LastContactMs || nodes[1].Report != nil {
			t.Errorf("nodes: %v", nodes)
		}
		_, page := f.ask(f.browser("c2", f.operator), http.MethodGet, "/nodes")
		for _, want := range []string{"v7.7", "cannot install releases: &lt;no roster&gt;", "no report"} {
			if !strings.Contains(page, want) {
				t.Errorf("the console lacks %q: %s", want, page)
			}
		}
	})
}

// motleyFleet returns 5,000 nodes with different reports. Node i was last seen i minutes ago, and
// its certificate expires in i hours. Every second node is blocked.
func motleyFleet(s *state.State, now time.Time) (nodes []*choirv1.NodeStatus) {
	for i := range 5000 {
		n := &choirv1.NodeStatus{Name: fmt.Sprintf("n%04d", i),
			Report:               toyReport(uint64(i%2*(i+9)), 2, fmt.Sprintf("%0999d", i)),
			LastContactMs:        now.Add(-time.Duration(i) * time.Minute).UnixMilli(),
			CertificateExpiresMs: now.Add(time.Duration(i) * time.Hour).UnixMilli()}
		n.Report.Version = fmt.Sprint("v\xff", i)
		n.Present = i < 4000
		n.Uptake = []*choirv1.Uptake{rolloutStatus(s, "toy", n)}
		nodes = append(nodes, n)
	}
	return nodes
}

func TestFleetMetricsAreBounded(t *testing.T) {
	s, now, registry := toyReleases(), time.Now(), prometheus.NewRegistry()
	facts := monitor.Facts{State: s, Now: now}
	for _, n := range motleyFleet(s, now) {
		facts.Nodes = append(facts.Nodes, monitor.Node{NodeStatus: n})
	}
	registry.MustRegister(&fleetMetrics{now: time.Now, fetch: func() (*state.State, *monitor.Report) {
		return s, monitor.Assess(facts)
	}})
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series, sums := 0, map[string]float64{}
	for _, family := range families {
		for _, m := range family.Metric {
			series++
			sums[family.GetName()] += m.Gauge.GetValue()
			for _, label := range m.Label {
				if label.GetValue() == "away" {
					sums[family.GetName()+" away"] += m.Gauge.GetValue()
				}
			}
		}
	}
	if series != 68+18 {
		t.Errorf("%d series, want 68, and 18 for a model without figures", series)
	}
	for name, want := range map[string]float64{"nodes_blocked": 2500, "nodes_expiring": 48,
		"nodes_silent": 4999 - 60 + 4999 - 1440, "nodes_by_version": 5000, "nodes_by_release": 5000,
		"nodes_by_uptake": 5000, "canary": 1,
		"nodes_by_uptake away": 1000, "nodes_by_release away": 1000} {
		if got := sums["choir_coordinator_"+name]; got != want {
			t.Errorf("%s adds up to %v, want %v", name, got, want)
		}
	}
}

func TestCostlyFleetMetricsAreReused(t *testing.T) {
	// Prometheus scrapes eight times, every 15 seconds.
	for cost, want := range map[time.Duration]int{time.Millisecond: 8, 500 * time.Millisecond: 4,
		5 * time.Second: 2} {
		start, registry, looks := time.Now(), prometheus.NewRegistry(), 0
		now := start
		registry.MustRegister(&fleetMetrics{now: func() time.Time { return now },
			fetch: func() (*state.State, *monitor.Report) {
				looks, now = looks+1, now.Add(cost)
				return state.New(), monitor.Assess(monitor.Facts{State: state.New()})
			}})
		for i := range time.Duration(8) {
			now = start.Add(i * 15 * time.Second)
			if families, err := registry.Gather(); err != nil || len(families) == 0 {
				t.Fatalf("%d metrics, %v", len(families), err)
			}
		}
		if looks != want {
			t.Errorf("%d looks that take %v each, want %d", looks, cost, want)
		}
	}
}

func TestListOfNodesFitsAMessage(t *testing.T) {
	for _, paged := range []bool{true, false} {
		reply := &choirv1.ListNodesReply{Nodes: motleyFleet(toyReleases(), time.Now())}
		truncateNodes(reply, paged)
		last := reply.Nodes[len(reply.Nodes)-1]
		if proto.Size(reply) > 4<<20 || (reply.NextPageToken == last.Name) != paged ||
			(last.Report != nil) != paged || (last.Name == "n4999") == paged {
			t.Errorf("paged %v: %d bytes up to %s, token %q", paged, proto.Size(reply), last.Name,
				reply.NextPageToken)
		}
	}
}

func TestRestingJobNamesItsCanary(t *testing.T) {
	spec, err := proto.Marshal(testJob(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	s, j := toyReleases(), &state.Job{Spec: spec, State: state.JobRunning, Wakes: 1,
		Rounds: []*state.Round{{}}}
	if got := canaryNote(s, j).String(); !strings.HasSuffix(got,
		"keep release 2 until an operator runs choir model promote toy") {
		t.Errorf("with a canary: %q", got)
	}
	s.Releases["toy"][3].Canary = state.Canary{}
	if got := canaryNote(s, j); got != nil {
		t.Errorf("after its promotion: %q", got)
	}
}

// Every coordinator shows a node outside its training hours as resting. A node that is switched off
// is not shown as resting.
func TestRestingNodeIsNotAway(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := startFederation(t, 2)
		c1, c2 := f.enrol("a")[0].at("c1"), f.operatorsAt("c2")
		for _, c := range []struct {
			poll             *choirv1.PollRequest
			silence          time.Duration
			present, resting bool
		}{
			{&choirv1.PollRequest{Resting: true}, 0, false, true},
			{&choirv1.PollRequest{}, 0, true, false},
			{&choirv1.PollRequest{Resting: true, Leaving: true}, 0, false, false},
			{&choirv1.PollRequest{Resting: true}, time.Minute, false, false},
		} {
			heard(t, "a polls", func() (*choirv1.PollReply, error) { return c1.Poll(f.ctx(), c.poll) })
			time.Sleep(c.silence)
			n := heard(t, "nodes are listed", func() (*choirv1.ListNodesReply, error) {
				return c2.ListNodes(f.ctx(), &choirv1.ListNodesRequest{})
			}).Nodes[0]
			if n.Present != c.present || n.Resting != c.resting {
				t.Errorf("%v after {%v}: present %v, resting %v", c.silence, c.poll, n.Present, n.Resting)
			}
		}
	})
}
