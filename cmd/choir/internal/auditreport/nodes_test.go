package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/present/oversight"
	"choir.example/privacy/audit"
	"choir.example/privacy/dp"
)

const dayMS = 24 * 3600e3

func wantOnPage(t *testing.T, r *Report, texts ...string) string {
	t.Helper()
	page, err := r.HTML()
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		if !strings.Contains(string(page), text) {
			t.Errorf("%q is not in %.9000s", text, page)
		}
	}
	return string(page)
}

// Order 1 is carried out on January 5, order 2 on January 6 by one node only, and order 3 is issued
// on January 7.
func TestOrdersAsOfThePeriodsEnd(t *testing.T) {
	done := func(node string, order uint64, ms int64) audit.Record {
		return &audit.OrdersConfirmed{Confirmations: []audit.Confirmation{
			{Node: node, Order: order, Outcome: audit.OutcomeDone, TimeMS: ms}}}
	}
	records := append(baseRecords(), &audit.Dated{TimeMS: 4 * dayMS},
		&audit.Order{Number: 1, Action: audit.OrderErase, Nodes: []string{"a"}, TimeMS: 4 * dayMS},
		&audit.Order{Number: 2, Action: audit.OrderErase, Nodes: []string{"a", "b"}, TimeMS: 4 * dayMS},
		done("a", 1, 4*dayMS), &audit.Dated{TimeMS: 5 * dayMS}, done("a", 2, 5*dayMS),
		&audit.Withdrawn{Node: "b"}, &audit.Dated{TimeMS: 6 * dayMS},
		&audit.Order{Number: 3, Action: audit.OrderRecall, Model: "m", Version: 2, TimeMS: 6 * dayMS})
	for _, c := range []struct{ from, to, want string }{
		{"", "1970-01-04", ""},
		{"", "1970-01-05", "1 [] 2 [a (no response yet) b (no response yet)] "},
		{"1970-01-07", "", "2 [b (no longer a member)] 3 [a (no response yet) b (no longer a member)] "},
	} {
		r, got := New(records, Config{From: c.from, To: c.to}), ""
		for _, o := range append(r.Erasures, r.Recalls...) {
			got += fmt.Sprintf("%d %v ", o.Number, o.Outstanding)
		}
		if got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
	wantOnPage(t, New(records, Config{}), "1 of 2<td>b (no longer a member)",
		"recall release 2 of m")
}

func TestReportSaysWhereRowsMayRemain(t *testing.T) {
	phone := []string{"device-" + strings.Repeat("0", 28)}
	r := New(append(baseRecords(), &audit.RowsMoved{Node: "a", Successor: "b"},
		&audit.Order{Number: 1, Action: audit.OrderErase, Nodes: phone},
		&audit.Order{Number: 2, Action: audit.OrderEraseDevice, Nodes: phone},
		&audit.Dated{TimeMS: 6 * dayMS},
		&audit.Order{Number: 3, Action: audit.OrderClose, Nodes: phone, TimeMS: 6 * dayMS}),
		Config{From: "1970-01-07"})
	wantOnPage(t, r, "2 orders, closed without the confirmations", "Unfinished moves: a to b",
		"0 of 1<td>none<br>Closed as unverified: "+phone[0], "erase all rows of "+phone[0],
		"(devices search only for that id)", "do not cover move files and backups")
}

func TestWithdrawalsAndSuccessionsAreNoIncidents(t *testing.T) {
	r := New(append(baseRecords(), &audit.Enrolled{Node: "c"}, &audit.Withdrawn{Node: "a"},
		&audit.Succeeded{Succession: audit.Succession{Node: "c", From: "b", Basis: audit.BasisFinal}}),
		Config{From: "1970-01-04"})
	if len(r.Incidents) != 0 || len(r.Withdrawals) != 1 || len(r.Successions) != 1 {
		t.Errorf("%v; %v; %v", r.Incidents, r.Withdrawals, r.Successions)
	}
	b, c := r.Nodes[1], r.Nodes[2]
	if c.Epsilon != b.Epsilon || joinNames(c.Unprotected) != "plain" ||
		joinNames(c.Units) != "one row" {
		t.Errorf("%+v succeeded %+v", c, b)
	}
	wantOnPage(t, r, "node a left the federation with a signed withdrawal", "node c took over from b")
}

// Two rounds on consecutive days each read a two-day window, so only the day in both windows is
// charged twice.
func TestEpsilonByPeriod(t *testing.T) {
	price, budget := dp.Gaussian(10, 1), dp.Budget(3, 1e-5)
	r := New([]audit.Record{&audit.Genesis{}, &audit.Enrolled{Node: "a"},
		&audit.Dated{TimeMS: 4 * dayMS}, &audit.JobSubmitted{Job: "j"},
		&audit.JobTerms{Job: "j", EntryPrice: price[:], RoundPrice: price[:], Budget: budget[:],
			Privacy: `{"protect":"example","epsilon":3,"delta":1e-5,"user":"buyer","window":2}`},
		&audit.RoundOpened{Job: "j", Round: 1, Cohort: []string{"a"}}, &audit.Dated{TimeMS: 5 * dayMS},
		&audit.RoundOpened{Job: "j", Round: 2, Cohort: []string{"a"}}}, Config{})
	once, twice := price.Epsilon(1e-5), price.Times(2).Epsilon(1e-5)
	if a := r.Nodes[0]; a.Base != 0 || oversight.FormatEpsilon(a.Epsilon) != oversight.FormatEpsilon(twice) {
		t.Errorf("%+v", a)
	}
	wantOnPage(t, r, "1970-01-04: "+oversight.FormatEpsilon(once),
		"1970-01-05: "+oversight.FormatEpsilon(twice),
		"1970-01-06: "+oversight.FormatEpsilon(once), "If a customer returns",
		"<td>the rows of one &#34;buyer&#34; that reached one node on one day")
}
