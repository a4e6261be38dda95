package inference

import (
	"fmt"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
)

// Rows and feedback are rejected until the fix in the response is applied. After that, duplicates
// add no rows.
func TestPolicyTakesRowsOnlyWithAKey(t *testing.T) {
	s := answeringServer(t)
	s.deps.NeedKeys = true
	feedback := func(request string, code int, text string) {
		t.Helper()
		w := ask(s.handler(), "POST", feedbackPath, fmt.Sprintf(
			`{"prediction_id":%q,"outcome":[true,false]}`, predictionOf(t, s, request)), s.token.show)
		if w.Code != code || !strings.Contains(w.Body.String(), text) {
			t.Errorf("feedback: %d %s, want %d %s", w.Code, w.Body, code, text)
		}
	}
	const rows, one = "toy/rows?part=train", `{"id":1,"income":5,"y":true}`
	wantRows(t, s, rows, "batch-1", `{"income":5,"y":true}`, 400, `"NO_KEY","hint":"add a column`)
	feedback(nodetest.Request, 400, "choir data schema FILE")
	storetest.WantRows(t, s.deps.Store, 0)

	if err := s.deps.Store.SetSchema(withKey(s.deps.Store.Schema())); err != nil {
		t.Fatal(err)
	}
	wantRows(t, s, rows, "batch-1", one, 200, `"added":1`)
	wantRows(t, s, rows, "batch-2", one, 200, `"unchanged":1`)
	feedback(nodetest.Request, 400, "add the inputs")
	keyed := strings.NewReplacer(`"id":"mine",`, "", `"inputs":[`,
		`"inputs":[{"name":"id","datatype":"INT64","shape":[2],"data":[77,78]},`,
	).Replace(nodetest.Request)
	feedback(keyed, 200, `"examples":2`)
	feedback(keyed, 409, "already known")
	storetest.WantRows(t, s.deps.Store, 3)
}
