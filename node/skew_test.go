package node

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// The delivery time depends on every input but gift. A shop gets ten orders of two lines a day, and
// every sixth day has a sale.
const deliverySchema = `{"name":"deliveries","unit":"row","label":"days","columns":[
	{"name":"at","kind":"time"},{"name":"order","kind":"key","group":true},
	{"name":"shop","kind":"category","categories":["north","south"]},
	{"name":"sale","kind":"boolean"},{"name":"gift","kind":"boolean"},{"name":"late","kind":"boolean"},
	{"name":"status","kind":"category","categories":["pending","sent","lost"]},
	{"name":"refund","kind":"numeric","max":100},{"name":"km","kind":"numeric","max":10000},
	{"name":"note","kind":"text","length":2,"buckets":50,"words":1},
	{"name":"days","kind":"numeric","min":-50,"max":50}]}`

func delivery(rng *rand.Rand, shop, i int) map[string]any {
	sale, late, status, refund, km, note := i/20%6/5, rng.IntN(2), rng.IntN(3), rng.IntN(4)/3,
		rng.IntN(100), rng.IntN(2)
	return map[string]any{"at": 1_700_006_400 + i/20*86400 + i%20*600,
		"order": fmt.Sprint("o", shop, "-", i/2),
		"shop":  []string{"north", "south"}[shop], "sale": sale == 1, "gift": rng.IntN(2) == 1,
		"late": late == 1, "status": []string{"pending", "sent", "lost"}[status], "refund": 20 * refund,
		"km": km, "note": []string{"fine", "damaged"}[note],
		"days": 3*shop + 3*sale + 2*late + status + 2*refund + km/25 + 2*note}
}

func deliveriesCSV(rng *rand.Rand, shop, n int) string {
	names := strings.Fields("at order shop sale gift late status refund km note days")
	lines := []string{strings.Join(names, ",")}
	for i := range n {
		row, cells := delivery(rng, shop, i), []string(nil)
		for _, name := range names {
			cells = append(cells, fmt.Sprint(row[name]))
		}
		lines = append(lines, strings.Join(cells, ","))
	}
	return strings.Join(lines, "\n") + "\n"
}

func untrainedDeliveryModel(s *schemas.Schema, rows []schemas.Row) *model.Model {
	spec := fedtest.Must(model.Architecture{Name: model.WideDeepName, Hidden: []int{}}.For(s).
		Spec(s.Input(), 1))
	m := &model.Model{Name: "days", Variant: "float32", Schema: s,
		Statistics: fedtest.Must(schemas.NewStatistics(s, schemas.Collect(s, rows))),
		Network:    fedtest.Must(spec.Compile())}
	m.Params = m.Network.Initial(1)
	return m
}

// deliveryModel returns a model that is trained on the rows of both shops.
func deliveryModel(t *testing.T) *model.Model {
	s, rng := nodetest.ParseSchema(t, deliverySchema), rand.New(rand.NewPCG(1, 1))
	table := storetest.Open(t, t.TempDir())
	if err := table.SetSchema(s); err != nil {
		t.Fatal(err)
	}
	for shop := range 2 {
		storetest.Import(t, table, store.Train, deliveriesCSV(rng, shop, 400))
	}
	rows := fedtest.Must(table.Rows(store.Train))
	m := untrainedDeliveryModel(s, rows)
	x, y := m.Statistics.Matrix(rows)
	fedtest.Must(fedtest.Must(model.NewTrainer(m.Network, 16)).Train(t.Context(), m.Params, x, y,
		model.TrainConfig{Epochs: 30, Rate: .03}))
	return m
}

// withDeliveries runs a test on a node that serves m, and holds 400 rows of the first shop.
func withDeliveries(
	t *testing.T, m *model.Model, change func(*Config), test func(*testing.T, *Node),
) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep((27*366*24 + 12) * time.Hour) // advance the clock to noon on a plausible date
		n := newTestFederation(t, "test").node(t.TempDir(), func(c *Config, _ *Deps) {
			c.InProcess = true
			change(c)
		}, "c1")
		if err := n.Store().SetSchema(m.Schema); err != nil {
			t.Fatal(err)
		}
		storetest.Import(t, n.Store(), store.Train, deliveriesCSV(rand.New(rand.NewPCG(1, 2)), 0, 400))
		_, id := nodetest.Encode(t, m)
		n.live.Flush(m)
		n.server.Swap(m, 1, id)
		n.live.Refresh(t.Context())
		test(t, n)
	})
}

// askDeliveries sends requests of one row each, all from one day. If column is not empty, it has
// the given value in every request. It returns the lines for the node's owner, and the report for
// the coordinators as "column how" pairs.
func askDeliveries(t *testing.T, n *Node, requests int, column string, v any) (own, told string) {
	rng := rand.New(rand.NewPCG(1, 3))
	for range requests {
		row, inputs := delivery(rng, 0, 580), []map[string]any(nil)
		if column != "" {
			row[column] = v
		}
		delete(row, "days")
		delete(row, "order")
		for name, value := range row {
			kinds := map[string]string{"string": "BYTES", "bool": "BOOL", "int": "FP64"}
			kind := kinds[fmt.Sprintf("%T", value)]
			if value != nil {
				inputs = append(inputs,
					map[string]any{"name": name, "datatype": kind, "shape": []int{1}, "data": []any{value}})
			}
		}
		w, body := httptest.NewRecorder(), fedtest.Must(json.Marshal(map[string]any{"inputs": inputs}))
		n.server.Handler().ServeHTTP(w,
			httptest.NewRequest("POST", "/v2/models/days/infer", strings.NewReader(string(body))))
		if w.Code != 200 {
			t.Fatal(w.Body)
		}
	}
	time.Sleep(30 * time.Second)
	n.live.Refresh(t.Context())
	n.handlePollReply(t.Context(), n.pollRequest(nil), &choirv1.PollReply{Figures: true})
	var pairs []string
	for _, m := range n.pollRequest(nil).Condition.Models {
		for _, d := range m.Drifted {
			pairs = append(pairs, d.Column+" "+d.How)
		}
	}
	return strings.Join(fedtest.Must(n.Status()).Live[0].Lines(false), "\n"), strings.Join(pairs, ", ")
}

const skewAdvice = "known only after the outcome"

func TestSkewedRequestsAreReported(t *testing.T) {
	m := deliveryModel(t)
	for _, c := range []struct {
		column string
		value  any
		told   string
	}{
		{"", nil, ""}, // one shop, on a day with a sale
		{"sale", false, ""}, {"gift", false, ""},
		{"late", nil, "late missing"}, {"status", nil, "status missing"}, {"km", nil, "km missing"},
		{"note", nil, "note missing"}, {"status", "open", "status unknown"},
		{"late", false, "late constant"}, {"status", "pending", "status constant"},
		{"refund", 0, "refund constant"}, {"km", 0, "km constant"}, {"km", 20000, "km higher"},
	} {
		t.Run(fmt.Sprint(c.column, "=", c.value), func(t *testing.T) {
			withDeliveries(t, m, func(*Config) {}, func(t *testing.T, n *Node) {
				own, told := askDeliveries(t, n, 50, c.column, c.value)
				if told != c.told || strings.Contains(own, skewAdvice) != (c.told != "") {
					t.Errorf("reports %q, want %q\n%s", told, c.told, own)
				}
			})
		})
	}
}

func TestOnlyTheOwnerSeesSkewThatMayNotBeReported(t *testing.T) {
	m := deliveryModel(t)
	for name, c := range map[string]struct {
		requests int
		change   func(*Config)
	}{
		"few requests": {49, func(*Config) {}},
		"report":       {50, func(c *Config) { c.Report = new(false) }},
		"policy":       {50, func(c *Config) { c.Policy.Epsilon = 3 }},
	} {
		withDeliveries(t, m, c.change, func(t *testing.T, n *Node) {
			own, told := askDeliveries(t, n, c.requests, "late", false)
			if told != "" || !strings.Contains(own, "input late has a single value") {
				t.Errorf("%s: reports %q and shows\n%s", name, told, own)
			}
		})
	}
}

func TestRetrainingWithoutTheColumnEndsTheAlert(t *testing.T) {
	m := deliveryModel(t)
	withDeliveries(t, m, func(*Config) {}, func(t *testing.T, n *Node) {
		_, before := askDeliveries(t, n, 50, "late", false)
		s := nodetest.ParseSchema(t, strings.Replace(deliverySchema,
			`,{"name":"late","kind":"boolean"}`, "", 1))
		rows := fedtest.Must(storetest.Rows(n.Store(), s))
		next := untrainedDeliveryModel(s, rows)
		_, id := nodetest.Encode(t, next)
		n.live.Flush(next)
		n.server.Swap(next, 2, id)
		if _, after := askDeliveries(t, n, 0, "", nil); before == "" || after != "" {
			t.Errorf("reports %q, and then %q", before, after)
		}
	})
}

func TestLiveMetricsCountGroups(t *testing.T) {
	withDeliveries(t, deliveryModel(t), func(*Config) {}, func(t *testing.T, n *Node) {
		storetest.Import(t, n.Store(), store.Train, deliveriesCSV(rand.New(rand.NewPCG(1, 4)), 1, 80))
		n.live.Refresh(t.Context())
		got := strings.Join(modelDisclosures(n.live.Condition("days"), false), "\n")
		if !strings.Contains(got, "on 80 rows in 40 groups") {
			t.Error(got)
		}
	})
}

// A slow check makes the monitor rest. It must still check the requests that arrive meanwhile.
func TestRequestsDuringARestAreChecked(t *testing.T) {
	withDeliveries(t, deliveryModel(t), func(*Config) {}, func(t *testing.T, n *Node) {
		n.live.Now = func() time.Time { time.Sleep(time.Second); return time.Now() }
		askDeliveries(t, n, 1, "", nil)
		n.live.Now = time.Now
		_, resting := askDeliveries(t, n, 60, "late", false)
		time.Sleep(time.Hour)
		if _, later := askDeliveries(t, n, 0, "", nil); resting != "" || later != "late constant" {
			t.Errorf("reports %q, and then %q", resting, later)
		}
	})
}
