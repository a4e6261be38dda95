package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/testutil/tier"
	"choir.example/model"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/recorder"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// orderShop serves a model y that predicts a cancellation for each order without a promotion.
type orderShop struct {
	*grocer
	table *store.Store
	start time.Time
}

const orderColumns = `"name":"orders","unit":"row","label":"y","grow":true,"logPredictions":true,
	"columns":[{"name":"id","kind":"key","key":true},{"name":"at","kind":"time"},
	{"name":"customer","kind":"id","hashed":true,"owner":true,"min":1,"max":1e15},
	{"name":"price","kind":"numeric","max":99},{"name":"promotion","kind":"boolean"},
	{"name":"y","kind":"boolean"}]`

func withOrderShop(t *testing.T, more string, test func(*testing.T, *orderShop)) {
	withGrocer(t, nil, func(t *testing.T, g *grocer) {
		s := &orderShop{grocer: g, start: time.Now()}
		s.table = fedtest.Must(g.Tables().SetSchema("", nodetest.ParseSchema(t, "{"+more+orderColumns+"}")))
		s.close(10_000, 10_200, nil)
		s.release(1, "")
		defer g.recorder.Start()()
		time.Sleep(time.Minute)
		test(t, s)
	})
}

func (s *orderShop) release(version uint64, without string) *model.Model {
	job := *s.table.Schema().WithoutKeys()
	job.Columns = slices.DeleteFunc(slices.Clone(job.Columns),
		func(c schemas.Column) bool { return c.Name == without })
	return s.serveWeight(&job, version, "promotion", -2)
}

// serveWeight serves a linear model that uses at most one input.
func (s *orderShop) serveWeight(job *schemas.Schema, version uint64, input string, w float32) *model.Model {
	rows := []schemas.Row{make(schemas.Row, job.Values()), make(schemas.Row, job.Values())}
	if from, to := job.Place(input); from < to {
		rows[1][from] = 1
	}
	spec := fedtest.Must(model.Head{}.Spec(model.Architecture{Name: "linear"}, job.Input(), 1))
	m := &model.Model{Name: "y", Variant: "float32", Network: fedtest.Must(spec.Compile()), Schema: job,
		Statistics: fedtest.Must(schemas.NewStatistics(job, schemas.Collect(job, rows)))}
	m.Params = make([]float32, len(m.Network.Initial(1)))
	n := job.Features()
	x := make([]float32, 2*n)
	m.Statistics.RowFeatures(rows, x)
	for i := range n {
		m.Params[i] = w * (x[n+i] - x[i])
	}
	s.serve(m, version)
	return m
}

// Every fifth order is cancelled, and so is each order of the same customer. Every other order has a
// promotion, which says nothing about that.
func isCancelled(i int) bool { return i%5 == 0 }

func (s *orderShop) placed(i int) string {
	return s.start.Add(time.Duration(i-20_000) * time.Second).UTC().Format(time.RFC3339)
}

func (s *orderShop) post(path string, body any) []byte {
	w := httptest.NewRecorder()
	r := httptest.NewRequest("POST", "/v2/models/y/"+path, bytes.NewReader(fedtest.Must(json.Marshal(body))))
	r.Header.Set("Content-Type", "application/json")
	s.server.Handler().ServeHTTP(w, r)
	if w.Code != 200 {
		s.t.Fatal(w.Body)
	}
	return w.Body.Bytes()
}

// request predicts some open orders, and returns the prediction's id.
func (s *orderShop) request(from, to int, omit ...string) string {
	var inputs []any
	for name, value := range map[string]func(int) string{
		"id": strconv.Itoa, "at": s.placed, "price": func(i int) string { return fmt.Sprint(i % 97) },
		"customer":  func(i int) string { return fmt.Sprint("c", i/10_000, "-", i%50) },
		"promotion": func(i int) string { return fmt.Sprint(i%2 == 0) },
	} {
		var data []string
		for i := from; i < to; i++ {
			data = append(data, value(i))
		}
		if !slices.Contains(omit, name) {
			inputs = append(inputs, map[string]any{"name": name, "datatype": "BYTES",
				"shape": []int{to - from}, "data": data})
		}
	}
	var reply struct{ Parameters map[string]string }
	_ = json.Unmarshal(s.post("infer", map[string]any{"inputs": inputs}), &reply)
	return reply.Parameters["prediction_id"]
}

func (s *orderShop) predict(from, to int, omit ...string) {
	s.request(from, to, omit...)
	time.Sleep(time.Second)
	s.live.Refresh(s.t.Context())
}

// close imports the outcomes of some orders. A cancellation removes the promotion.
func (s *orderShop) close(from, to int, only func(int) bool) {
	time.Sleep(time.Second)
	s.addLines(s.table, "id,customer,at,price,promotion,y", from, to, func(i int) string {
		if only != nil && !only(i) {
			return ""
		}
		return fmt.Sprintf("%d,c%d-%d,%s,%d,%t,%t", i, i/10_000, i%50, s.placed(i), i%97,
			i%2 == 0 && !isCancelled(i), isCancelled(i))
	})
}

func loggedEntries(t *testing.T, table *store.Store) (all []predictionlog.Entry) {
	sn := table.Snapshot()
	defer sn.Close()
	err := sn.Predictions().Each(predictionlog.ChunkPrefix,
		func(_ *predictionlog.Header, e *predictionlog.Entry) { all = append(all, *e) })
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func (s *orderShop) wantLogged(n int) {
	s.t.Helper()
	if got := len(loggedEntries(s.t, s.table)); got != n {
		s.t.Errorf("the log has %d predictions; want %d", got, n)
	}
}

func (s *orderShop) wantStatus(text string) {
	s.t.Helper()
	all := s.live.Reports()
	if got := strings.Join(all[len(all)-1].Lines(true), "\n"); !strings.Contains(got, text) {
		s.t.Errorf("the status lacks %q:\n%s", text, got)
	}
}

func TestLiveMetricScoresTheFirstServedPrediction(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		s.close(11_000, 11_200, nil)
		s.wantStatus("scores imported rows")
		revision := s.table.Revision()
		s.predict(0, 600)
		s.predict(0, 600, "promotion")
		s.predict(10_000, 10_100) // their outcomes are known
		s.wantLogged(600)
		if s.table.Revision() != revision || len(s.Tables().List()) != 2 || len(s.table.List()) != 2 {
			t.Error("readers of rows can see the log")
		}
		s.release(2, "")
		s.close(0, 600, nil)
		h, c := s.live.Headline("y"), s.live.Condition("y")
		if h.Served != .5 || h.Rows != 600 || s.live.Record("y").Headline.Served != .75 ||
			!slices.Equal(c.Values, []float32{.5}) || !slices.Equal(c.LateInputs, []string{"promotion"}) {
			t.Errorf("%v; reported %v", h, c)
		}
		s.wantStatus("promotion changed after the prediction in 50 % of the rows where y is true, and in 0 %")

		time.Sleep(24 * time.Hour)
		s.close(0, 601, nil)
		if c := s.live.Condition("y"); len(c.Days) != 1 || s.live.Headline("y").Rows != 600 {
			t.Errorf("a second import counted again: %v", c)
		}
		s.release(3, "promotion")
		if c := s.live.Condition("y"); c.LateInputs != nil || c.Values != nil {
			t.Errorf("after the fix: %v", c)
		}
	})
}

func TestMostlyOpenPeriodsHaveNoMetric(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		s.predict(0, 1000)
		s.close(0, 1000, func(i int) bool { return i%5 < 2 })
		h, c := s.live.Headline("y"), s.live.Condition("y")
		if h != nil || c.Values != nil {
			t.Errorf("%v; reported %v", h, c)
		}
		s.wantStatus("400 rows: waiting for outcomes; 60 % still open")
		time.Sleep(72 * time.Hour) // the remaining outcomes have only one class
		s.close(0, 1000, nil)
		h, c = s.live.Headline("y"), s.live.Condition("y")
		if h.OpenShare != 0 || h.Verdict != scorecard.NotBetter || !slices.Equal(c.Rows, []uint32{1000}) {
			t.Errorf("%v; reported %v", h, c)
		}
		fedtest.Must(s.table.Delete(s.table.List()[2].ID))
		s.live.Refresh(t.Context())
		s.wantStatus("60 % are still open")
	})
}

func TestOnlySharedLoggedPredictionsAreReported(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		m := s.release(2, "")
		served := &recorder.Served{By: m, To: s.table, Batch: predictionlog.Batch{Model: "y", Release: 2,
			Schema: m.Schema, Table: s.table.Schema()}}
		scratch := *s
		scratch.table = fedtest.Must(s.Tables().SetSchema("scratch", s.table.Schema()))
		scratch.close(0, 200, nil)
		for _, row := range fedtest.Must(scratch.table.Rows(store.Train)) {
			served.Rows = append(served.Rows, row)
			served.Entries = append(served.Entries, predictionlog.Entry{At: time.Now().Unix(),
				Inputs: row[2:], Shared: []float64{.2}, Personal: []float64{1e-4 + 1e-9*row[len(row)-1]}})
		}
		s.recorder.Add(served)
		s.close(0, 200, nil)
		h, c := s.live.Headline("y"), s.live.Condition("y")
		if h.Served != 1 || c.Values[0] != .5 || c.Cards[0].First[0] != .5 {
			t.Errorf("%v; reported %v", h, c)
		}
	})
}

func TestFeedbackThatIsFasterThanTheLog(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		for i := range 60 {
			s.post("feedback", map[string]any{"prediction_id": s.request(i, i+1), "outcome": i%2 == 1})
		}
		s.predict(0, 1)
		if h := s.live.Headline("y"); !h.Logged || h.Rows != 60 || h.Served != 1 {
			t.Error(h)
		}
	})
}

func TestLogOutlastsTheLabelDelay(t *testing.T) {
	withOrderShop(t, `"labelDelay":"100d",`, func(t *testing.T, s *orderShop) {
		s.close(0, 300, nil)
		s.predict(0, 400, "customer")
		s.predict(0, 7, "id")
		s.wantStatus("300 predictions, of which 100 % are still open")
		s.wantStatus("100 predictions since the node started, because the request named neither")
		s.wantStatus("7 predictions since the node started, because the request lacked")
		time.Sleep(101 * 24 * time.Hour)
		fedtest.Must(s.Expire(t.Context(), true))
		fedtest.Must(s.table.Complete(t.Context(), time.Now()))
		s.live.Refresh(t.Context())
		if h := s.live.Headline("y"); h.Served != .5 || h.Rows != 300 {
			t.Error(h)
		}
		// The requests took their owners from rows that no longer exist.
		fedtest.Must(s.table.Delete(s.table.List()[1].ID))
		fedtest.Must(s.EraseOwner(t.Context(), "c0-1"))
		s.wantLogged(294)
		time.Sleep(91 * 24 * time.Hour)
		fedtest.Must(s.Expire(t.Context(), true))
		s.wantLogged(0)
	})
}

func TestStaleHistoryIsNoLateInput(t *testing.T) {
	withOrderShop(t, `"labelDelay":"1h","history":{"by":["customer"]},`, func(t *testing.T, s *orderShop) {
		s.serveWeight(s.table.Schema().WithoutKeys(), 2, "customer_mean_all", 2)
		s.predict(4000, 4600)
		s.close(0, 9000, nil)
		if c := s.live.Condition("y"); !c.StaleHistory || c.LateInputs != nil {
			t.Error(c)
		}
		fedtest.Must(s.EraseOwner(t.Context(), "c1-1"))
		if slices.ContainsFunc(loggedEntries(t, s.table),
			func(e predictionlog.Entry) bool { return len(e.History) > 0 }) {
			t.Error("history features outlived an erasure")
		}
	})
}

func TestLoggedPredictionsAreRows(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		ctx := t.Context()
		s.request(0, 100)
		shown := fedtest.Must(s.eraser.Show(ctx, "c0-1")).Predictions[0]
		if !shown.Logged || len(shown.Rows) != 2 || shown.Rows[0].Values["promotion"] != false {
			t.Errorf("shown as %+v", shown)
		}
		// Order 2 turns out to be this customer's too.
		storetest.Import(t, s.table, store.Train, "id,customer,at,price,promotion,y\n2,c0-1,"+s.placed(2)+",1,0,0")
		var backup bytes.Buffer
		if err := s.table.Backup(ctx, &backup, seal.Lock{Passphrase: "a long passphrase", Work: 1}, nil); err != nil {
			t.Fatal(err)
		}
		if n := fedtest.Must(s.EraseOwner(ctx, "c0-1")).Predictions[0].Count; n != 3 {
			t.Errorf("erased %d predictions", n)
		}
		s.predict(51, 52)
		s.wantLogged(97)

		off := *s.table.Schema()
		off.LogPredictions = false
		fedtest.Must(s.Tables().SetSchema("", &off))
		s.predict(200, 210)
		s.wantLogged(0)

		fedtest.Must(s.Tables().Drop("orders"))
		fedtest.Must(s.Tables().Restore(ctx, "", &backup, seal.Unlock{Passphrase: "a long passphrase"}))
		s.table = fedtest.Must(s.Tables().Find("orders"))
		s.wantLogged(97)

		s.predict(19_900, 19_910) // placed hours after the others
		_ = s.Tables().SetKeep(store.Keep{All: 4 * time.Hour, Now: time.Now, Machine: time.Now})
		fedtest.Must(s.Expire(ctx, true))
		s.wantLogged(10)
		time.Sleep(2 * time.Hour)
		fedtest.Must(s.Expire(ctx, true))
		time.Sleep(3 * time.Hour) // the table has no more rows to expire
		fedtest.Must(s.Expire(ctx, true))
		s.wantLogged(0)
	})
}

func TestAFailedWriteDoesNotFailThePrediction(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		_ = s.table.Close()
		s.predict(0, 10)
		if c := s.recorder.Counts("y"); c != (predictionlog.Counts{Lost: 10}) {
			t.Error(c)
		}
	})
}

func TestAFullLogKeepsTheSmallestKeys(t *testing.T) {
	tier.Long.Require(t)
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		const n = 250_000
		for from := 20_000; from < 20_000+n; from += 1000 {
			s.request(from, from+1000)
			synctest.Wait()
		}
		s.recorder.Flush()
		all, largest := loggedEntries(t, s.table), 0.0
		for _, e := range all {
			largest = max(largest, float64(e.Key)/(1<<64))
		}
		if len(all) < 100_000 || len(all) > 150_000 || math.Abs(largest-float64(len(all))/n) > .01 {
			t.Errorf("the log has %d keys, up to %.3f", len(all), largest)
		}
	})
}

func (s *orderShop) hasAlert(code string) bool {
	return slices.ContainsFunc(s.alerts(), func(a Alert) bool { return a.Code == code && a.Model == "y" })
}

func TestADayOfTheLogIsReportedOnceItIsFinished(t *testing.T) {
	for wait, closes := range map[time.Duration]func(int) bool{
		3: func(i int) bool { return i < 800 }, 14: func(i int) bool { return i < 400 },
	} {
		withOrderShop(t, "", func(t *testing.T, s *orderShop) {
			s.release(2, "promotion")
			s.predict(0, 1000)
			s.close(0, 1000, closes)
			for points, days := range []time.Duration{wait - 1, 2} {
				time.Sleep(days * 24 * time.Hour)
				s.live.Refresh(t.Context())
				if c := s.live.Condition("y"); len(c.Days) != points || s.hasAlert("baseline") != (points > 0) {
					t.Error(c, s.alerts())
				}
			}
			time.Sleep(24 * time.Hour)
			s.close(0, 1000, nil) // the reported value lacks these outcomes, and cannot be corrected
			if c := s.live.Condition("y"); len(c.Days) != 0 || s.live.Headline("y").Rows != 1000 {
				t.Error(c)
			}
		})
	}
}

// A third of the cancellations arrive after eight days. Three orders of each day never close.
func TestTheLogLearnsHowLateOutcomesAre(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		isPrompt := func(i int) bool { return i%15 != 0 }
		wantAfter := func(days time.Duration, rows ...uint32) {
			t.Helper()
			time.Sleep(days * 24 * time.Hour)
			s.live.Refresh(t.Context())
			if c := s.live.Condition("y"); !slices.Equal(c.Rows, rows) {
				t.Errorf("reported metrics of %v rows; want %v", c.Rows, rows)
			}
		}
		s.predict(0, 303)
		s.close(0, 300, isPrompt)
		wantAfter(0) // 92 % have an outcome, but nothing is known about the others
		if h := s.live.Headline("y"); h != nil {
			t.Error(h)
		}
		wantAfter(4, 280)
		wantAfter(4, 280)
		s.close(0, 300, nil)
		wantAfter(0)

		s.predict(600, 903)
		s.close(600, 900, isPrompt)
		wantAfter(4)
		wantAfter(4)
		s.close(600, 900, nil)
		wantAfter(2, 300)
	})
}

func TestOneLoggedFileDoesNotEndMonitoring(t *testing.T) {
	tier.Long.Require(t)
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		s.predict(0, 100)
		for d := range 13 {
			time.Sleep(24 * time.Hour)
			s.addLines(s.table, "id,customer,at,price,promotion,y", d*300, d*300+300, func(i int) string {
				return fmt.Sprintf("%d,c,%s,%d,%t,%t", i, s.placed(i), i%97, i%2 == 0, i%2 == 1 != (d > 5))
			})
			if d == 8 && !s.hasAlert("quality") {
				t.Error(s.alerts())
			}
		}
		if c := s.live.Condition("y"); c.Logged || len(c.Days) == 0 {
			t.Error(c)
		}
	})
}

func TestLogOfEarlierReleases(t *testing.T) {
	for without, late := range map[string]bool{"": true, "promotion": false} {
		withOrderShop(t, "", func(t *testing.T, s *orderShop) {
			s.live.Withhold("y", 1)
			s.predict(0, 1000)
			s.release(2, without)
			s.close(0, 1000, nil)
			c := s.live.Condition("y")
			if c.LateInputs != nil || c.Days != nil || s.hasAlert("late_input") != late || s.hasAlert("baseline") {
				t.Error(c, s.alerts())
			}
		})
	}
}

func TestLogSurvivesAClockJump(t *testing.T) {
	for keep, want := range map[time.Duration]int{0: 10, 200 * 24 * time.Hour: 20} {
		withOrderShop(t, "", func(t *testing.T, s *orderShop) {
			_ = s.Tables().SetKeep(store.Keep{All: keep, Now: time.Now, Machine: time.Now})
			fedtest.Must(s.Expire(t.Context(), true))
			s.predict(0, 10)
			time.Sleep(24 * time.Hour)
			s.predict(10, 20)
			time.Sleep(365 * 24 * time.Hour)
			fedtest.Must(s.Tables().Expire(t.Context(), store.Sweep{Destroy: true, Ran: time.Hour}))
			s.wantLogged(want)
		})
	}
}

func TestLogKeysWithValuesThatAreNewToTheTable(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		fedtest.Must(s.Tables().Drop("orders"))
		s.table = fedtest.Must(s.Tables().SetSchema("", nodetest.ParseSchema(t, "{"+strings.NewReplacer(
			`"numeric","max":99`, `"category","categories":["0"],"key":true`,
			`"kind":"key"`, `"kind":"numeric","max":9`).Replace(orderColumns)+"}")))
		m := s.release(2, "")
		s.predict(0, 60)
		q := scoring.Request{Model: s.server.InUse()[1].Digest, Last: true, Identifiers: scoring.Identifiers{
			"id": {"70"}, "price": {"70"}, "customer": {"c"}}}
		body := scoring.EncodeRequest(q, []schemas.Row{slices.Repeat(schemas.Row{math.NaN()}, m.Schema.Values())})
		s.server.Handler().ServeHTTP(httptest.NewRecorder(),
			httptest.NewRequest("POST", "/v2/models/y/scores", bytes.NewReader(body)))
		s.close(0, 90, nil)
		s.wantStatus("61 predictions, of which 0 % are still open")
	})
}

func TestFreshStatusScoresNewLoggedOutcomes(t *testing.T) {
	withOrderShop(t, "", func(t *testing.T, s *orderShop) {
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() { s.live.Run(ctx) })
		synctest.Wait()
		s.post("feedback", map[string]any{"prediction_id": s.request(0, 1), "outcome": true})
		s.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/v1/status?fresh", nil))
		s.wantStatus("1 prediction, of which 0 %")
	})
}
