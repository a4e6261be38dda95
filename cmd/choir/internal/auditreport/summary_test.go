package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/present/oversight"
	"choir.example/internal/testutil/audittest"
	"choir.example/privacy/audit"
)

// summaryOf formats a summary as lines, with "!" before the lines that need attention.
func summaryOf(r *Report) string {
	var b strings.Builder
	for _, f := range r.Summary {
		if f.Attention {
			b.WriteString("!")
		}
		fmt.Fprintf(&b, "%s: %s\n", f.Topic, f.Text)
	}
	return b.String()
}

func wantInSummary(t *testing.T, r *Report, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if got := summaryOf(r); !strings.Contains(got, text) {
			t.Errorf("%q is not in\n%s", text, got)
		}
	}
}

func TestSummaryComesFirst(t *testing.T) {
	r := New(append(baseRecords(),
		&audit.BatchAccepted{Job: "private", Accepted: []audit.Accepted{{Node: "a"}}},
		&audit.Released{Job: "private", Model: "m", Version: 1},
		&audit.OfficerRequired{Coordinator: "c1"},
		&audit.Order{Number: 1, Action: audit.OrderErase, Nodes: []string{"a"}}), Config{})
	wantInSummary(t, r, "Policy: At the end of the period: officer: required",
		"\nTraining: 2 jobs (plain, private) ran. 1 of 2 nodes participated. Jobs created 1 release.",
		"!Protection: 1 job (private) used differential privacy. 1 job (plain) used neither",
		"is "+oversight.FormatEpsilon(r.Nodes[0].Epsilon)+" at delta 1e-05, on node a",
		"without differential privacy have invited 1 node; epsilon does not cover these jobs.",
		"!Erasures: Confirmations from nodes are outstanding for 1 of 1 order (order numbers: 1).",
		"\nRecalls: None.",
		"!Incidents: 1 incident.", "\nChanges: 1 deletion.")
	page := wantOnPage(t, r, "1 of 2 nodes participated")
	if !strings.HasPrefix(page[strings.Index(page, "<h2"):], "<h2>Summary") {
		t.Error("the page begins with another section")
	}
	for _, f := range r.Summary {
		if !strings.Contains(page, `<h2 id="`+f.Section+`">`) {
			t.Errorf("%s links to no section", f.Topic)
		}
	}
}

func TestSummaryKeepsToItsPeriod(t *testing.T) {
	wantInSummary(t, New(baseRecords(), Config{From: "1970-01-03", To: "1970-01-03"}),
		"1 job (private) ran",
		"\nProtection: 1 job (private) used differential privacy.\n", "\nIncidents: None.")
	wantInSummary(t, New(baseRecords(), Config{From: "1971-01-01"}),
		"No job ran a round.\n", "Approvals: None.")
}

func TestALateApprovalDoesNotHideEarlierRounds(t *testing.T) {
	records := append(baseRecords(), &audit.Dated{TimeMS: 4 * 24 * 3600e3},
		&audit.Decision{Action: audit.DecideApprove, Job: "private", Officer: "olga"},
		&audit.RoundOpened{Job: "private", Round: 3, Cohort: []string{"a"}})
	wantInSummary(t, New(records, Config{}),
		"!Approvals: olga approved 1 of 2 jobs. 2 jobs (plain, private) ran on terms that no officer")
	wantInSummary(t, New(records, Config{From: "1970-01-05"}),
		"\nApprovals: olga approved 1 of 1 job.\n")
}

func TestSummaryIsShort(t *testing.T) {
	text := summaryOf(longReport(t, audittest.Config{Nodes: 30, Jobs: 30, Rounds: 1}))
	if words := len(strings.Fields(text)); words > 200 {
		t.Errorf("%d words:\n%s", words, text)
	}
}
