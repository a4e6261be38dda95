package inference

import (
	"errors"
	"math"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/node/store"
)

func TestPostsUseTheTablesGuests(t *testing.T) {
	s := bareServer(t)
	schema := sessionsOnlySchema("events")
	schema.Columns = append(schema.Columns,
		schemas.Column{Name: "user", Owner: true, Guests: []string{"guest", "-1"}})
	schema.Complete()
	withTables(t, s, t.TempDir(), schema)
	table, err := s.deps.tableByName("events")
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, "events/rows", "", `{"session":"s","item":"a","user":"Guest"}`, 200, `"added":1,`)
	wantRows(t, s, "events/rows", "", `{"session":"s","item":"a","user":-1}`, 200, `"added":1,`)
	wantRows(t, s, "events/rows?missing=NA", "", "at,session,item,user\n,s,b,guest\n", 200, `"added":1,`)
	sn := table.Snapshot()
	defer sn.Close()
	owner, _ := table.Schema().Place("user")
	err = sn.Scan(func(row schemas.Row, _ *store.Meta) error {
		if !math.IsNaN(row[owner]) {
			t.Error("a guest was stored as a customer")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestPredictionsAndFeedbackUseTheTablesGuests(t *testing.T) {
	s := newBasketShop(t)
	s.post("rows?as_is",
		s.header+"900,guest,2026-03-11 10:00,i8,1\n901,guest,2026-03-11 10:00,i9,1\n")
	confirmed := s.offer("customer=guest", "").id
	taken, err := s.addFeedback(Feedback{PredictionID: confirmed, Outcome: "i7"})
	if err != nil || taken.Examples != 1 {
		t.Errorf("feedback for a confirmed word: %+v, %v", taken, err)
	}
	nobody := s.ranking("customer=", "")
	if s.ranking("customer=guest", "") == nobody {
		t.Fatal("until it is listed, guest should be a customer")
	}
	s.listGuest("GUEST")
	if got := s.ranking("customer=guest", ""); got != nobody {
		t.Errorf("got %s, want %s", got, nobody)
	}
	taken, err = s.addFeedback(Feedback{PredictionID: s.offer("customer=guest", "").id, Outcome: "i8"})
	if err != nil || taken.Examples != 0 {
		t.Errorf("feedback: %+v, %v", taken, err)
	}
	taken, err = s.addFeedback(Feedback{PredictionID: s.offer("customer=c1", "").id, Outcome: "i8"})
	if err != nil || taken.Examples != 1 {
		t.Errorf("a customer's feedback: %+v, %v", taken, err)
	}
}

func (s *basketShop) listGuest(id string) {
	schema := *s.deps.Tables.Main().Schema()
	schema.Columns = slices.Clone(schema.Columns)
	schema.Columns[schemas.ColumnIndex(&schema, "customer")].Guests = []string{id}
	_, err := s.deps.Tables.SetSchema(schema.Name, &schema)
	s.must(err)
}

func TestAnUnlistedGuestWordStopsAPost(t *testing.T) {
	s := bareServer(t)
	schema := sessionsOnlySchema("events")
	schema.Columns = append(schema.Columns, schemas.Column{Name: "user", Owner: true})
	schema.Complete()
	withTables(t, s, t.TempDir(), schema)
	const event = `{"session":"s","item":"a","user":"Anonymous"}`
	wantRows(t, s, "events/rows", "", event, 400, `as in guests: [\"Anonymous\"]`)
	wantRows(t, s, "events/rows", "", event, 400, `"hint":"only if each such id`)
	wantRows(t, s, "events/rows?as_is", "", event, 200, `"added":1,`)
	wantRows(t, s, "events/rows", "", event, 200, `"added":1,`)
	const another = `{"session":"s","item":"a","user":"guest"}`
	wantRows(t, s, "events/rows", "", another, 400, "may stand for all guests")
}

func TestAnUnlistedGuestWordStopsFeedbackUntilItIsListed(t *testing.T) {
	s := newBasketShop(t)
	s.post("rows?as_is", s.header+"900,Cash,2026-03-11 10:00,i8,1\n") // confirms only this word
	feedback := Feedback{PredictionID: s.offer("customer=Guest", "").id, Outcome: "i8"}
	if taken, err := s.addFeedback(feedback); !errors.Is(err, validate.ErrGuests) {
		t.Fatalf("got %+v, %v", taken, err)
	}
	s.listGuest("guest")
	taken, err := s.addFeedback(feedback)
	if err != nil || taken.Examples != 0 {
		t.Errorf("after the word is listed: %+v, %v", taken, err)
	}
}

func TestPostedAbbreviationAsksForTheZoneParameter(t *testing.T) {
	s := bareServer(t)
	withTables(t, s, t.TempDir(), sessionsOnlySchema("events"))
	const event = `{"at":"2020-01-05 10:00:00 CET","session":"s","item":"a"}`
	wantRows(t, s, "events/rows", "", event, 400, "set ?zone= to the time zone of these times, such as Europe/Berlin")
	wantRows(t, s, "events/rows", "", event, 400, `"hint":"name the time zone with ?zone=`)
	wantRows(t, s, "events/rows?zone=Europe/Berlin", "", event, 200, `"added":1,`)
}
