package federation

import (
	"compress/gzip"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"choir.example/internal/basket"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/privacy/audit"
)

// These tests run Online Retail with one customer on each of 1,000 real devices. Twenty are online
// at once, and a third never return after they have enrolled.
const retailDevices, retailOnline = 1000, 20

// post sends a request to a running device, as its app would.
func (f *deviceFleet) post(p *runningNode, path, body string) []byte {
	w := httptest.NewRecorder()
	p.n.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
	if w.Code != http.StatusOK {
		f.t.Fatalf("%s: %s", path, w.Body)
	}
	return w.Body.Bytes()
}

// installShopper installs a device whose app adds the given CSV lines, with the default splits.
func (f *deviceFleet) installShopper(lines string) {
	p := f.install(datasets.Parts{})
	f.must(p.open())
	f.post(p, "/v2/tables/purchases/rows", "customer,order,item\n"+lines)
	f.must(p.n.Close())
	p.n = nil
}

// trainOnRetail runs a job, kills the leader after ten minutes and returns its release.
func (f *deviceFleet) trainOnRetail(keys string) *model.Model {
	f.submitFile("shop", keys)
	began, killed, finished := time.Now(), false, f.finished("shop")
	f.visit(f.phones[retailDevices/3:], retailOnline, 12*time.Hour, func() bool {
		if !killed && time.Since(began) > 10*time.Minute {
			f.Kill(f.Leader(f.t.Context()))
			killed = true
		}
		return finished()
	})
	f.disconnectAll()
	updates := uint64(0)
	for _, r := range logged[*audit.RoundClosed](f) {
		if r.Round > 0 && r.Model != [32]byte{} {
			updates += r.Count
		}
	}
	variant := logged[*audit.Released](f)[0].Variants[0]
	f.t.Logf("%d training updates in %v", updates, time.Since(began))
	if !variant.Published || !killed {
		f.t.Errorf("the leader was killed: %v; the release is %+v", killed, variant)
	}
	file, err := f.Blob(f.t.Context(), variant.Blob[:])
	f.must(err)
	m, err := model.DecodeAny(file)
	f.must(err)
	return m
}

// withNextItemFleet passes the histories of all customers, and of those whose devices return.
func withNextItemFleet(t *testing.T, test func(f *deviceFleet, all, returning *datasets.Histories)) {
	purchases, err := samples.ReadPurchases()
	if err != nil {
		t.Fatal(err)
	}
	withDevices(t, 3, purchases.Schema(20), func(f *deviceFleet) {
		all := purchases.NextItem()
		returning := &datasets.Histories{MaxItem: all.MaxItem}
		for i, customer := range f.rng.Perm(len(all.Train))[:retailDevices] {
			var lines strings.Builder
			for order, item := range all.Train[customer] {
				fmt.Fprintf(&lines, "1,%d,%d\n", order+1, item)
			}
			f.installShopper(lines.String())
			if i >= retailDevices/3 {
				returning.Train = append(returning.Train, all.Train[customer])
			}
		}
		test(f, all, returning)
	})
}

// lastItemHitRate returns HR@10 for each customer's last item, which no device has. A tie is a
// miss.
func lastItemHitRate(m *model.Model, h *datasets.Histories) float64 {
	queries, seen := h.Queries(20, true)
	p, scores, hits := family.Of(m.Network.Family()).Predictor(m.Params), make([]float32, h.MaxItem+1), 0
	for i, target := range queries.Y {
		p.Predict(queries.X[20*i:][:20], scores)
		for _, item := range seen[i] {
			scores[item] = -math.MaxFloat32
		}
		rank := 0
		for _, score := range scores[1:] {
			if score >= scores[int(target)] {
				rank++
			}
		}
		if rank <= 10 {
			hits++
		}
	}
	return float64(hits) / float64(len(queries.Y))
}

func TestRetailDevicesLearnCounts(t *testing.T) {
	tier.Datasets.Require(t)
	withNextItemFleet(t, func(f *deviceFleet, all, returning *datasets.Histories) {
		m := f.trainOnRetail("recommend: counts\nprivacy: {updates: plain}")
		federated, contributors := lastItemHitRate(m, all), logged[*audit.RoundClosed](f)[1].Count
		tally, rows := family.Of(m.Network.Family()).Tally(1, 0), returning.Windows(20)
		table, err := tally.Contribute(m.Params, rows.X, rows.Y, nil)
		f.must(err)
		sum := make([]int64, len(table))
		for i, n := range table {
			sum[i] = int64(n)
		}
		tally.Advance(m.Params, sum)
		pooled := lastItemHitRate(m, all)
		t.Logf("HR@10 is %.4f from %d devices, and %.4f from all their rows", federated, contributors, pooled)
		if contributors < 650 || federated < pooled-.01 {
			t.Error("expected 650 devices, and a result within 0.01 of the pooled counts")
		}
		f.recount()
	})
}

func TestRetailDevicesLearnANetwork(t *testing.T) {
	tier.Datasets.Require(t)
	// Both get about 2,000 updates: a masked round takes the seven or so devices that are not resting.
	for updates, rounds := range map[string]int{"plain": 100, "masked": 290} {
		t.Run(updates, func(t *testing.T) {
			withNextItemFleet(t, func(f *deviceFleet, all, _ *datasets.Histories) {
				for _, p := range f.phones { // a recount would need gigabytes
					p.deps.Observe.Holding, p.deps.Observe.Receipt = nil, nil
				}
				keys := fmt.Sprintf("rounds: %d\nprivacy: {updates: %s}", rounds, updates)
				rate := lastItemHitRate(f.trainOnRetail(keys), all)
				t.Logf("HR@10 is %.4f", rate)
				if rate < .19 {
					t.Error("expected at least 0.19")
				}
			})
		})
	}
}

// retailCustomer holds a customer's rows before a cutoff, and the items of the first later basket.
type retailCustomer struct {
	rows []schemas.Row
	next []string
}

func readRetailCustomers(f *deviceFleet, cutoffMinute int) []retailCustomer {
	file, err := os.Open(filepath.Join(tier.DataDir(f.t), "online-retail", "purchases.csv.gz"))
	f.must(err)
	defer file.Close()
	text, err := gzip.NewReader(file)
	f.must(err)
	lines, err := csv.NewReader(text).ReadAll()
	f.must(err)
	customers, nextMinute := make([]retailCustomer, 5000), map[int]int{}
	start := time.Now().Unix() - 60*int64(cutoffMinute) // the job runs on the day of the cutoff
	for _, line := range lines[1:] {
		id, _ := strconv.Atoi(line[0])
		minute, _ := strconv.Atoi(line[3])
		item, _ := strconv.Atoi(line[4])
		switch c, name := &customers[id], strconv.Itoa(item+1); {
		case minute < cutoffMinute:
			c.rows = append(c.rows, schemas.Row{1, float64(start + 60*int64(minute)), float64(item + 1)})
		case c.next == nil || nextMinute[id] == minute && !slices.Contains(c.next, name):
			c.next, nextMinute[id] = append(c.next, name), minute
		}
	}
	f.rng.Shuffle(len(customers), func(i, k int) { customers[i], customers[k] = customers[k], customers[i] })
	return slices.DeleteFunc(customers, func(c retailCustomer) bool { return c.rows == nil })
}

// recommended returns the items that a running device recommends to its customer.
func (f *deviceFleet) recommended(p *runningNode, onlyNew bool) (items []string) {
	var reply struct{ Outputs []struct{ Data []any } }
	f.must(json.Unmarshal(f.post(p, "/v2/models/shop/infer", fmt.Sprintf(`{"parameters": {"only_new": %v},
		"inputs": [{"name": "customer", "datatype": "INT64", "shape": [1], "data": [1]}]}`, onlyNew)), &reply))
	for _, item := range reply.Outputs[0].Data {
		items = append(items, fmt.Sprint(item))
	}
	return items
}

func TestRetailDevicesRecommendTheNextBasket(t *testing.T) {
	tier.Datasets.Require(t)
	schema := (&samples.Purchases{Items: make([]string, 3659)}).Schema(20)
	schema.Baskets = true
	withDevices(t, 3, schema, func(f *deviceFleet) {
		customers := readRetailCustomers(f, 482400)[:retailDevices]
		for _, c := range customers {
			var lines strings.Builder
			for _, row := range c.rows {
				fmt.Fprintf(&lines, "1,%.0f,%.0f\n", row[1], row[2])
			}
			f.installShopper(lines.String())
		}
		m := f.trainOnRetail("privacy: {updates: plain}")
		var outcomes []basket.Outcome
		for i, c := range customers {
			if c.next == nil {
				continue
			}
			p, log := f.phones[i], basket.NewLog(schema)
			f.connect(p)
			f.until("the device serves the release", time.Minute, func() bool {
				status, err := p.n.Status()
				return err == nil && len(status.Models) == 1 && status.Models[0].Version == 1
			})
			for _, row := range c.rows {
				log.Add(schema, row, basket.Train)
			}
			_, served, _ := predictor.NewRecommender(m, log, true).Backtest(
				basket.Later{Customer: 1, Items: c.next}, f.recommended(p, false), f.recommended(p, true))
			outcomes = append(outcomes, served)
			f.disconnect(p)
		}
		sums := basket.Sum(outcomes).Sums
		onAll := func(sum int) float64 { return float64(sums[sum]) / basket.SumUnit / float64(len(outcomes)) }
		onNew := func(sum int) float64 { return float64(sums[sum]) / float64(sums[basket.SumNew]) }
		t.Logf("NDCG@10 on %d baskets: %.4f; buy-again %.4f; popularity %.4f. On new items: %.4f; popularity %.4f",
			len(outcomes), onAll(basket.SumServed), onAll(basket.SumBuyAgain), onAll(basket.SumPopular),
			onNew(basket.SumNewServed), onNew(basket.SumNewPopular))
		if sums[basket.SumServed] < sums[basket.SumBuyAgain] || sums[basket.SumNewServed] < sums[basket.SumNewPopular] {
			t.Error("a baseline is better")
		}
	})
}
