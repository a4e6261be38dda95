package inference

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

func TestFeedbackWithOffsetsFindsLocalSales(t *testing.T) {
	s := answeringServer(t)
	own := nodetest.Schema(t)
	own.Columns = append(own.Columns, schemas.Column{Name: "at", Kind: schemas.Time})
	if err := s.deps.Store.SetSchema(own); err != nil {
		t.Fatal(err)
	}
	const file = "age,income,colour,member,y,at\n30,30,,,true,2026-03-28 19:53:12\n" +
		"31,30,,,true,2026-03-29 10:00:05\n"
	source := store.Source{Name: "a"}
	if _, err := s.deps.Store.Import(t.Context(), strings.NewReader(file), source); err != nil {
		t.Fatal(err)
	}
	id := predictionOf(t, s, `{"inputs":[{"name":"age","datatype":"FP64","shape":[2],"data":[30,31]},
		{"name":"income","datatype":"FP64","shape":[2],"data":[30,30]},
		{"name":"at","datatype":"BYTES","shape":[2],
		"data":["2026-03-28T19:53:12+01:00","2026-03-29T10:00:05+02:00"]}]}`)
	taken, err := s.addFeedback(Feedback{PredictionID: id, Outcome: []any{true, true}})
	if err != nil || taken.Examples != 0 {
		t.Errorf("got %+v, %v; want no new rows", taken, err)
	}
}
