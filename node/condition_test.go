package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// withLiveFigure runs a test on a node that has measured its release on 90 new rows.
func withLiveFigure(t *testing.T, change func(*Config), test func(*testing.T, *Node)) {
	good, _ := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(27 * 366 * 24 * time.Hour) // to noon of a plausible day
		time.Sleep(12 * time.Hour)
		n := newTestFederation(t, "test").node(t.TempDir(), func(c *Config, _ *Deps) {
			c.InProcess = true
			change(c)
		}, "c1")
		if err := n.Store().SetSchema(good.Schema); err != nil {
			t.Fatal(err)
		}
		_, id := nodetest.Encode(t, good)
		n.live.Settle(good)
		n.server.Swap(good, 1, id)
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(90))
		n.live.Refresh(t.Context())
		test(t, n)
	})
}

func TestAPollHasFiguresOnlyWithAFreshPermission(t *testing.T) {
	withLiveFigure(t, func(c *Config) { c.Hours = "2-3 UTC" }, func(t *testing.T, n *Node) {
		after := func(reply *choirv1.PollReply) *choirv1.Condition {
			n.hear(t.Context(), n.request(nil), reply)
			return n.request(nil).Condition
		}
		if c := n.request(nil).Condition; c != nil {
			t.Errorf("before any reply: %v", c)
		}
		c := after(&choirv1.PollReply{Figures: true})
		if len(c.Tables) != 1 || len(c.Models) != 1 || len(c.Models[0].Rows) != 1 ||
			c.Models[0].Rows[0] != 90 || time.Until(time.UnixMilli(c.RestsUntilMs)) != 14*time.Hour {
			t.Errorf("with permission: %v", c)
		}
		time.Sleep(permissionLasts + time.Second)
		if c := n.request(nil).Condition; c != nil {
			t.Errorf("after a while without replies: %v", c)
		}
		if c := after(&choirv1.PollReply{}); c.Withheld == "" || len(c.Tables)+len(c.Models) > 0 ||
			!n.withholds() {
			t.Errorf("under a cap: %v", c)
		}
		c = after(&choirv1.PollReply{Figures: true, ProtectedModels: []string{"toy"}})
		if c.Models != nil {
			t.Errorf("of a protected model: %v", c)
		}
	})
}

func TestNoCoordinatorGetsFiguresAgainstTheOwner(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"report": func(c *Config) { c.Report = new(false) },
		"policy": func(c *Config) { c.Policy.Epsilon = 3 },
	} {
		withLiveFigure(t, change, func(t *testing.T, n *Node) {
			n.hear(t.Context(), n.request(nil), &choirv1.PollReply{Figures: true})
			c := n.request(nil).Condition
			if c.Withheld == "" || len(c.Tables)+len(c.Models) > 0 || c.DiskFreePercent > 0 ||
				!n.withholds() {
				t.Errorf("%s: %v", name, c)
			}
		})
	}
}

func TestMetricsShowLiveQuality(t *testing.T) {
	withLiveFigure(t, func(*Config) {}, func(t *testing.T, n *Node) {
		n.metrics.observe(n)
		page := fedtest.MetricsPage(n.metrics.registry)
		for _, want := range []string{
			`choir_node_live_quality{answer="shared",metric="auc",model="toy"} 1`,
			`choir_node_live_rows{model="toy"} 90`, `choir_node_column_drift{column=`,
			`kind="out_of_range",model="toy",source="rows"} 0`} {
			if !strings.Contains(page, want) {
				t.Errorf("no %s in\n%s", want, page)
			}
		}
	})
}
