package inference

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
)

// feedbackTurn holds the JSON fields of a feedback request, the expected status code and part of
// the reply, and the labels expected in the store afterwards.
type feedbackTurn struct {
	keys         string
	code         int
	says, labels string
}

func wantTurns(t *testing.T, s *Server, id string, turns []feedbackTurn) {
	t.Helper()
	for _, turn := range turns {
		w := ask(s.handler(), "POST", feedbackPath,
			fmt.Sprintf(`{"prediction_id":%q,%s}`, id, turn.keys), s.token.show)
		rows, err := storetest.Rows(s.deps.Store, nil)
		labels := ""
		for _, row := range rows {
			labels += fmt.Sprint(row.Label(s.deps.Store.Schema()))
		}
		if err != nil || w.Code != turn.code || !strings.Contains(w.Body.String(), turn.says) ||
			labels != turn.labels {
			t.Fatalf("%+v: %d %s, labels %s, error %v", turn, w.Code, w.Body, labels, err)
		}
	}
}

func TestOutcomesOneByOneAndCorrected(t *testing.T) {
	s := answeringServer(t)
	id := predictionOf(t, s, nodetest.Request)
	wantTurns(t, s, id, []feedbackTurn{
		{`"outcome":[null,null]`, 400, "the value is missing", ""},
		{`"outcome":true,"row":3`, 400, "row is 3; expected 1 to 2, the number of rows", ""},
		{`"outcome":true,"row":-1`, 400, "row is -1", ""},
		{`"outcome":[[true,false],null]`, 400, "only a recommender", ""},
		{`"outcome":[null,true]`, 200, `"examples":1}`, "1"},
		{`"outcome":true,"row":2`, 409, "already known", "1"},
		{`"outcome":[false,false]`, 409, "send the feedback again with replace", "1"}, // all or nothing
		{`"outcome":[false,true]`, 200, `"examples":1}`, "10"},
		{`"outcome":false,"row":2,"replace":true`, 200, `"examples":0,"corrected":1}`, "00"},
		{`"outcome":false,"row":2,"replace":true`, 200, `"examples":0}`, "00"},
	})
	s.recent = newRecentPredictions() // as after a restart
	const inputs = `,"inputs":[{"name":"income","datatype":"INT32","shape":[1],"data":[77]}]`
	wantTurns(t, s, id, []feedbackTurn{
		{`"outcome":true,"row":2,"replace":true`, 404, "include its inputs", "00"},
		{`"outcome":true,"row":2` + inputs, 409, "already known", "00"},
		{`"outcome":true,"row":2,"replace":true` + inputs, 200, `"corrected":1`, "10"},
	})
	rows, _ := storetest.Rows(s.deps.Store, nil)
	if fmt.Sprint(rows) != "[[NaN 20 2 0 1] [30 100.5 0 1 0]]" {
		t.Errorf("corrections changed the inputs: %v", rows)
	}
}

// offerOf returns the id of a new recommendation.
func offerOf(t *testing.T, s *Server, request string) string {
	t.Helper()
	var got struct{ Parameters map[string]string }
	w := ask(s.handler(), "POST", inferPath, request, nil)
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	return got.Parameters["prediction_id"]
}

func TestBasketAsFeedback(t *testing.T) {
	s := shopServer(t)
	s.token = "secret"
	s.Measure(map[string]uint64{"toy": 1})
	id, holdings := offerOf(t, s, askCustomer+"}"), s.models()["toy"].histories.holdings
	wantTurns(t, s, id, []feedbackTurn{
		{`"outcome":[]`, 400, "the basket has 0 items", ""},
		{`"outcome":["a","new"]`, 400, "NEW_ID", ""},
		{`"outcome":["a","b","a"]`, 200, `"examples":2}`, "12"},
		{`"outcome":"c"`, 200, `"examples":1}`, "123"},
		{`"outcome":[["c","b"]]`, 409, "already known", "123"},
	})
	wantItems(t, s, askCustomer+"}", `"d","e",""`)
	two := offerOf(t, s,
		`{"inputs":[{"name":"customer","datatype":"INT64","shape":[2],"data":[8,9]}]}`)
	wantTurns(t, s, two, []feedbackTurn{{`"outcome":[["e","a"],"b"]`, 200, `"examples":3}`, "123512"}})
	s.recent = newRecentPredictions() // as after a restart
	inputs := "," + askCustomer[1:]
	wantTurns(t, s, id, []feedbackTurn{
		{`"outcome":["a","b","c"]` + inputs, 409, "already known", "123512"},
		{`"outcome":"d","replace":true` + inputs, 200, `"examples":0,"corrected":3}`, "4512"},
	})
	wantItems(t, s, askCustomer+"}", `"e","c","a","b",""`)
	if s.models()["toy"].histories.holdings != holdings {
		t.Error("a basket or its correction made the server read all rows again")
	}
	if n := s.stats.byModel["toy"].recent.Examples; n != 6 {
		t.Errorf("a canary counts %d outcomes, want the 6 first ones", n)
	}
}
