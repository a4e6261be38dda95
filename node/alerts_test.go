package node

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/alerts"
	"choir.example/internal/data/history"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// wantAlert checks that the status has one alert, which starts with `want`, or none if that is "".
// It ignores the machine's disk.
func wantAlert(t *testing.T, n *Node, want string) {
	t.Helper()
	got := slices.DeleteFunc(fedtest.Must(n.Status()).Alerts,
		func(a Alert) bool { return a.Code == "disk" })
	if got == nil || len(got) != min(len(want), 1) ||
		want != "" && !strings.HasPrefix(got[0].Code+": "+got[0].Text, want) {
		t.Errorf("alerts %+v, want %q", got, want)
	}
}

func TestWithoutCodesOnlyTheOwnerSeesARejectedImport(t *testing.T) {
	withLiveFigure(t, func(*Config) {}, func(t *testing.T, n *Node) {
		maskTable(t, n, n.Store())
		n.metrics.observe(n)
		n.handlePollReply(t.Context(), n.pollRequest(nil), &choirv1.PollReply{Figures: true})
		before := n.pollRequest(nil)
		check := func(want string) {
			t.Helper()
			wantAlert(t, n, want)
			gauge := fmt.Sprintf(`choir_node_open_alerts{code="import"} %d`, min(len(want), 1))
			if page := fedtest.MetricsPage(n.metrics.registry); !strings.Contains(page, gauge) {
				t.Errorf("no %s in\n%s", gauge, page)
			}
			if after := n.pollRequest(nil); !proto.Equal(before, after) {
				t.Errorf("the poll changed from %v to %v", before, after)
			}
		}
		check("")
		_, err := n.Store().Import(t.Context(), strings.NewReader("a,b\n1,2\n"), Source{Name: "a.csv"})
		nodetest.WantError(t, err, "column")
		check("import: the last import into toy was rejected (a column is missing or unexpected)")
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(20))
		check("")
	})
}

func TestSkewRaisesAnAlertOnAProtectedNode(t *testing.T) {
	protect := func(c *Config) { c.Policy.Epsilon = 3 }
	withDeliveries(t, deliveryModel(t), protect, func(t *testing.T, n *Node) {
		wantAlert(t, n, "")
		askDeliveries(t, n, 50, "late", false)
		wantAlert(t, n, "drift: column late of days differs from the training rows: requests have a")
	})
}

func TestAnExportThatLagsMakesTheHistoryStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		time.Sleep(27*366*day + 2*time.Hour)
		n := newTestFederation(t, "test").node(t.TempDir(),
			func(c *Config, _ *Deps) { c.InProcess = true }, "c1")
		if err := n.Store().SetSchema(nodetest.Payments(t)); err != nil {
			t.Fatal(err)
		}
		export := func(age time.Duration) {
			storetest.Import(t, n.Store(), store.Train, fmt.Sprintf(
				"n,customer,at,y,terminal\n1,c,%d,0,a\n2,d,%[1]d,1,a\n", time.Now().Add(-age).Unix()))
		}
		export(100 * day)
		job := n.Store().Schema().WithoutKeys()
		rows := fedtest.Must(storetest.Rows(n.Store(), job))
		history.NewRecipe(job).FillAll(rows)
		n.server.Swap(untrainedDeliveryModel(job, rows), 1, [32]byte{})
		wantAlert(t, n, "") // an idle node with an old file
		for range 10 {
			export(26 * time.Hour) // at 02:00, the totals of the previous day
			time.Sleep(day)
			wantAlert(t, n, "")
		}
		time.Sleep(day)
		wantAlert(t, n, "history: the history of days is stale: the model forecasts 1d ahead")
		export(26 * time.Hour) // at 02:00, the totals of the previous day
		wantAlert(t, n, "")
		time.Sleep(4 * day)
		if got := fmt.Sprint(n.alerts()); !strings.Contains(got, "imports into payments have stopped") {
			t.Error(got)
		}
	})
}

func TestScrapesReuseSlowAlerts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, registry := 0, newMetrics().registry
		registry.MustRegister(newAlertCollector(func() []Alert {
			calls++
			time.Sleep(10 * time.Second)
			return nil
		}))
		for range 10 {
			fedtest.MetricsPage(registry)
			time.Sleep(time.Minute)
		}
		if calls != 2 {
			t.Errorf("%d calls in ten minutes", calls)
		}
	})
}

func TestEveryAlertCodeIsDocumented(t *testing.T) {
	guide := string(fedtest.Must(os.ReadFile("../docs/reference/alerts.md")))
	for _, code := range alerts.NodeCodes() {
		if !strings.Contains(guide, "\n| `"+code+"` |") {
			t.Error(code)
		}
	}
}
