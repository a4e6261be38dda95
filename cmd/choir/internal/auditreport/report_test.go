package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

// baseRecords returns a log with an unprotected job on January 2, and a private job on January 3
// and 4.
func baseRecords() []audit.Record {
	january := func(day int64) audit.Record { return &audit.Dated{TimeMS: (day - 1) * 24 * 3600e3} }
	price, budget := dp.Gaussian(10, 1), dp.Budget(3, 1e-5)
	return []audit.Record{
		&audit.Genesis{Cluster: "shop"}, &audit.Enrolled{Node: "a"}, &audit.Enrolled{Node: "b"},
		january(2), &audit.JobSubmitted{Job: "plain"},
		&audit.RoundOpened{Job: "plain", Cohort: []string{"b"}},
		&audit.Incident{Job: "plain", Node: "b", Reason: audit.ReasonShape},
		january(3), &audit.JobSubmitted{Job: "private"},
		&audit.JobTerms{Job: "private", Purpose: "<script>", EntryPrice: price[:], RoundPrice: price[:],
			Budget: budget[:], Privacy: `{"protect":"example","epsilon":3,"delta":1e-5}`},
		&audit.RoundOpened{Job: "private", Round: 1, Cohort: []string{"a", "b"}},
		january(4), &audit.RoundOpened{Job: "private", Round: 2, Cohort: []string{"a"}},
		&audit.JobControlled{Job: "plain", Action: "delete"},
	}
}

func TestPeriods(t *testing.T) {
	for _, c := range []struct {
		from, to, want string
		charges        int64 // charges to node a
	}{
		{"", "", "plain 1, private 2, 1 incidents, 1 deleted", 3},
		{"", "1970-01-02", "plain 1, 1 incidents, 0 deleted", 0},
		{"1970-01-03", "1970-01-03", "private 1, 0 incidents, 0 deleted", 2},
		{"1970-01-04", "", "private 1, 0 incidents, 1 deleted", 3},
	} {
		r, got := New(baseRecords(), Config{From: c.from, To: c.to}), ""
		for _, j := range r.Jobs {
			got += fmt.Sprintf("%s %d, ", j.Name, len(j.Rounds))
		}
		got += fmt.Sprintf("%d incidents, %d deleted", len(r.Incidents), len(r.Deleted))
		if got != c.want || r.Nodes[0].Epsilon != dp.Gaussian(10, 1).Times(c.charges).Epsilon(1e-5) ||
			joinNames(r.Nodes[1].Unprotected) != "plain" {
			t.Errorf("%+v: %s, nodes %v", c, got, r.Nodes)
		}
	}
}

func TestPageEscapesPurposes(t *testing.T) {
	b, err := New(baseRecords(), Config{}).HTML()
	if err != nil || !strings.Contains(string(b), "&lt;script&gt;") {
		t.Errorf("%v\n%s", err, b)
	}
}

// An older log may contain a cap whose delta is so large that every epsilon would be 0.
func TestLargeDeltaHidesNoSpending(t *testing.T) {
	capped := append(baseRecords(),
		&audit.Decision{Action: audit.DecidePolicy, Epsilon: "8", Delta: "0.5"})
	got, want := New(capped, Config{}).Nodes[0], New(baseRecords(), Config{}).Nodes[0]
	if got.Epsilon != want.Epsilon {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestTextsKeepTheirDirection(t *testing.T) {
	page, err := New(append(baseRecords(), &audit.JobEnded{Job: "private", Reason: "a\u202eb"}),
		Config{}).HTML()
	if err != nil || !strings.Contains(string(page), "a[U+202E]b") {
		t.Errorf("%v: %s", err, page)
	}
}

func TestReportSaysHowItsLogWasVerified(t *testing.T) {
	r := New(baseRecords(), Config{Root: "ab12", AsOf: "1970-01-05"})
	if r.AsOfBasis != SignersClaim {
		t.Errorf("the date rests on %q", r.AsOfBasis)
	}
	wantOnPage(t, r, "<code>ab12</code>, as of 1970-01-05")
}
