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
)

func TestEarlyFeedbackIsNotCounted(t *testing.T) {
	s, own := answeringServer(t), nodetest.Schema(t)
	own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time})
	own.LabelDelay = "30d"
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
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
