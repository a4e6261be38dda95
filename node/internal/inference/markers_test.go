package inference

import (
	"math"
	"testing"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

func TestPostsUseTheTablesMarkers(t *testing.T) {
	s := bareServer(t)
	schema := sessionsOnlySchema("events")
	schema.Columns = append(schema.Columns, schemas.Column{Name: "user", Owner: true})
	schema.Complete()
	withTables(t, s, t.TempDir(), schema)
	table, err := s.deps.tableByName("events")
	if err == nil {
		err = table.SetDialect(t.Context(), dialects.Dialect{Missing: "guest"})
	}
	if err != nil {
		t.Fatal(err)
	}
	const event = `{"session":"s","item":"a","user":"guest"}`
	wantRows(t, s, "events/rows", "", event, 200, `"added":1,`)
	wantRows(t, s, "events/rows?missing=NA", "", event, 200, `"added":1,`)
	wantRows(t, s, "events/rows?missing=NA", "", "at,session,item,user\n,s,b,guest\n", 200, `"added":1,`)
	sn := table.Snapshot()
	defer sn.Close()
	owner, _ := table.Schema().Place("user")
	err = sn.Scan(func(row schemas.Row, _ *store.Meta) error {
		if !math.IsNaN(row[owner]) {
			t.Error("the marker was stored as a customer")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestPredictionsAndFeedbackUseTheTablesMarkers(t *testing.T) {
	s := newBasketShop(t)
	s.send("900,guest,2026-03-11 10:00,i8,1\n901,guest,2026-03-11 10:00,i9,1\n")
	nobody := s.ranking("customer=", "")
	if s.ranking("customer=guest", "") == nobody {
		t.Fatal("without the marker, guest should be a customer")
	}
	s.must(s.deps.Tables.Main().SetDialect(t.Context(), dialects.Dialect{Missing: "NA, guest"}))
	if got := s.ranking("customer=guest", ""); got != nobody {
		t.Errorf("got %s, want %s", got, nobody)
	}
	taken, err := s.addFeedback(Feedback{PredictionID: s.offer("customer=guest", "").id, Outcome: "i8"})
	if err != nil || taken.Examples != 0 {
		t.Errorf("feedback: %+v, %v", taken, err)
	}
	_, err = s.addFeedback(Feedback{PredictionID: s.offer("customer=c1", "").id, Outcome: "guest"})
	nodetest.WantError(t, err, "the value is missing")
}

func TestPostedAbbreviationAsksForTheZoneParameter(t *testing.T) {
	s := bareServer(t)
	withTables(t, s, t.TempDir(), sessionsOnlySchema("events"))
	const event = `{"at":"2020-01-05 10:00:00 CET","session":"s","item":"a"}`
	wantRows(t, s, "events/rows", "", event, 400, "set ?zone= to the time zone of these times, such as Europe/Berlin")
	wantRows(t, s, "events/rows", "", event, 400, `"hint":"name the time zone with ?zone=`)
	wantRows(t, s, "events/rows?zone=Europe/Berlin", "", event, 200, `"added":1,`)
}
