package inference

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/datatest"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"

	"google.golang.org/grpc/credentials/insecure"
)

// serveDerived serves a linear model for a schema of datatest.Derived, and creates its table.
func serveDerived(t *testing.T, s *Server, table *schemas.Schema) *model.Model {
	schema := table.WithoutKeys()
	stats, err := schemas.NewStatistics(schema,
		schemas.Collect(schema, []schemas.Row{{0, 1, 0, 0}, {1, 2, 0, 1}}))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(schema.Features()).Compile()
	if err != nil {
		t.Fatal(err)
	}
	m := &model.Model{Name: "toy", Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
	for i := range m.Params {
		m.Params[i] = 0.01 // keeps the probability away from 0 and 1
	}
	withTables(t, s, t.TempDir(), table)
	s.Swap(m, 1, [32]byte{1})
	return m
}

// derivedRequests returns the same request for HTTP and for gRPC.
func derivedRequests(c datatest.Derived) (http, grpc string) {
	value, _ := json.Marshal(c.Cell)
	bytes := func(text string) string {
		return fmt.Sprintf(`"bytesContents":[%q]`, base64.StdEncoding.EncodeToString([]byte(text)))
	}
	datatype, contents := "BOOL", fmt.Sprintf(`"boolContents":[%s]`, value)
	switch cell := c.Cell.(type) {
	case string:
		datatype, contents = "BYTES", bytes(cell)
	case float64:
		datatype, contents = "FP64", fmt.Sprintf(`"fp64Contents":[%s]`, value)
	}
	const inputs = `"inputs":[{"name":"x","shape":[1],"datatype":%q,%s},` +
		`{"name":"at","shape":[1],"datatype":"BYTES",%s}]}`
	return fmt.Sprintf("{"+inputs, datatype, fmt.Sprintf(`"data":[%s]`, value),
			fmt.Sprintf(`"data":[%q]`, c.Start)),
		fmt.Sprintf(`{"modelName":"toy",`+inputs, datatype, `"contents":{`+contents+"}",
			`"contents":{`+bytes(c.Start)+"}")
}

// storedValues returns the first value of each row in the server's table.
func storedValues(t *testing.T, s *Server, schema *schemas.Schema) (values schemas.Row) {
	table, err := s.deps.table(schema)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := storetest.Rows(table, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range rows {
		values = append(values, row[0])
	}
	return values
}

func TestDerivedInputsOnEveryRoute(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.GRPC = "127.0.0.1:0", "127.0.0.1:0"
	s, client := startGRPC(t, cfg, insecure.NewCredentials())
	var m *model.Model
	for _, c := range datatest.DerivedCases() {
		if schema := c.Schema(t, false); m == nil || schema.Digest() != m.Schema.Digest() {
			m = serveDerived(t, s, schema)
			if got := s.models()["toy"].inputs()[0].Datatype; got != "BYTES" {
				t.Errorf("the metadata declares a derived input as %s", got)
			}
		}
		nan := math.NaN()
		want := predicted(m, []schemas.Row{{c.Want, nan, nan, nan}})[0]
		check := func(route string, got float64) {
			if math.Abs(got-want) > 1e-6 {
				t.Errorf("%s: %#v from %q gives %v; want %v", route, c.Cell, c.Start, got, want)
			}
		}
		http, grpc := derivedRequests(c)
		var reply struct{ Outputs []struct{ Data []float64 } }
		w := ask(s.handler(), "POST", inferPath, http, nil)
		if err := json.Unmarshal(w.Body.Bytes(), &reply); err != nil || w.Code != 200 {
			t.Fatalf("%s: %s", http, w.Body)
		}
		check("HTTP", reply.Outputs[0].Data[0])

		var answer struct {
			Outputs []struct {
				Contents struct{ Fp64Contents []float64 }
			}
		}
		if err := client.ask(t.Context(), t, "ModelInfer", grpc, &answer); err != nil {
			t.Fatalf("%s: %v", grpc, err)
		}
		check("gRPC", answer.Outputs[0].Contents.Fp64Contents[0])

		file, _ := nodetest.Encode(t, m)
		release, err := predict.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		embedded, err := release.Predict(map[string]any{"x": c.Cell, "at": c.Start}, predict.Options{})
		if err != nil {
			t.Fatal(err)
		}
		check("model file", embedded.Outputs[0].Numbers[0])
	}
}

func TestDerivedLabelsInFeedbackAndRows(t *testing.T) {
	s := bareServer(t)
	s.deps.Now = func() time.Time { return time.Date(2027, 3, 2, 0, 0, 0, 0, time.UTC) }
	var m *model.Model
	var want schemas.Row
	for n, c := range datatest.DerivedCases() {
		schema := c.Schema(t, true)
		if m == nil || schema.Digest() != m.Schema.Digest() {
			// The table's range is too narrow, so it must grow.
			table := c.Schema(t, true)
			table.Grow = true
			m, want = serveDerived(t, s, table), nil
			if table.Columns[0].Kind == schemas.Numeric {
				narrow := c.Schema(t, true)
				narrow.Grow, narrow.Columns[0].Min, narrow.Columns[0].Max = true, -1, 1
				withTables(t, s, t.TempDir(), narrow)
			}
		}
		request, _ := derivedRequests(c)
		_, err := s.addFeedback(Feedback{PredictionID: predictionOf(t, s, request), Outcome: c.Cell})
		if math.IsNaN(c.Want) {
			if err == nil {
				t.Errorf("the outcome %#v from %q was accepted", c.Cell, c.Start)
			}
			continue
		}
		if err != nil {
			t.Errorf("the outcome %#v: %v", c.Cell, err)
		}
		row, _ := json.Marshal(map[string]any{"x": c.Cell, "at": c.Start, "n": float64(n) / 100})
		wantRows(t, s, "derived/rows?part=train", "", string(row), 200, `"added":1`)
		want = append(want, c.Want, c.Want)
		if got := storedValues(t, s, schema); !sameValues(got, want) {
			t.Fatalf("after %#v, the table holds %v; want %v", c.Cell, got, want)
		}
	}
}

func sameValues(a, b schemas.Row) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

func TestFullWidthInputFollowsTheTable(t *testing.T) {
	for _, width := range []bool{false, true} {
		s, c := bareServer(t), datatest.Derived{Cell: "ＶＩＰ",
			Column: schemas.Column{Kind: schemas.Category, Categories: []string{"basic", "VIP"}}}
		table := c.Schema(t, false)
		table.Grow, table.FoldWidth = true, width
		serveDerived(t, s, table)
		request, _ := derivedRequests(c)
		w := ask(s.handler(), "POST", inferPath, request, nil)
		if w.Code != 200 || strings.Contains(w.Body.String(), "warnings") == width {
			t.Errorf("foldWidth %v: %s", width, w.Body)
		}
	}
}

func TestFeedbackChecksAndReportsDerivedOutcomes(t *testing.T) {
	const start = "2026-03-01 12:00"
	days := schemas.Column{Since: "at", Max: 100}
	fraud := schemas.Column{OneOf: []string{"SUSPECTED_FRAUD"}}
	for _, c := range []struct {
		column                          schemas.Column
		predicted, resent, outcome, say string
	}{
		{days, start, "", "2026-03-04", "stored as 2.5 days"},
		{days, start, "", "2026-02-24", "the date is before at"},
		{days, start, "", "-2", "the duration is negative"},
		{days, start, "", "2026-03-12", "the date is in the future"},
		{days, "", start, "2026-03-04", "stored as 2.5 days"},
		{days, start, "2026-03-02", "2026-03-04", "stored as 2.5 days"},
		{days, "", "soon", "2026-03-04", `"soon"`},
		{fraud, start, "", "suspected fraud", "stored as false"},
		{fraud, start, "", "suspected_fraud", "stored as true"},
	} {
		s, one := bareServer(t), datatest.Derived{Column: c.column, Start: c.predicted, Cell: ""}
		s.deps.Now = func() time.Time { return time.Date(2026, 3, 10, 0, 0, 0, 0, time.UTC) }
		table := one.Schema(t, true)
		table.Grow = true
		serveDerived(t, s, table)
		request, _ := derivedRequests(one)
		body := fmt.Sprintf(`{"prediction_id":%q,"outcome":%q`, predictionOf(t, s, request), c.outcome)
		if c.resent != "" {
			body += fmt.Sprintf(`,"inputs":[{"name":"at","shape":[1],"datatype":"BYTES","data":[%q]}]`,
				c.resent)
		}
		taken, err := s.TakeFeedback(strings.NewReader(body + "}"))
		got := fmt.Sprint(err)
		if err == nil {
			got = "stored as " + taken.StoredAs
		}
		if !strings.Contains(got, c.say) || (len(storedValues(t, s, table)) == 1) != (err == nil) {
			t.Errorf("%s: got %s; want %s", body, got, c.say)
		}
	}
}
