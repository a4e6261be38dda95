package inference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

func hourSchema(zone string) *schemas.Schema {
	s := &schemas.Schema{Name: "toy", Unit: "order", Label: "y", Columns: []schemas.Column{
		{Name: "at", Kind: schemas.Time, Zone: zone}, {Name: "hour", Part: schemas.PartHour, Of: "at"},
		{Name: "y", Kind: schemas.Boolean},
	}}
	s.Complete()
	return s
}

func hourModel(t *testing.T, schema *schemas.Schema) *model.Model {
	t.Helper()
	stats, err := schemas.NewStatistics(schema,
		schemas.Collect(schema, []schemas.Row{{0, 1, 1}, {0, 2, 0}}))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(schema.Features(), 4).Compile()
	if err != nil {
		t.Fatal(err)
	}
	return &model.Model{Name: "toy", Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(1)}
}

func TestRequestsAndFeedbackTakeTheHourOfTheTable(t *testing.T) {
	const inputs = `"inputs":[{"name":"at","datatype":"BYTES","shape":[1],"data":["2025-12-01T12:00:00Z"]}]`
	for _, c := range []struct {
		release, table string
		hour           float64
	}{
		{"Asia/Tokyo", "Europe/Berlin", 13}, {"", "Europe/Berlin", 13}, {"Asia/Tokyo", "", 12},
		{"", "", 12}, {"Asia/Tokyo", "no table", 21},
	} {
		s, m := bareServer(t), hourModel(t, hourSchema(c.release))
		var tables []*schemas.Schema
		if c.table != "no table" {
			tables = append(tables, hourSchema(c.table))
		}
		withTables(t, s, t.TempDir(), tables...)
		_, digest := nodetest.Encode(t, m)
		s.Swap(m, 1, digest)
		reply := readReply(t, ask(s.handler(), "POST", inferPath, "{"+inputs+"}", nil))
		want := predicted(m, []schemas.Row{{0, c.hour, 0}})
		if got := reply.Outputs[0].Data; fmt.Sprintf("%.5f", got) != fmt.Sprintf("%.5f", want) {
			t.Errorf("%+v: the answer is %v, want %v", c, got, want)
		}
		if tables == nil {
			continue
		}
		for _, id := range []string{reply.Parameters["prediction_id"], otherID} {
			ask(s.handler(), "POST", feedbackPath,
				fmt.Sprintf(`{"prediction_id":%q,"outcome":true,%s}`, id, inputs), s.token.show)
		}
		if got := storedHours(t, s); fmt.Sprint(got) != fmt.Sprint([]float64{c.hour, c.hour}) {
			t.Errorf("%+v: feedback has the hours %v", c, got)
		}
	}
}

func storedHours(t *testing.T, s *Server) (hours []float64) {
	t.Helper()
	table := s.deps.Tables.Main()
	for _, part := range store.Parts() {
		rows, err := table.RowsAs(table.Schema(), part)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range rows {
			hours = append(hours, row[1])
		}
	}
	return hours
}

func TestCSVByHTTPReadsTheTablesMemoryAndNothingByHTTPWritesIt(t *testing.T) {
	s := bareServer(t)
	withTables(t, s, t.TempDir(), hourSchema("Asia/Tokyo"))
	const rows = "toy/rows?part=train"
	wantRows(t, s, rows+"&zone=+08:00", "", "at,y\n21/11/2025 20:00,1\n", 200, `"added":1`)
	table := s.deps.Tables.Main()
	if d, err := table.Dialect(); err != nil || d != (dialects.Dialect{}) {
		t.Errorf("the table remembers [%v], %v", d, err)
	}
	_, err := table.Import(t.Context(), strings.NewReader("at,y\n22/11/2025 20:00,1\n"),
		store.Source{Name: "night.csv", Part: store.Train})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, rows+"&zone=UTC", "", "{\n \"at\": \"2025-12-01 01:00\",\n \"y\": true\n}", 200,
		`"added":1`)
	wantRows(t, s, rows, "", "at,y\n03/12/2025 11:00,1\n", 200, `"added":1`)
	wantRows(t, s, rows, "", `{"at": "03/12/2025 10:00", "y": true}`, 400, "?dates=")
	if got := fmt.Sprint(slices.Sorted(slices.Values(storedHours(t, s)))); got != "[10 11 20 21]" {
		t.Errorf("the rows have the hours %s", got)
	}
}

func TestARequestWithAnAmbiguousDateNamesTheFix(t *testing.T) {
	s, m := bareServer(t), hourModel(t, hourSchema(""))
	_, digest := nodetest.Encode(t, m)
	s.Swap(m, 1, digest)
	reply := ask(s.handler(), "POST", inferPath,
		`{"inputs":[{"name":"at","datatype":"BYTES","shape":[1],"data":["04.07.2026 00:30"]}]}`, nil)
	if errReply := reply.Body.String(); !strings.Contains(errReply, "write the year first") {
		t.Errorf("the answer is %s", errReply)
	}
}
