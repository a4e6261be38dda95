package inference

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/recorder"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/proto/inference"

	"google.golang.org/protobuf/encoding/protojson"
)

// identifyingServer has a table whose key is order, age and colour. Its release lacks the order,
// the customer, the time and the colour mauve.
func identifyingServer(t *testing.T) *Server {
	s, own := answeringServer(t), nodetest.Schema(t)
	own.Grow, own.LogPredictions, own.Columns[0].Key, own.Columns[2].Key = true, true, true, true
	own.Columns[2].Categories = append(own.Columns[2].Categories, "mauve")
	own.Columns = append(own.Columns,
		schemas.Column{Name: "order", Key: true, Group: true, Aliases: []string{"no"}},
		schemas.Column{Name: "customer", Owner: true},
		schemas.Column{Name: "at", Kind: schemas.Time, Zone: "+08:00", Inherit: true})
	own.Complete()
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
	return s
}

// identified reads a file as choir predict does, and returns the rows for the log. It also checks
// that reading the identifiers changes neither the model's inputs nor the warnings.
func identified(t *testing.T, s *Server, text string) []schemas.Row {
	t.Helper()
	about, ids := describedScoring(t, s), scoring.Identifiers{}
	read := func(file readers.Scoring) (rows []schemas.Row, all string) {
		file.Unknown = func(_, why, _ string) { all += why }
		skipped, err := readers.Format("").ReadForScoring(strings.NewReader(text), "f", about.Schema,
			readers.CSV{}, &file, func(_ int, row schemas.Row) error {
				rows = append(rows, row)
				for k, c := range file.Identifiers {
					ids[c.Name] = append(ids[c.Name], file.IDs[k])
				}
				return nil
			})
		if err != nil {
			t.Fatal(err)
		}
		return rows, all + fmt.Sprint(skipped)
	}
	plain, want := read(readers.Scoring{})
	rows, got := read(readers.Scoring{Identifiers: about.Identifiers})
	p := s.identify(s.models()["toy"], rows, ids)
	if got != want || fmt.Sprint(rows) != fmt.Sprint(plain) {
		t.Errorf("got %v %s, want %v %s", rows, got, plain, want)
	}
	return s.rowsForStore(&p, p.extended)
}

func TestScoredRowsAreIdentifiedAsInAnImport(t *testing.T) {
	for _, text := range []string{
		"NO;customer;at;age;colour;income;member;y\n77.0;ann;03.04.2020 10:00;1;red;5;1;1\n" +
			"77;;;500;mauve;5;1;0\n A-1 ;bob;25.04.2020 11:00;1;blue;5;0;0\n",
		`{"no":77,"customer":12,"at":"2020-04-03 10:00","age":1,"colour":"red","income":5,"y":1}
		{"order":"77","age":500,"colour":"mauve","income":5,"y":0,"note":{"a":1}}
		{"no":9007199254740993,"customer":"b","at":1586000000,"age":1,"colour":"red","income":5,"y":0}`,
	} {
		s := identifyingServer(t)
		scored := identified(t, s, text)
		storetest.Import(t, s.deps.Store, store.Train, text)
		own := s.deps.Store.Schema()
		describe := func(rows []schemas.Row) (all []string) {
			from, _ := own.Place("order")
			for _, row := range rows {
				key, ok := schemas.NewKeys(own).Of(row)
				all = append(all, fmt.Sprint(key, ok, row[from:]))
			}
			return slices.Sorted(slices.Values(all))
		}
		stored, err := storetest.Rows(s.deps.Store, own)
		if got, want := describe(scored), describe(stored); len(got) != 3 || !slices.Equal(got, want) {
			t.Errorf("got %v\nwant %v (%v)", got, want, err)
		}
	}
}

func TestUnusableIdentifiersGiveNoKey(t *testing.T) {
	s := identifyingServer(t)
	rows := slices.Concat(identified(t, s, "age,colour,income\n1,red,5\n"),
		identified(t, s, "order,at,age,colour,income\n,soon,1,red,5\n1.2E+17,,1,red,5\n"+
			"a,,1e17,red,5\nNULL,,1,red,5\n"))
	if len(rows) != 5 {
		t.Fatalf("%d rows", len(rows))
	}
	for i, row := range rows {
		if _, ok := schemas.NewKeys(s.deps.Store.Schema()).Of(row); ok {
			t.Errorf("row %d has a key: %v", i, row)
		}
	}
	if p := s.identify(s.models()["toy"], rows, nil); p.rows != nil {
		t.Error("a batch without identifiers would be logged")
	}
}

func TestIdentifierColumnsRevealNoValues(t *testing.T) {
	about := describedScoring(t, identifyingServer(t))
	b, _ := json.Marshal(about.Identifiers)
	if !about.Logs || strings.Contains(string(b), "mauve") || strings.Contains(string(b), "max") {
		t.Errorf("logs: %v, identifiers: %s", about.Logs, b)
	}
}

func TestGRPCPredictionsAreLogged(t *testing.T) {
	s := identifyingServer(t)
	s.deps.Recorder = recorder.New(
		func(*model.Model) predictionlog.Header { return predictionlog.Header{} }, s.deps.Log)
	request := &inference.ModelInferRequest{}
	if err := protojson.Unmarshal([]byte(grpcContents), request); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"order", "customer"} {
		request.Inputs = append(request.Inputs, &inference.ModelInferRequest_InferInputTensor{
			Name: name, Datatype: "BYTES", Shape: []int64{2},
			Contents: &inference.InferTensorContents{BytesContents: [][]byte{{'a'}, {'b'}}}})
	}
	for range 2 { // only a key's first prediction is kept
		if _, err := (&grpcServer{Server: s}).ModelInfer(t.Context(), request); err != nil {
			t.Fatal(err)
		}
		s.deps.Recorder.Flush()
	}
	rows, logged := s.deps.Store.Snapshot(), 0
	defer rows.Close()
	err := rows.Predictions().Each(predictionlog.ChunkPrefix,
		func(*predictionlog.Header, *predictionlog.Entry) { logged++ })
	if err != nil || logged != 2 {
		t.Errorf("the log has %d predictions; want 2: %v", logged, err)
	}
}
