package auditreport

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/internal/present/oversight"
	"choir.example/internal/testutil/audittest"
	"choir.example/internal/testutil/tier"
	"choir.example/privacy/audit"
)

func longReport(t testing.TB, c audittest.Config) *Report {
	bundle, _ := audittest.Generate(t, c)
	records := make([]audit.Record, len(bundle.Records))
	for i, raw := range bundle.Records {
		var err error
		if records[i], err = audit.Decode(raw); err != nil {
			t.Fatal(err)
		}
	}
	return New(records, Config{})
}

// Without truncation, each of these pages would exceed 1 MB.
func TestLongPagesAreShortened(t *testing.T) {
	tier.Long.Require(t)
	r := longReport(t,
		audittest.Config{Nodes: 100, Jobs: 1, Rounds: 599, RoundsPerDay: 3, Window: 30})
	page := wantOnPage(t, r, "<td>594 to 599<td>", "6 closed<td>100<td>", "shop-0099 (600)",
		`<td>shop-0099<td class="word">`+oversight.FormatEpsilon(r.Nodes[99].Epsilon))
	rounds := r.Jobs[0].Rounds
	if len(page) > 1e6 || len(rounds) != 600 || len(rounds[7].Accepted) != 100 {
		t.Errorf("%d bytes; the report keeps %d rounds", len(page), len(rounds))
	}

	r = longReport(t, audittest.Config{Nodes: 2, Jobs: 400, Rounds: 1})
	page = wantOnPage(t, r, "<h3>job-399</h3>", "<td>shop-0001<td")
	missing := fmt.Sprintf("This page omits %d ", 400-strings.Count(page, "<h3>"))
	if len(page) > 1e6 || len(r.Jobs) != 400 || !strings.Contains(page, missing) {
		t.Errorf("%d bytes, %d jobs; want %q", len(page), len(r.Jobs), missing)
	}
}

func TestShortPagesKeepOpenOrdersAndTheMostSpent(t *testing.T) {
	orders, nodes := make([]oversight.Order, 9), make([]Node, 33)
	orders[0].Outstanding, nodes[0].Epsilon = make([]oversight.Outstanding, 1), 3
	if e := detailLevel(1).orders(orders); e.Missing != 1 || len(e.Rows[7].Outstanding) != 1 {
		t.Errorf("%+v", e)
	}
	limit := 0.0
	for _, n := range detailLevel(1).nodes(nodes).Rows {
		limit = max(limit, n.Epsilon)
	}
	merged := detailLevel(1).periods(
		Node{Periods: []oversight.Period{{Epsilon: 1}, {Epsilon: 3}, {Epsilon: 2}}})
	if limit != 3 || len(merged) != 1 || merged[0].Spent() != "up to 3.000" {
		t.Errorf("the most spent node has %v; periods %v", limit, merged)
	}
}

// BenchmarkPage reports the size of the page for about 10,000 rounds of 100 nodes.
func BenchmarkPage(b *testing.B) {
	for _, c := range []struct {
		name string
		audittest.Config
	}{
		{"10000-rounds", audittest.Config{Nodes: 100, Jobs: 1, Rounds: 10000}},
		{"1000-days",
			audittest.Config{Nodes: 100, Jobs: 1, Rounds: 10000, RoundsPerDay: 10, Window: 30,
				Absent: 5}},
		{"3650-jobs", audittest.Config{Nodes: 100, Jobs: 3650, Rounds: 2}},
	} {
		b.Run(c.name, func(b *testing.B) {
			r := longReport(b, c.Config)
			for b.Loop() {
				page, err := r.HTML()
				if err != nil {
					b.Fatal(err)
				}
				b.ReportMetric(float64(len(page))/1e6, "MB")
			}
		})
	}
}
