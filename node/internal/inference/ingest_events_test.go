package inference

import (
	"regexp"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
)

func sessionsOnlySchema(name string) *schemas.Schema {
	s := &schemas.Schema{Name: name, Unit: "event", Label: "item", Baskets: true,
		Columns: []schemas.Column{
			{Name: "at", Kind: schemas.Time, Required: true},
			{Name: "session", Session: true},
			{Name: "item", Kind: schemas.ID, Categories: []string{"a", "b"}},
			{Name: "history", Kind: schemas.Sequence, Length: 2, Max: 2, Of: "item", By: "session"},
		}}
	s.Complete()
	return s
}

func TestEventLogTakesPostedEventsButNoFeedback(t *testing.T) {
	s := shopServer(t)
	schema := sessionsOnlySchema(s.models()["toy"].model.Schema.Name)
	withTables(t, s, t.TempDir(), schema)
	id := regexp.MustCompile(`prediction_id":"(\w+)`).FindStringSubmatch(
		ask(s.handler(), "POST", inferPath, askCustomer+"}", nil).Body.String())[1]
	_, err := s.addFeedback(Feedback{PredictionID: id, Outcome: "a"})
	nodetest.WantError(t, err, "post the visitor's next event to /v2/tables/"+schema.Name+"/rows")
	rows := schema.Name + "/rows"
	wantRows(t, s, rows, "", `{"session":"s","item":"a"}`, 200, `"added":1,`)
	wantRows(t, s, rows, "", `{"item":"a"}`, 400, `"line":1,"hint":"an event needs a session`)
}
