package node

import (
	"crypto/rand"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/protocol/device"
	"choir.example/internal/reasons"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/identity"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/training"
	"choir.example/node/store"
	"choir.example/privacy/seal"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// withLiveFigure runs a test on a node that has evaluated its release on 90 new rows.
func withLiveFigure(t *testing.T, change func(*Config), test func(*testing.T, *Node)) {
	good, _ := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(27 * 366 * 24 * time.Hour) // advance the clock to noon on a plausible date
		time.Sleep(12 * time.Hour)
		n := newTestFederation(t, "test").node(t.TempDir(), func(c *Config, _ *Deps) {
			c.InProcess = true
			change(c)
		}, "c1")
		if err := n.Store().SetSchema(good.Schema); err != nil {
			t.Fatal(err)
		}
		_, id := nodetest.Encode(t, good)
		n.live.Flush(good)
		n.server.Swap(good, 1, id)
		storetest.Import(t, n.Store(), store.Train, fedtest.Members(90))
		n.live.Refresh(t.Context())
		test(t, n)
	})
}

func TestAPollHasMetricsOnlyWithAFreshPermission(t *testing.T) {
	withLiveFigure(t, func(c *Config) { c.Hours = "2-3 UTC" }, func(t *testing.T, n *Node) {
		after := func(reply *choirv1.PollReply) *choirv1.Condition {
			n.handlePollReply(t.Context(), n.pollRequest(nil), reply)
			return n.pollRequest(nil).Condition
		}
		if c := n.pollRequest(nil).Condition; c != nil {
			t.Errorf("before any reply: %v", c)
		}
		c := after(&choirv1.PollReply{Figures: true})
		if len(c.Tables) != 1 || len(c.Models) != 1 || len(c.Models[0].Rows) != 1 ||
			c.Models[0].Rows[0] != 90 || time.Until(time.UnixMilli(c.RestsUntilMs)) != 14*time.Hour {
			t.Errorf("with permission: %v", c)
		}
		time.Sleep(permissionTTL + time.Second)
		if c := n.pollRequest(nil).Condition; c != nil {
			t.Errorf("after a while without replies: %v", c)
		}
		if c := after(&choirv1.PollReply{}); c.Withheld == "" || len(c.Tables)+len(c.Models) > 0 ||
			!n.withholdsMetrics() {
			t.Errorf("under a cap: %v", c)
		}
		c = after(&choirv1.PollReply{Figures: true, ProtectedModels: []string{"toy"}})
		if c.Models != nil {
			t.Errorf("of a protected model: %v", c)
		}
	})
}

func TestNoCoordinatorGetsMetricsAgainstTheOwner(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"report": func(c *Config) { c.Report = new(false) },
		"policy": func(c *Config) { c.Policy.Epsilon = 3 },
	} {
		withLiveFigure(t, change, func(t *testing.T, n *Node) {
			n.handlePollReply(t.Context(), n.pollRequest(nil), &choirv1.PollReply{Figures: true})
			c := n.pollRequest(nil).Condition
			if c.Withheld == "" || len(c.Tables)+len(c.Models) > 0 || c.DiskFreePercent > 0 ||
				!n.withholdsMetrics() {
				t.Errorf("%s: %v", name, c)
			}
		})
	}
}

// The coordinators' permission and the configuration make no difference on a device.
func TestADevicesPollDoesNotDependOnItsRows(t *testing.T) {
	asDevice := func(c *Config) {
		box, err := seal.OpenKeys(c.Dir+"/keys", rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		id, _ := identity.Load(c.Dir, box.Sub("identity"))
		id.Name = device.Name(id.Public())
		if err := id.Save(c.Dir, box.Sub("identity")); err != nil {
			t.Fatal(err)
		}
		c.Name, c.Device, c.Report, c.Queries, c.Hours = "", true, new(true), exactQueries, "2-3 UTC"
	}
	withLiveFigure(t, asDevice, func(t *testing.T, n *Node) {
		n.handlePollReply(t.Context(), n.pollRequest(nil),
			&choirv1.PollReply{Figures: true, Canaries: []*choirv1.ReleaseRef{fedtest.Ref("toy", 2)}})
		before := n.pollRequest(nil)
		n.server.Handler().ServeHTTP(httptest.NewRecorder(),
			httptest.NewRequest("POST", "/v2/models/toy/infer", strings.NewReader(nodetest.Request)))
		if _, err := n.tables.Drop(""); err != nil {
			t.Fatal(err)
		}
		after := n.pollRequest(nil)
		if !proto.Equal(before, after) || after.Condition != nil || !after.Report.Models[0].VerifiedOnly {
			t.Errorf("with rows: %v\nwithout: %v", before, after)
		}
		query := &training.Spec{}
		query.Declared.Query = true
		if n.trainer.AdmitQuery(query) == nil || n.evaluator.TrainLocal {
			t.Error("the device answers queries or trains a local model")
		}
	})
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

// A node reports canary counts under the same conditions as live metrics.
func TestCanaryCountsNeedPermission(t *testing.T) {
	allowed := &choirv1.PollReply{Figures: true}
	for name, c := range map[string]struct {
		reply  *choirv1.PollReply
		change func(*Node)
		want   int64
	}{
		"allowed":               {allowed, func(*Node) {}, 1},
		"cap or required masks": {&choirv1.PollReply{}, func(*Node) {}, 0},
		"protected release": {&choirv1.PollReply{Figures: true, ProtectedModels: []string{"toy"}},
			func(*Node) {}, 0},
		"expired permission": {allowed, func(*Node) { time.Sleep(permissionTTL + time.Second) }, 0},
		"report: false":      {allowed, func(n *Node) { n.cfg.Report = new(false) }, 0},
		"policy":             {allowed, func(n *Node) { n.trainer.Policy.Updates = "masked" }, 0},
		"private round":      {allowed, func(n *Node) { afterPrivateJob(n.trainer) }, 0},
		"masked round":       {allowed, func(n *Node) { maskTable(t, n, n.Store()) }, 0},
		"release that no poll named": {allowed, func(n *Node) {
			m, _ := n.server.Model("toy")
			n.server.Swap(m, 2, [32]byte{})
		}, 0},
	} {
		withLiveFigure(t, func(*Config) {}, func(t *testing.T, n *Node) {
			reply := proto.CloneOf(c.reply)
			reply.Canaries = []*choirv1.ReleaseRef{fedtest.Ref("toy", 2)}
			n.handlePollReply(t.Context(), n.pollRequest(nil), reply)
			c.change(n)
			n.server.Handler().ServeHTTP(httptest.NewRecorder(),
				httptest.NewRequest("POST", "/v2/models/toy/infer", strings.NewReader(nodetest.Request)))
			status, err := n.Status()
			if err != nil {
				t.Fatal(err)
			}
			sent := n.pollRequest(nil).Serving
			if len(sent) != 1 || sent[0].Requests != c.want || status.Serving[0].Requests != c.want {
				t.Errorf("%s: sends %v and shows %v, want %d requests", name, sent, status.Serving, c.want)
			}
		})
	}
}

// A node that rejected a release because of its rows reports this only with permission.
func TestKeepingAnOlderReleaseNeedsPermission(t *testing.T) {
	good, bad := fedtest.GoodAndBadModel(t)
	synctest.Test(t, func(t *testing.T) {
		s := newShop(t, 200, good)
		n := s.start()
		defer n.Close()
		s.release(t, n, bad, 2)
		for _, c := range []struct {
			reply *choirv1.PollReply
			want  *choirv1.ModelReport
		}{
			{nil, &choirv1.ModelReport{Model: "toy", Version: 2}},
			{&choirv1.PollReply{}, &choirv1.ModelReport{Model: "toy", Version: 2, VerifiedOnly: true}},
			{&choirv1.PollReply{Figures: true},
				&choirv1.ModelReport{Model: "toy", Version: 1, Offered: 2,
					Reason: reasons.New(reasons.DoesWorse).Sentence(),
					Cause:  &choirv1.Reason{Code: string(reasons.DoesWorse)}}},
		} {
			if c.reply != nil {
				n.handlePollReply(t.Context(), n.pollRequest(nil), c.reply)
			}
			req := n.pollRequest(nil)
			if got := req.Report.Models[0]; !proto.Equal(got, c.want) {
				t.Errorf("after the reply %v: %v, want %v", c.reply, got, c.want)
			}
			if c.reply == nil && req.WaitMs != 100 {
				t.Errorf("the incomplete report stands for %d ms", req.WaitMs)
			}
		}
	})
}

func TestStatusNamesPlainUpdatesOfAProtectedNode(t *testing.T) {
	withLiveFigure(t, func(*Config) {}, func(t *testing.T, n *Node) {
		afterPrivateJob(n.trainer)
		day := time.Date(2030, 1, 7, 0, 0, 0, 0, time.UTC)
		got := strings.Join(n.disclosures([]Sent{
			{Job: "open", Policy: "plain", Mechanism: "none", Time: day},
			{Job: "private", Policy: "plain", Mechanism: "gaussian"},
			{Job: "switched", Policy: "plain", Mechanism: "none"},
			{Job: "switched", Policy: "masked", Mechanism: "none"},
		}), "\n")
		want := "no live metrics, drift, import times or canary counts, because it is a protected " +
			"node: it has participated in a masked or private job\n" +
			"whether its disk is nearly full, and when its training hours start\n" +
			"updates and evaluations computed from its rows, during rounds " +
			"(even summed evaluations show how much nodes differ); " +
			"sent without secure aggregation or noise for open (last on 2030-01-07)"
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}
