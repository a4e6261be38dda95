package inference

import (
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/scoring"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

const scoresPath = "/v2/models/toy/scores"

func describedScoring(t *testing.T, s *Server) (about scoring.Model) {
	t.Helper()
	w := ask(s.handler(), "GET", scoresPath, "", nil)
	if err := json.Unmarshal(w.Body.Bytes(), &about); err != nil || w.Code != http.StatusOK {
		t.Fatalf("%d %s (%v)", w.Code, w.Body, err)
	}
	return about
}

// scores requests a model's predictions for rows. The predictions are empty unless the status code
// is 200.
func scores(t *testing.T, s *Server, id string, rows ...schemas.Row) (scoring.Predictions, int) {
	t.Helper()
	body := scoring.EncodeRequest(scoring.Request{Model: id, Items: 3}, rows)
	w := ask(s.handler(), "POST", scoresPath, string(body), nil)
	a, err := scoring.DecodePredictions(w.Body.Bytes(), len(rows))
	if w.Code == http.StatusOK && err != nil {
		t.Fatal(err)
	}
	return a, w.Code
}

func TestScoredRowsLeaveNoTrace(t *testing.T) {
	s, m := toyServer(t)
	s.Measure(map[string]uint64{"toy": 7})
	var rows []schemas.Row
	for i := range 150 { // enough rows for more than two scoring steps
		rows = append(rows, schemas.Row{float64(i % 70), float64(i), float64(i % 3), math.NaN(), 0})
	}
	a, code := scores(t, s, describedScoring(t, s).Shared, rows...)
	if code != http.StatusOK || !slices.Equal(a.Outputs[0].Numbers, predicted(m, rows)) {
		t.Errorf("%d: %v, want %v", code, a.Outputs, predicted(m, rows))
	}
	if s.recent.next != 0 || s.WasAsked("toy") || s.Servings()[0].Requests != 0 {
		t.Errorf("%d predictions are remembered, and %+v counted", s.recent.next, s.Servings())
	}
}

func TestOneModelScoresAWholeFile(t *testing.T) {
	s, _ := toyServer(t)
	personal := func(step float32) {
		s.deps.Personal = func(*model.Model) PersonalModel {
			return adjustFunc(func(_ []schemas.Row, outputs []float32) { outputs[0] += step })
		}
	}
	row := schemas.Row{30, 100, 0, 1, 0}
	personal(1)
	about := describedScoring(t, s)
	want := func(when string, shared, personal int) {
		t.Helper()
		_, first := scores(t, s, about.Shared, row)
		if _, second := scores(t, s, about.Personal, row); first != shared || second != personal {
			t.Errorf("%s: codes %d and %d, want %d and %d", when, first, second, shared, personal)
		}
	}
	want("at first", http.StatusOK, http.StatusOK)
	shared, _ := scores(t, s, about.Shared, row)
	own, _ := scores(t, s, about.Personal, row)
	if own.Outputs[0].Numbers[0] <= shared.Outputs[0].Numbers[0] {
		t.Errorf("personal %v, shared %v", own.Outputs, shared.Outputs)
	}
	personal(2)
	want("trained again", http.StatusOK, http.StatusConflict)
	s.deps.Personal = nil
	want("suspended", http.StatusOK, http.StatusConflict)
	personal(1)
	want("loaded again", http.StatusOK, http.StatusOK)
	next := nodetest.Model(t, "toy", 2)
	_, id := nodetest.Encode(t, next)
	s.Swap(next, 8, id)
	want("after a release", http.StatusConflict, http.StatusConflict)
}

func TestAPanicDoesNotBlockScoring(t *testing.T) {
	s, _ := toyServer(t)
	s.deps.Personal = func(*model.Model) PersonalModel { panic("a bug") }
	func() {
		defer func() { _ = recover() }() // as net/http does
		scores(t, s, "personal", schemas.Row{30, 100, 0, 1, 0})
		t.Error("no panic")
	}()
	if !s.scoring.TryAcquire(1) {
		t.Error("no further batch gets its turn")
	}
}

func TestScoringRefusesRowsOutsideTheSchema(t *testing.T) {
	s, m := toyServer(t)
	good := schemas.Row{30, 100, 0, 1, 0}
	for name, rows := range map[string][]schemas.Row{
		"short":    {good[:4]},
		"category": {{30, 100, 3, 1, 0}},
		"infinite": {{30, math.Inf(1), 0, 1, 0}},
		"many":     slices.Repeat([]schemas.Row{good}, scoring.MaxBatchRows(m.Schema)+1),
	} {
		if _, code := scores(t, s, s.models()["toy"].digest, rows...); code != http.StatusBadRequest {
			t.Errorf("%s: code %d", name, code)
		}
	}
}

func TestScoringCompletesHistories(t *testing.T) {
	s := shopServer(t)
	_, err := s.deps.Store.Import(t.Context(),
		strings.NewReader("customer,order,item\n7,1,b\n7,2,c\n"), store.Source{Name: "f.csv"})
	if err != nil {
		t.Fatal(err)
	}
	about := describedScoring(t, s)
	rows, err := about.Schema.RowsFromInputs(2,
		func(yield func(string, []any) bool) { yield("customer", []any{"7", "8"}) })
	if err != nil {
		t.Fatal(err)
	}
	a, code := scores(t, s, about.Shared, rows...)
	if code != http.StatusOK || strings.Join(a.Outputs[0].Texts, "") != "daeabc" || a.Strangers != 1 {
		t.Errorf("%d: %+v", code, a)
	}
}

// The table may ignore more columns than the release does.
func TestARequestMayBeARowOfAnExport(t *testing.T) {
	s := answeringServer(t)
	own := *s.deps.Store.Schema()
	own.Ignore = []string{"note", "remark"}
	if err := s.deps.Store.SetSchema(&own); err != nil {
		t.Fatal(err)
	}
	const income = `{"inputs":[{"name":"income","datatype":"FP64","shape":[1],"data":[900]}`
	text := func(name string) string {
		return `,{"name":"` + name + `","datatype":"BYTES","shape":[1],"data":["x"]}`
	}
	further := text("note") + text("remark") + text(own.Label)
	plain := readReply(t, ask(s.handler(), "POST", inferPath, income+"]}", nil))
	whole := readReply(t,
		ask(s.handler(), "POST", inferPath, income+further+"]}", nil))
	if whole.Outputs[0].Data[0] != plain.Outputs[0].Data[0] || whole.Parameters["warnings"] != "" {
		t.Errorf("%+v, want %+v", whole, plain)
	}
	if w := ask(s.handler(), "POST", inferPath, income+text("notes")+"]}", nil); w.Code != 400 {
		t.Errorf("an unknown input: %d", w.Code)
	}
}
