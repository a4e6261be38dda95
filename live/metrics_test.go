//go:build linux

package live_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"choir.example/internal/testutil/freeport"
	"choir.example/internal/testutil/tier"
)

// series holds a process's metric samples, keyed by name and labels in Prometheus format.
type series map[string]float64

func (s *site) metrics(name string) series {
	s.t.Helper()
	code, body, err := s.health(name, "/metrics")
	if err != nil || code != http.StatusOK {
		s.t.Fatalf("%s /metrics: %d %v", name, code, err)
	}
	return metricSamples(s.t, body)
}

func metricSamples(t testing.TB, body string) series {
	t.Helper()
	out := series{}
	for line := range strings.Lines(body) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		at := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseFloat(strings.TrimSpace(line[at+1:]), 64)
		if err != nil {
			t.Fatalf("%q: %v", line, err)
		}
		out[line[:at]] = value
	}
	return out
}

// selector matches a metric and its labels in an expression.
var selector = regexp.MustCompile(`\b((?:choir|go|process)_[a-z0-9_]+)(?:\{([^}]*)\})?`)

// has reports whether a process has a series that matches a selector. It checks only equality
// matchers.
func (m series) has(name, labels string) bool {
	for s := range m {
		found := s == name || strings.HasPrefix(s, name+"{")
		for label := range strings.SplitSeq(labels, ",") {
			found = found && (strings.Contains(label, `~"`) || strings.Contains(s, label))
		}
		if found {
			return true
		}
	}
	return false
}

// Every series used by the alerts and the dashboard exists before its first event, because
// Prometheus misses the first increment of a counter that appears with that event. After a job, all
// processes that count an event agree, and a restart does not count anything twice.
func TestMetrics(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	all := s.metrics("c1")
	for name, value := range s.metrics("n1") {
		all[name] = value
	}
	s.submit("purchase", small(3))
	eventually(t, tier.Timeout, "the job is there", func() error {
		if m := s.metrics("c1"); !m.has("choir_coordinator_job_round", `name="purchase"`) {
			return fmt.Errorf("%d series", len(m))
		}
		return nil
	})
	all["choir_coordinator_job_round"] = 1
	for _, name := range []string{"failed_runs", "overdue_seconds"} { // only for recurring jobs
		all["choir_coordinator_job_"+name] = 1
	}
	all["choir_node_predictions_total"] = 1 // labelled by model, and there is no model yet
	s.ended("purchase", tier.Timeout)
	eventually(t, tier.Timeout, "alerts are counted from the release on", func() error {
		if m := s.metrics("n1"); !m.has("choir_node_alerts_total", `model="purchase"`) {
			return fmt.Errorf("%d series", len(m))
		}
		return nil
	})
	all["choir_node_alerts_total"] = 1
	for _, by := range []string{"release", "uptake"} { // also labelled by model
		if name := "choir_coordinator_nodes_by_" + by; s.metrics("c1").has(name, "") {
			all[name] = 1
		}
	}
	// The series of live metrics need outcomes, so package coordinator tests them.
	for _, name := range []string{"live", "promised", "live_rows", "live_nodes"} {
		all["choir_coordinator_model_"+name] = 1
	}
	for _, expr := range append(expressions(t, ""), expressions(t, "node-")...) {
		for _, m := range selector.FindAllStringSubmatch(expr, -1) {
			if !all.has(m[1], m[2]) {
				t.Errorf("nobody exposes %s, which is asked for in\n%s", m[0], expr)
			}
		}
	}
	s.nothingWaits("purchase")
	s.addUp()
	if code := s.procs["c2"].stop(t); code != 0 {
		t.Errorf("c2: exit %d after SIGTERM", code)
	}
	s.again("c2")
	s.ready("c2")
	for name, value := range s.metrics("c2") {
		if strings.HasPrefix(name, "choir_coordinator_rounds_total") && value != 0 {
			t.Errorf("after a restart c2 counts old rounds: %s %v", name, value)
		}
	}
}

// addUp compares the counters of all processes with the rounds and receipts of the only job.
func (s *site) addUp() {
	s.t.Helper()
	rounds := map[string]float64{}
	j, err := s.job("purchase")
	if err != nil {
		s.t.Fatal(err)
	}
	for _, r := range j.Rounds {
		rounds[r.State]++
	}
	counted, committed, givenUp, receipts := 0.0, 0.0, 0.0, 0.0
	for _, n := range []string{"n1", "n2", "n3"} {
		counted += s.metrics(n)[`choir_node_updates_total{outcome="counted"}`]
		for _, u := range s.sent(n) {
			if u.Outcome == "counted" {
				receipts++
			}
		}
	}
	for _, c := range coordinators {
		m := s.metrics(c)
		committed += m[`choir_coordinator_updates_total{outcome="committed"}`]
		givenUp += m[`choir_coordinator_updates_total{outcome="given_up"}`]
		for _, end := range []string{"closed", "abandoned"} {
			seen := 0.0
			for _, kind := range []string{"statistics", "train", "evaluate"} {
				seen += m[fmt.Sprintf(`choir_coordinator_rounds_total{end=%q,kind=%q}`, end, kind)]
			}
			if seen != rounds[end] {
				s.t.Errorf("%s counts %v rounds that were %s, and there are %v", c, seen, end, rounds[end])
			}
		}
		eventually(s.t, tier.Timeout, c+" learns of the nodes that poll others", func() error {
			if present := s.metrics(c)["choir_coordinator_nodes_present"]; present != 3 {
				return fmt.Errorf("it sees %v nodes, and 3 are there", present)
			}
			return nil
		})
	}
	// A batch whose result is unknown is abandoned, for example when the leader changes. Its
	// updates may still have been counted.
	if rounds["closed"] == 0 || receipts == 0 || counted != receipts || committed > receipts ||
		committed+givenUp < receipts {
		s.t.Errorf("in %v closed rounds there are %v receipts; the nodes count %v, the coordinators %v",
			rounds["closed"], receipts, counted, committed)
	}
}

// expressions returns the Prometheus expressions in the alert and dashboard files in
// deploy/monitoring whose names start with prefix.
func expressions(t testing.TB, prefix string) (out []string) {
	t.Helper()
	dir := filepath.Join("..", "deploy", "monitoring")
	alerts := read(t, filepath.Join(dir, prefix+"alerts.yaml"))
	for _, m := range regexp.MustCompile(`(?m)^        expr: (?:>-\n((?:          .*\n)+)|(.*)\n)`).FindAllStringSubmatch(alerts, -1) {
		out = append(out, m[1]+m[2])
	}
	if want := strings.Count(alerts, "- alert:"); len(out) != want || want == 0 {
		t.Fatalf("%d expressions of %d alerts", len(out), want)
	}
	var dashboard struct {
		Panels []struct {
			Title   string
			Targets []struct{ Expr string }
		}
	}
	b, err := os.ReadFile(filepath.Join(dir, prefix+"dashboard.json"))
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(b)).Decode(&dashboard)
	}
	if err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("dashboard: %d panels, %v", len(dashboard.Panels), err)
	}
	for _, p := range dashboard.Panels {
		if len(p.Targets) == 0 {
			t.Errorf("panel %s asks nothing", p.Title)
		}
		for _, target := range p.Targets {
			out = append(out, target.Expr)
		}
	}
	return out
}

// A collector on another machine gets the metrics from a dedicated listener, using the token in the
// configuration.
func TestRemoteMetrics(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := stopped(t)
	const token = "a token that is used in tests only"
	write(t, s.path("metrics.token"), token+"\n")
	for _, name := range []string{"c1", "n1"} {
		file := s.path(name + ".yaml")
		plain := read(t, file)
		address := freeport.Address(t)
		write(t, file, plain+"\nmetrics: {listen: "+address+"}\n")
		command := map[string]string{"c1": "coordinator", "n1": "node"}[name]
		s.refuses("metrics: token_file is missing", command, "--config", name+".yaml")
		write(t, file, plain+"\nmetrics: {listen: "+address+", token_file: metrics.token}\n")
		s.again(name)
		eventually(t, tier.Timeout, name+" answers", func() error {
			if !s.procs[name].running() {
				return errEnded
			}
			code, _, err := get("http://" + address + "/metrics")
			if err == nil && code != http.StatusUnauthorized {
				err = fmt.Errorf("%w: without the token it says %d", errEnded, code)
			}
			return err
		})
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/metrics",
			nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("Authorization", "Bearer "+token)
		reply, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		var body bytes.Buffer
		_, err = body.ReadFrom(reply.Body)
		_ = reply.Body.Close()
		if err != nil || reply.StatusCode != http.StatusOK ||
			!metricSamples(t, body.String()).has("choir_build_info", "") {
			t.Errorf("%s: %d %v\n%.500s", name, reply.StatusCode, err, body.String())
		}
	}
}
