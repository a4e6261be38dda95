package auditreport

import (
	"encoding/json"
	"strings"
	"testing"

	"choir.example/privacy/audit"
)

// The policy forbids metrics from January 5 to 9: first by a cap, then by required masks.
func TestOutsideRoundsFollowsThePolicy(t *testing.T) {
	january := func(day int64) audit.Record { return &audit.Dated{TimeMS: (day - 1) * 24 * 3600e3} }
	records := append(baseRecords(),
		&audit.BatchAccepted{Job: "plain", Accepted: []audit.Accepted{{Node: "b"}}},
		&audit.BatchAccepted{Job: "private", Accepted: []audit.Accepted{{Node: "a"}}},
		january(5), &audit.Decision{Action: audit.DecidePolicy, Epsilon: "3", Delta: "1e-05"},
		january(7), &audit.Decision{Action: audit.DecidePolicy, Masks: audit.Masks{HideAmong: 2}},
		january(8), &audit.Decision{Action: audit.DecidePolicy, Required: true},
		january(9), &audit.Decision{Action: audit.DecidePolicy, LiftsMasks: true})
	const (
		sent = "Metrics: Outside rounds, nodes were allowed to send live metrics, drift, import times " +
			"and canary counts"
		one   = " Reporting stopped on 1 node after a masked or differentially private round.\n"
		never = "Metrics: The policy prohibited nodes from sending live metrics"
	)
	for _, c := range []struct {
		from, to, want string
		changes        int
	}{
		{"", "1970-01-03", sent + ".\n", 0},
		{"", "1970-01-04", sent + "." + one, 0},
		{"1970-01-05", "1970-01-05", sent + " for part of the period." + one, 1},
		{"1970-01-06", "1970-01-06", never, 1}, // a day without records
		{"1970-01-06", "1970-01-08", never, 1},
		{"1970-01-09", "", sent + " for part of the period." + one, 2},
		{"1970-01-10", "", sent + "." + one, 2},
	} {
		r := New(records, Config{From: c.from, To: c.to})
		wantInSummary(t, r, c.want)
		if got := r.OutsideRounds.Changes; len(got) != c.changes {
			t.Errorf("%s to %s: %v, want %d changes", c.from, c.to, got, c.changes)
		}
	}

	r := New(records, Config{})
	encoded, err := json.Marshal(r)
	if err != nil || !strings.Contains(string(encoded), `"protected_nodes":["a"]`) {
		t.Errorf("%v: %s", err, encoded)
	}
	for _, text := range []string{"Live metrics", "Drift", "Import times", "Canary counts",
		"Query results", "report: false", "disabled by the policy", "allowed again",
		"of their groups", "constant in requests", "validation rows per class or item"} {
		wantOnPage(t, r, text)
		if !strings.Contains(string(encoded), text) {
			t.Errorf("the JSON lacks %q", text)
		}
	}
}

func TestReportListsDrafts(t *testing.T) {
	wantOnPage(t, New(baseRecords(), Config{}), "can list the values of a single customer")
}
