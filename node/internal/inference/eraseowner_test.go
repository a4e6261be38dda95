package inference

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// shopWithTables is like shopOf, but also imports the given rows into a table.
func shopWithTables(t testing.TB, length int, rows string) *Server {
	t.Helper()
	s, dir := shopOf(t, length, "a", "b", "c", "d", "e"), t.TempDir()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err == nil {
		s.deps.Tables, err = store.OpenTables(dir, box)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.deps.Tables.Close() })
	s.deps.Store, err = s.deps.Tables.SetSchema("", s.deps.Store.Schema())
	for _, file := range strings.Split(rows, "\f") {
		if err == nil {
			_, err = s.deps.Store.Import(t.Context(), strings.NewReader("customer,order,item\n"+file),
				store.Source{})
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// recommend returns the id and the warnings of a prediction for a customer.
func recommend(t testing.TB, s *Server, customer string) (id, warnings string) {
	w := ask(s.handler(), "POST", inferPath, strings.Replace(askCustomer, "7", customer, 1)+"}", nil)
	var got struct{ Parameters map[string]string }
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != 200 {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	return got.Parameters["prediction_id"], got.Parameters["warnings"]
}

// eraseCustomer erases a customer. It calls the meanwhile function after the tables have been
// updated, but before the server's own state has.
func eraseCustomer(t testing.TB, s *Server, id string, meanwhile func()) *store.Owned {
	t.Helper()
	o, err := s.deps.Tables.FindOwner(t.Context(), id, false)
	if err == nil {
		err = s.Forget(o, func() error {
			defer meanwhile()
			return s.deps.Tables.Erase(t.Context(), o)
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestErasureReachesHistoriesAndRememberedPredictions(t *testing.T) {
	s := shopWithTables(t, 2, "7,1,b\n7,2,c\n8,3,a\n")
	his, _ := recommend(t, s, "7")
	other, _ := recommend(t, s, "8")
	shown, _ := s.deps.Tables.FindOwner(t.Context(), "7", true)
	s.FindOwner(shown)
	if len(shown.Predictions) != 1 || shown.Predictions[0].Rows[0].From != his ||
		fmt.Sprint(shown.Predictions[0].Rows[0].Values["history"]) != "[b c]" ||
		shown.Predictions[0].Rows[0].Values["item"] != nil {
		t.Errorf("shown: %+v", shown.Predictions)
	}
	var during string
	eraseCustomer(t, s, "7", func() {
		feeder := s.tableLockOf(s.deps.Store.Schema())
		feeder.Lock() // a request that reloaded the rows would block on this lock
		defer feeder.Unlock()
		during, _ = recommend(t, s, "7")
	})
	holdings := s.models()["toy"].histories.holdings
	if items, _ := holdings.Complete([]float64{7, 9, 0, 0, 0}, 0); items != nil {
		t.Errorf("the server still has the items %v", items)
	}
	for _, id := range []string{his, during} {
		_, err := s.addFeedback(Feedback{PredictionID: id, Outcome: "d"})
		if !errors.Is(err, ErrUnknownPrediction) {
			t.Errorf("feedback on an earlier prediction: %v", err)
		}
	}
	s.token = "0123456789abcdef0123456789abcdef"
	w := ask(s.handler(), "POST", "/v2/tables/purchases/rows", "customer,order,item\n7,1,b\n9,1,b\n",
		s.token.show)
	if got := w.Body.String(); !strings.Contains(got, `"added":1`) ||
		!strings.Contains(got, `"blocked":1`) {
		t.Errorf("old rows by HTTP: %s", got)
	}
	s.deps.Now = func() time.Time { return time.Now().Add(time.Hour) }
	fresh, warnings := recommend(t, s, "7")
	if !strings.Contains(warnings, "no rows for this customer") {
		t.Errorf("warnings: %q", warnings)
	}
	for _, c := range []struct {
		body           string
		added, blocked int
	}{
		{askCustomer + `,"model":"toy","prediction_id":"` + his + `"`, 0, 1},
		{`{"prediction_id":"` + other + `"`, 1, 0},
		{`{"prediction_id":"` + fresh + `"`, 1, 0},
	} {
		taken, err := s.TakeFeedback(strings.NewReader(c.body + `,"outcome":"d"}`))
		if err != nil || taken.Examples != c.added || taken.Blocked != c.blocked {
			t.Errorf("%s: %+v, %v", c.body, taken, err)
		}
	}
}

func TestRowsThatComeDuringTheDelayAreNotUsed(t *testing.T) {
	s := shopWithTables(t, 2, "7,1,b\n8,3,a\n")
	s.token = "0123456789abcdef0123456789abcdef"
	suspend := func(ids ...string) {
		err := s.Forget(nil, func() error { return s.deps.Tables.Suspend(t.Context(), ids) })
		if err != nil {
			t.Fatal(err)
		}
	}
	wantItems := func(after string, customer float64, want int) {
		t.Helper()
		items, _ := s.models()["toy"].histories.holdings.Complete([]float64{customer, 9, 0, 0, 0}, 0)
		if len(items) != want {
			t.Errorf("after %s, customer %v has the items %v, want %d", after, customer, items, want)
		}
	}
	recommend(t, s, "8")
	s.Measure(map[string]uint64{"toy": 1})
	suspend("7")
	wantItems("the order", 7, 0)
	ask(s.handler(), "POST", "/v2/tables/purchases/rows", "customer,order,item\n7,4,c\n8,4,c\n",
		s.token.show)
	wantItems("rows by HTTP", 7, 0)
	wantItems("rows by HTTP", 8, 2)
	for customer, counts := range map[string]bool{"7": false, "8": true} {
		id, _ := recommend(t, s, customer)
		before := s.stats.byModel["toy"].recent.Examples
		if _, err := s.addFeedback(Feedback{PredictionID: id, Outcome: "d"}); err != nil {
			t.Fatal(err)
		}
		if after := s.stats.byModel["toy"].recent.Examples; (after != before) != counts {
			t.Errorf("feedback of %s: %d judged, then %d", customer, before, after)
		}
		shown, _ := s.deps.Tables.FindOwner(t.Context(), customer, true)
		s.FindOwner(shown)
		if shown.Predictions[0].Rows[0].Hidden == counts {
			t.Errorf("the prediction of %s is shown as %+v", customer, shown.Predictions[0].Rows[0])
		}
	}
	wantItems("feedback", 7, 0)
	suspend()
	wantItems("the refusal", 7, 3)
}

// The customer has 1,000 rows, spread over the whole table, so nearly every block is rewritten.
func BenchmarkErase(b *testing.B) {
	size := tier.Size(1_000_000)
	var rows strings.Builder
	for i := range size {
		customer := 10 + i%50_000
		if i%max(size/1000, 1) == 0 {
			customer = 7
		}
		if i > 0 && i%100_000 == 0 {
			rows.WriteByte('\f')
		}
		fmt.Fprintf(&rows, "%d,%d,%c\n", customer, 1_700_000_000+i, 'a'+i%5)
	}
	s := shopWithTables(b, 20, rows.String())
	recommend(b, s, "10")
	var done atomic.Bool
	var waits []time.Duration
	var caller sync.WaitGroup
	caller.Go(func() {
		for next := time.Tick(time.Millisecond); !done.Load(); <-next {
			asked := time.Now()
			recommend(b, s, "10")
			waits = append(waits, time.Since(asked))
		}
	})
	start, cpu := time.Now(), processorTime(b)
	o := eraseCustomer(b, s, "7", func() {})
	took := time.Since(start)
	done.Store(true)
	caller.Wait()
	slices.Sort(waits)
	if o.Count() < min(size, 1000) {
		b.Errorf("only %d rows were erased", o.Count())
	}
	b.ReportMetric(float64(took), "ns/op")
	b.ReportMetric((processorTime(b) - cpu).Seconds(), "cpu-s")
	b.ReportMetric(1000*quantile(waits, .99).Seconds(), "predict-p99-ms")
}

func TestFeedbackWithALocalTimeBringsNoErasedCustomerBack(t *testing.T) {
	s := shopWithTables(t, 2, "7,1,b\n8,3,a\n")
	eraseCustomer(t, s, "7", func() {})
	soon := time.Now().UTC().Add(5 * time.Hour)
	for at, blocked := range map[string]int{soon.Format(time.DateTime): 1, soon.Format(time.RFC3339): 0} {
		inputs := strings.TrimSuffix(askCustomer, "]") +
			`,{"name":"order","datatype":"BYTES","shape":[1],"data":["` + at + `"]}]`
		w := ask(s.handler(), "POST", inferPath, inputs+"}", nil)
		var got struct{ Parameters map[string]string }
		if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != 200 {
			t.Fatalf("%d %s", w.Code, w.Body)
		}
		for _, body := range []string{`{"prediction_id":"` + got.Parameters["prediction_id"] + `"`,
			inputs + fmt.Sprintf(`,"model":"toy","prediction_id":"%032d"`, blocked)} {
			taken, err := s.TakeFeedback(strings.NewReader(body + `,"outcome":"d"}`))
			if err != nil || taken.Blocked != blocked || taken.Examples != 1-blocked {
				t.Errorf("%s: %+v, %v", body, taken, err)
			}
		}
	}
}

// ordersServer serves the toy model from a table that also has a key and an owner column.
func ordersServer(t *testing.T, rows string) *Server {
	s := answeringServer(t)
	schema := withKey(nodetest.Schema(t))
	schema.Columns = append(schema.Columns, schemas.Column{Name: "who", Owner: true})
	schema.Complete()
	withTables(t, s, t.TempDir(), schema)
	table, err := s.deps.table(schema)
	if err == nil {
		_, err = table.Import(t.Context(),
			strings.NewReader("id,who,income,y,age,colour,member\n"+rows), store.Source{})
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// orderInputs returns the inputs of a request for one order, whose customer may be empty.
func orderInputs(id, who string) string {
	return fmt.Sprintf(`"inputs":[{"name":"income","datatype":"FP64","shape":[1],"data":[5]},
		{"name":"id","datatype":"BYTES","shape":[1],"data":[%q]},
		{"name":"who","datatype":"BYTES","shape":[1],"data":[%q]}]`, id, who)
}

func TestNoRequestBringsAnErasedOrderBack(t *testing.T) {
	s := ordersServer(t, "P0,ann,5,false,,,\n")
	predict := func(id string) string { return predictionOf(t, s, "{"+orderInputs(id, "")+"}") }
	hers := predict("P0")
	guests := predict("P1")
	o := eraseCustomer(t, s, "ann", func() {})
	if len(o.Predictions) != 1 || o.Predictions[0].Count != 1 || len(o.Gaps()) > 0 {
		t.Errorf("predictions %+v, gaps %v", o.Predictions, o.Gaps())
	}
	_, err := s.addFeedback(Feedback{PredictionID: hers, Outcome: true})
	if !errors.Is(err, ErrUnknownPrediction) {
		t.Errorf("feedback on her order: %v", err)
	}
	for body, blocked := range map[string]int{
		`"prediction_id":"` + predict("P0") + `"`:                               1,
		orderInputs("P0", "") + `,"model":"toy","prediction_id":"` + hers + `"`: 1,
		`"prediction_id":"` + guests + `"`:                                      0,
	} {
		taken, err := s.TakeFeedback(strings.NewReader("{" + body + `,"outcome":true}`))
		if err != nil || taken.Blocked != blocked || taken.Examples != 1-blocked {
			t.Errorf("%s: %+v, %v", body, taken, err)
		}
	}
}

func TestRequestsAndFeedbackMatchAnAddressInAnyCase(t *testing.T) {
	s := ordersServer(t, "P0,bob@example.org,5,false,,,\n")
	predict := func(id, who string) string {
		return predictionOf(t, s, "{"+orderInputs(id, who)+"}")
	}
	feedback := func(id string) *FeedbackTaken {
		t.Helper()
		taken, err := s.addFeedback(Feedback{PredictionID: id, Outcome: true})
		if err != nil {
			t.Fatal(err)
		}
		return taken
	}
	feedback(predict("P1", "aNn@example.org"))
	predict("P2", "anN@example.org")
	predict("P3", "bOb@example.org")
	o := eraseCustomer(t, s, "ann@example.org", func() {})
	if o.Count() != 1 || len(o.Predictions) != 1 || o.Predictions[0].Count != 2 {
		t.Errorf("%d rows, and the predictions %+v", o.Count(), o.Predictions)
	}
	if taken := feedback(predict("P4", "aNN@example.org")); taken.Blocked != 1 {
		t.Errorf("feedback after the erasure: %+v", taken)
	}
}
