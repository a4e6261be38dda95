package node

import (
	"bytes"
	"fmt"
	"math"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// The ways in which the table of a lineShop treats the column `id`.
const (
	byKey   = `"columns":[{"name":"id","kind":"key","key":true},`
	byOrder = `"columns":[{"name":"id","kind":"key","group":true},`
	byDay   = `"ignore":["id"],"columns":[`
)

// lineShop is an orderShop whose requests and files are lists of lines.
type lineShop struct{ *orderShop }

const lineHeader = "id,customer,at,price,promotion,y"

// line holds the fields of lineHeader.
type line [6]string

func withLineShop(t *testing.T, by string, test func(*testing.T, lineShop)) {
	withOrderShop(t, "", func(t *testing.T, orders *orderShop) {
		s := lineShop{orders}
		fedtest.Must(s.Tables().Drop("orders"))
		columns := strings.NewReplacer(byKey, by, `"y","kind":"boolean"`,
			`"y","kind":"boolean","oneOf":["true"],"noneOf":["false"]`).Replace(orderColumns)
		s.table = fedtest.Must(s.Tables().SetSchema("", nodetest.ParseSchema(t, "{"+columns+"}")))
		s.load(store.Source{}, s.lines(-200_200, -200_000, true))
		s.release(2, "")
		test(t, s)
	})
}

// lines returns two equal lines and a third for each order, or one line if the table has a key. A
// cancellation removes the promotion.
func (s lineShop) lines(from, to int, closed bool) (all []line) {
	for i := from; i < to; i++ {
		n := max(i, -i)
		for _, price := range []int{n % 40, n % 40, 50 + n%40} {
			l := line{fmt.Sprint(i), fmt.Sprintf("c%d@example.org", i%50), s.placed(i),
				fmt.Sprint(price),
				fmt.Sprint(n%2 == 0 && !(closed && isCancelled(n))), "open"}
			if closed {
				l[5] = fmt.Sprint(isCancelled(n))
			}
			all = append(all, l)
			if s.table.Schema().Keyed() {
				break
			}
		}
	}
	return all
}

// withField returns a copy of some lines that has one value in a field.
func withField(lines []line, field int, value string) []line {
	lines = slices.Clone(lines)
	for i := range lines {
		lines[i][field] = value
	}
	return lines
}

func (s lineShop) load(src store.Source, lines []line) {
	s.t.Helper()
	time.Sleep(time.Second)
	file := []string{lineHeader}
	for _, l := range lines {
		file = append(file, strings.Join(l[:], ","))
	}
	if _, err := s.table.Import(s.t.Context(), strings.NewReader(strings.Join(file, "\n")),
		src); err != nil {
		s.t.Fatal(err)
	}
	s.live.Refresh(s.t.Context())
}

func (s lineShop) send(lines []line) {
	var inputs []any
	for k, name := range strings.Split(lineHeader, ",")[:5] {
		var data []string
		for _, l := range lines {
			data = append(data, l[k])
		}
		if data[0] != "" && schemas.ColumnIndex(s.table.Schema(), name) >= 0 {
			inputs = append(inputs, map[string]any{"name": name, "datatype": "BYTES",
				"shape": []int{len(data)}, "data": data})
		}
	}
	s.post("infer", map[string]any{"inputs": inputs})
}

func (s lineShop) ask(lines []line) {
	s.send(lines)
	time.Sleep(time.Second)
	s.live.Refresh(s.t.Context())
}

func (s lineShop) wantServed(rows int64) {
	s.t.Helper()
	h := s.live.Headline("y")
	late := s.live.Condition("y").LateInputs
	if h == nil || !h.Logged || h.Served != .5 || int64(h.Rows) != rows || h.OpenShare != 0 ||
		!slices.Equal(late, []string{"promotion"}) || !s.hasAlert("late_input") {
		s.t.Errorf("%+v; late inputs %v", h, late)
	}
}

func forOrdersAndDays(t *testing.T, test func(*testing.T, lineShop)) {
	t.Run("orders", func(t *testing.T) { withLineShop(t, byOrder, test) })
	t.Run("days", func(t *testing.T) { withLineShop(t, byDay, test) })
}

func TestLogWithoutAKeyFindsALateInput(t *testing.T) {
	forOrdersAndDays(t, func(t *testing.T, s lineShop) {
		s.ask(s.lines(0, 300, false))
		s.ask(s.lines(0, 300, false))
		s.ask(s.lines(-200_200, -200_190, true))
		s.wantLogged(900)
		s.wantStatus("30 predictions since the node started, because the table already had the outcome")
		s.load(store.Source{}, s.lines(0, 300, true))
		s.wantServed(900)
	})
}

func TestTheFirstVersionOfALineCounts(t *testing.T) {
	withLineShop(t, byOrder, func(t *testing.T, s lineShop) {
		s.ask(s.lines(0, 300, false))
		s.ask(s.lines(0, 300, true)) // the promotions are gone, but the table has no outcomes yet
		s.load(store.Source{}, s.lines(0, 300, true))
		s.wantServed(900)
	})
}

func TestOrdersWithoutATimeArePaired(t *testing.T) {
	withLineShop(t, byOrder, func(t *testing.T, s lineShop) {
		s.ask(withField(s.lines(0, 300, false), 2, ""))
		s.ask(withField(s.lines(-200_200, -200_190, true), 2, ""))
		s.ask(withField(s.lines(400, 401, false), 0, ""))
		s.wantStatus("3 predictions since the node started, because the request lacked")
		s.wantLogged(900)
		s.load(store.Source{}, s.lines(0, 300, true))
		s.wantServed(900)
	})
}

func TestExchangedLinesKeepTheirPredictions(t *testing.T) {
	forOrdersAndDays(t, func(t *testing.T, s lineShop) {
		complete := store.Source{Exports: records.Complete}
		s.load(complete, s.lines(1, 302, false))
		s.ask(s.lines(1, 302, false))
		closed := s.lines(1, 302, true)
		for i := range closed {
			if records.HasOrderNumber(s.table.Schema()) && closed[i][5] == "true" {
				closed[i][3] = "99" // no input stays as it was
			}
		}
		s.load(complete, slices.Delete(closed, 3*10, 3*11))
		s.wantLogged(900)
		if h := s.live.Headline("y"); h.Served != .5 || h.Rows != 900 || !s.hasAlert("late_input") {
			t.Errorf("%+v", h)
		}
	})
}

func TestPredictionsArePairedWithTheirOwnTill(t *testing.T) {
	withLineShop(t, byKey, func(t *testing.T, s lineShop) {
		// The other till has used the same numbers for other sales, with other outcomes.
		other := s.lines(5001, 5301, true)
		for i := range other {
			other[i][0] = fmt.Sprint(i)
		}
		s.load(store.Source{System: "b"}, other[:150])
		s.ask(s.lines(0, 300, false))
		s.load(store.Source{System: "b"}, other[150:])
		s.wantStatus("300 predictions, of which 100 % are still open")
		s.load(store.Source{System: "a"}, s.lines(0, 300, true))
		s.wantServed(300)
	})
}

func TestErasureReachesALogWithoutAKey(t *testing.T) {
	forOrdersAndDays(t, func(t *testing.T, s lineShop) {
		ctx := t.Context()
		const capitals = "C1@Example.org" // which no stored row has
		s.ask(s.lines(0, 10, false))
		s.ask(withField(s.lines(20, 21, false), 1, capitals))
		m := s.server.InUse()[1]
		q := scoring.Request{Model: m.Digest, Last: true, Identifiers: scoring.Identifiers{
			"id": {"21"}, "at": {s.placed(21)}, "customer": {"c1@EXAMPLE.org"}}}
		row := slices.Repeat(schemas.Row{math.NaN()}, s.table.Schema().WithoutKeys().Values())
		s.server.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("POST",
			"/v2/models/y/scores", bytes.NewReader(scoring.EncodeRequest(q, []schemas.Row{row}))))
		s.wantLogged(34)
		shown := fedtest.Must(s.eraser.Show(ctx, "c1@example.org")).Predictions[0]
		if !shown.Logged || len(shown.Rows) != 7 || shown.Rows[0].Values["customer"] == nil {
			t.Errorf("shown as %+v", shown)
		}
		fedtest.Must(s.EraseOwner(ctx, "c1@example.org"))
		s.wantLogged(27)
		s.ask(withField(s.lines(20, 21, false), 1, capitals))
		s.wantLogged(27)
	})
}

func TestARequestTakesTheCustomerOfAnOrderButNotOfADay(t *testing.T) {
	forOrdersAndDays(t, func(t *testing.T, s lineShop) {
		s.load(store.Source{}, withField(s.lines(0, 1, false), 1, "Ann@Example.org"))
		s.ask(withField(s.lines(0, 2, false), 1, ""))
		if !records.HasOrderNumber(s.table.Schema()) {
			s.wantLogged(0)
			return
		}
		s.wantLogged(3)
		fedtest.Must(s.table.Delete(s.table.List()[1].ID))
		s.wantLogged(3)
		fedtest.Must(s.EraseOwner(t.Context(), "ann@example.org"))
		s.wantLogged(0)
	})
}

func TestErasureReachesPredictionsThroughTheirOrder(t *testing.T) {
	withLineShop(t, byOrder, func(t *testing.T, s lineShop) {
		s.load(store.Source{}, withField(s.lines(0, 2, false), 1, ""))
		s.ask(withField(s.lines(0, 2, false), 1, ""))
		s.load(store.Source{}, s.lines(0, 2, false))
		s.wantLogged(6)
		fedtest.Must(s.EraseOwner(t.Context(), "c1@example.org"))
		s.ask(withField(s.lines(1, 2, false), 1, ""))
		s.wantLogged(3)
	})
}

func TestALogWithoutAKeyExpiresAndEndsWithItsRecords(t *testing.T) {
	forOrdersAndDays(t, func(t *testing.T, s lineShop) {
		s.ask(s.lines(0, 10, false))
		s.ask(s.lines(19_900, 19_910, false))
		_ = s.Tables().SetKeep(store.Keep{All: 4 * time.Hour, Now: time.Now, Machine: time.Now})
		s.load(store.Source{}, s.lines(19_000, 19_010, true))
		fedtest.Must(s.Expire(t.Context(), true))
		s.wantLogged(30)

		keyed := *s.table.Schema()
		keyed.Columns = append(slices.Clone(keyed.Columns), schemas.Column{Name: "line", Key: true})
		keyed.Complete()
		fedtest.Must(s.Tables().SetSchema("", &keyed))
		s.wantLogged(0)
	})
}

func TestAFullLogWithoutAKeyKeepsASample(t *testing.T) {
	tier.Costly.Require(t)
	forOrdersAndDays(t, func(t *testing.T, s lineShop) {
		const orders = 60_000 // of one day
		for from := 20_000; from < 20_000+orders; from += 400 {
			s.send(s.lines(from, from+400, false))
			synctest.Wait()
		}
		s.recorder.Flush()
		all := loggedEntries(t, s.table)
		largest := 0.0
		for _, e := range all {
			largest = max(largest, float64(e.Key)/(1<<64))
		}
		if len(all) < predictionlog.Capacity || len(all) > predictionlog.Capacity*3/2 ||
			math.Abs(largest-float64(len(all))/(3*orders)) > .01 {
			t.Errorf("the log has %d keys, up to %.3f", len(all), largest)
		}
		s.load(store.Source{}, s.lines(20_000, 20_000+orders, true))
		if h := s.live.Headline("y"); int(h.Rows) != len(all) || math.Abs(h.Served-.5) > .01 {
			t.Errorf("%d are logged: %+v", len(all), h)
		}
	})
}
