package inference

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

func delayingServer(t *testing.T) *Server {
	s, own := answeringServer(t), nodetest.Schema(t)
	own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time})
	own.LabelDelay = "30d"
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestFeedbackWithoutATimeIsDatedByItsPrediction(t *testing.T) {
	s, start := delayingServer(t), time.Now()
	now := start
	s.deps.Now = func() time.Time { return now }
	id := predictionOf(t, s, ten)
	body := fmt.Sprintf(`{"prediction_id":%q,"outcome":[true%s]`, id, strings.Repeat(",true", 9))
	now = start.Add(20 * time.Hour)
	if w := ask(s.handler(), "POST", feedbackPath, body+"}", s.token.show); !strings.Contains(
		w.Body.String(), `"waiting":10`) {
		t.Fatal(w.Body)
	}
	now = start.Add(30*24*time.Hour + time.Hour)
	body += "," + ten[strings.Index(ten, `"inputs"`):]
	if w := ask(s.handler(), "POST", feedbackPath, body, s.token.show); !strings.Contains(
		w.Body.String(), `"matured":10`) {
		t.Error(w.Body)
	}
}

func TestEarlyFeedbackIsNotCounted(t *testing.T) {
	s := delayingServer(t)
	s.Measure(map[string]uint64{"toy": 9})
	for _, c := range []struct{ age, waiting, counted int }{{1, 10, 0}, {31, 0, 10}} {
		at := fmt.Sprintf("%q", time.Now().AddDate(0, 0, -c.age).Format(time.RFC3339))
		id := predictionOf(t, s, strings.Replace(ten, `"inputs":[`, `"inputs":[{"name":"at",
			"datatype":"BYTES","shape":[10],"data":[`+at+strings.Repeat(","+at, 9)+`]},`, 1))
		w := ask(s.handler(), "POST", feedbackPath, fmt.Sprintf(
			`{"prediction_id":%q,"outcome":[true%s]}`, id, strings.Repeat(",true", 9)), s.token.show)
		var taken FeedbackTaken
		if err := json.Unmarshal(w.Body.Bytes(), &taken); err != nil || taken.Examples != 10 ||
			taken.Waiting != c.waiting || s.Servings()[0].Examples != int64(c.counted) {
			t.Errorf("%+v: %s, %+v", c, w.Body, s.Servings())
		}
		storetest.WantRows(t, s.deps.Store, c.counted)
	}
}

func TestFeedbackWithoutIDsIsDatedUnlessTimesAreCounters(t *testing.T) {
	for stored, dated := range map[string]bool{"2026-01-02T10:00:00Z": true, "17": false} {
		s, own := answeringServer(t), nodetest.Schema(t)
		own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time})
		table := s.deps.Store
		if err := table.SetSchema(own); err != nil {
			t.Fatal(err)
		}
		load := func(at string) (added int) {
			t.Helper()
			got, err := table.Import(t.Context(), strings.NewReader(
				"age,income,colour,member,y,at\n30,30,,,true,"+at+"\n"), store.Source{Name: at})
			if err != nil {
				t.Fatal(err)
			}
			return got.Added
		}
		load(stored)
		id := predictionOf(t, s, `{"inputs":[{"name":"age","datatype":"FP64","shape":[1],"data":[30]},
			{"name":"income","datatype":"FP64","shape":[1],"data":[30]}]}`)
		if _, err := s.addFeedback(Feedback{PredictionID: id, Outcome: true}); err != nil {
			t.Fatal(err)
		}
		if added := load(time.Now().Add(time.Hour).UTC().Format(time.RFC3339)); (added == 0) != dated {
			t.Errorf("after the time %s, the export adds %d rows", stored, added)
		}
	}
}

func TestUncachedFeedbackNeedsATime(t *testing.T) {
	for _, delay := range []string{"", "30d"} {
		s := answeringServer(t)
		own := nodetest.Schema(t)
		own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time})
		own.LabelDelay = delay
		if err := s.deps.Store.SetSchema(own); err != nil {
			t.Fatal(err)
		}
		const inputs = `"inputs":[{"name":"age","datatype":"FP64","shape":[1],"data":[30]},
			{"name":"income","datatype":"FP64","shape":[1],"data":[30]}`
		start := time.Now()
		id := predictionOf(t, s, "{"+inputs+"]}")
		s.deps.Now = func() time.Time { return start.Add(2 * maxRecentAge) }
		body := fmt.Sprintf(`{"prediction_id":%q,"outcome":true,%s`, id, inputs)
		w := ask(s.handler(), "POST", feedbackPath, body+"]}", s.token.show)
		if w.Code != 400 || !strings.Contains(w.Body.String(), "include the input at") {
			t.Errorf("delay %q, without a time: %d %s", delay, w.Code, w.Body)
		}
		at := start.UTC().Format(time.RFC3339)
		body += fmt.Sprintf(`,{"name":"at","datatype":"BYTES","shape":[1],"data":[%q]}]}`, at)
		if w := ask(s.handler(), "POST", feedbackPath, body, s.token.show); w.Code != 200 {
			t.Errorf("delay %q, with a time: %d %s", delay, w.Code, w.Body)
		}
		got, err := s.deps.Store.Import(t.Context(), strings.NewReader(
			"age,income,colour,member,y,at\n30,30,,,true,"+at+"\n"), store.Source{Name: "export"})
		if err != nil || got.Added != 0 {
			t.Errorf("delay %q, the export: %s, %v", delay, got, err)
		}
	}
}
