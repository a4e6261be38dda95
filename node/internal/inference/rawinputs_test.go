package inference

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// growTable sets the server's table to the toy schema with Grow enabled. If edit is not nil, it
// modifies the schema first.
func growTable(t *testing.T, s *Server, edit func(*schemas.Schema)) {
	t.Helper()
	schema := nodetest.Schema(t)
	schema.Grow = true
	if edit != nil {
		edit(schema)
	}
	if err := s.deps.Store.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
}

// stored returns the table's colours and rows.
func stored(s *Server) string {
	rows, err := storetest.Rows(s.deps.Store, nil)
	return fmt.Sprint(s.deps.Store.Schema().Columns[2].Categories, rows, err)
}

func TestFeedbackGrowsTheTableByItsValuesAsSent(t *testing.T) {
	request := strings.NewReplacer("[30,", "[140,", `"red"`, `" Pink"`, `"id":"mine",`, "").
		Replace(nodetest.Request)
	coupon := strings.Replace(request, `"inputs":[`,
		`"inputs":[{"name":"coupon","datatype":"FP32","shape":[2],"data":[70,2]},`, 1)
	for name, c := range map[string]struct {
		table         func(*schemas.Schema)
		remote        bool // whether the release's colour column is open to new values
		request, want string
	}{
		"the release's schema": {nil, false, request,
			"[red green blue Pink] [[140 100.5 3 1 1] [NaN 20 2 0 0]] <nil>"},
		"an open release": {nil, true, strings.Replace(request, "140", "30", 1),
			"[red green blue Pink] [[30 100.5 3 1 1] [NaN 20 2 0 0]] <nil>"},
		"another draft": {func(s *schemas.Schema) {
			s.Columns[1].Max, s.Columns[2].Categories = 50, []string{"pink"}
		}, false, request, "[pink blue] [[140 100.5 0 1 1] [NaN 20 1 0 0]] <nil>"},
		"a further column": {func(s *schemas.Schema) {
			s.Columns = append(s.Columns, schemas.Column{Name: "coupon", Kind: schemas.Numeric, Max: 10})
		}, false, coupon, "[red green blue Pink] [[140 100.5 3 1 1 70] [NaN 20 2 0 0 2]] <nil>"},
	} {
		for _, remembered := range []bool{true, false} {
			s := answeringServer(t)
			s.models()["toy"].model.Schema.Columns[2].Open = c.remote
			growTable(t, s, c.table)
			before := s.deps.Store.Schema()
			id, rest := otherID, ","+c.request[1:]
			if remembered {
				id, rest = predictionOf(t, s, c.request), "}"
			}
			body := fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,false]%s`, id, rest)
			ask(s.handler(), "POST", feedbackPath, body, nil)
			if s.deps.Store.Schema() != before {
				t.Errorf("%s: the table grew without the token", name)
			}
			w := ask(s.handler(), "POST", feedbackPath, body, s.token.show)
			if got := stored(s); got != c.want || !strings.Contains(w.Body.String(), `"grown":[`) {
				t.Errorf("%s, remembered %v: %s stored %s, want %s", name, remembered, w.Body, got, c.want)
			}
			_, err := s.DeleteImport(store.FeedbackID)
			if remembered && (err != nil || slices.ContainsFunc(s.recent.blocks[0].values,
				func(x float64) bool { return x != 0 })) {
				t.Errorf("%s: after the deletion the server remembers inputs, %v", name, err)
			}
		}
	}
}

func TestGrowingNodeAnswersAllFormatsAlike(t *testing.T) {
	s := answeringServer(t)
	answer := func(colour string) string {
		request := strings.Replace(nodetest.Request, "blue", colour, 1)
		reply := readReply(t, ask(s.handler(), "POST", inferPath, request, nil))
		return fmt.Sprint(reply.Outputs, reply.Parameters["warnings"])
	}
	if answer("BLUE") == answer("blue") {
		t.Error("a strict table's node takes BLUE for blue")
	}
	growTable(t, s, nil)
	if got, want := answer("BLUE"), answer("blue"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyStoredFeedbackGrowsTheTable(t *testing.T) {
	s := answeringServer(t)
	growTable(t, s, nil)
	request := strings.NewReplacer("red", "pink", "blue", "teal").Replace(nodetest.Request)
	f := Feedback{PredictionID: predictionOf(t, s, request), Outcome: []any{"perhaps", true}}
	if _, err := s.addFeedback(f); err == nil {
		t.Error("a bad outcome was taken")
	}
	f.Outcome = []any{nil, true}
	if _, err := s.addFeedback(f); err != nil || stored(s) != "[red green blue teal] [[NaN 20 3 0 1]] <nil>" {
		t.Errorf("stored %s, %v", stored(s), err)
	}
}

func TestFeedbackGrowsTheLabel(t *testing.T) {
	s := shopServer(t)
	own := *s.models()["toy"].model.Schema
	own.Grow = true
	importText(t, s, &own, "customer,order,item\n7,1,b\n")
	for _, item := range []string{"new", "New"} { // class names are never case-folded
		if err := buy(s, item); err != nil {
			t.Fatal(err)
		}
	}
	if got := fmt.Sprint(s.deps.Store.Schema().LabelColumn().Categories); got != "[a b c d e new New]" {
		t.Errorf("the catalogue is %s", got)
	}
	wantItems(t, s, askCustomer+"}", `"c"`)

	income := nodetest.Schema(t)
	income.Label, income.Grow = "income", true
	sent := &inputRestorer{growth: growth.New(income)}
	if row, err := sent.withLabel(schemas.Row{1, 1, 0, 0, 0}, 3e6); err != nil || row[1] != 3e6 {
		t.Errorf("a label beyond the range: %v, %v", row, err)
	}
}

func TestPredictionOverGRPCKeepsItsValues(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.GRPC = "127.0.0.1:0", "127.0.0.1:0"
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	s.deps.Store = answeringServer(t).deps.Store
	s.Swap(nodetest.Model(t, "toy", 1), 1, [32]byte{})
	growTable(t, s, nil)
	var reply struct {
		Parameters map[string]struct{ StringParam string }
	}
	err := c.ask(t.Context(), t, "ModelInfer", `{"modelName":"toy","inputs":[
		{"name":"income","datatype":"FP64","shape":[1],"contents":{"fp64Contents":[-5]}},
		{"name":"colour","datatype":"BYTES","shape":[1],"contents":{"bytesContents":["cGluaw=="]}}]}`,
		&reply)
	if err == nil {
		_, err = s.addFeedback(Feedback{PredictionID: reply.Parameters["prediction_id"].StringParam,
			Outcome: true})
	}
	if err != nil || stored(s) != "[red green blue pink] [[NaN -5 3 NaN 1]] <nil>" {
		t.Errorf("stored %s, %v", stored(s), err)
	}
}

func TestValuesAsSentHaveBoundedMemory(t *testing.T) {
	m, p := newRecentPredictions(), prediction{rows: []schemas.Row{{1}}, count: 1}
	p.model, p.rawInputs = nodetest.Model(t, "toy", 1), make(schemas.Row, maxRecentRawBytes/8/4)
	for p.id[0] = range 6 {
		m.add(&p)
	}
	if len(m.byID) != 4 {
		t.Errorf("%d predictions are remembered, want 4", len(m.byID))
	}
}

// Pending feedback has numbered its new item 6, but the table gives that number to another item
// first.
func TestFeedbackIsValidatedAfterConcurrentGrowth(t *testing.T) {
	s := shopServer(t)
	m, table := s.models()["toy"], s.deps.Store
	own := *m.model.Schema
	own.Grow = true
	importText(t, s, &own, "customer,order,item\n7,1,b\n")
	var reply struct{ Parameters map[string]string }
	body := ask(s.handler(), "POST", inferPath, askCustomer+"}", nil).Body.Bytes()
	if err := json.Unmarshal(body, &reply); err != nil {
		t.Fatal(err)
	}
	f := Feedback{PredictionID: reply.Parameters["prediction_id"], Outcome: []any{"new", "c"}}
	id, _ := hex.DecodeString(f.PredictionID)
	p, from := s.recent.find([16]byte(id), s.deps.Now()), table.Schema()
	sent := &inputRestorer{growth: growth.New(from), p: p}
	outcomes, _, err := f.outcomes(nil, sent, s.rowsForStore(p, from), s.deps.Now())
	if err != nil {
		t.Fatal(err)
	}
	importText(t, s, &own, "customer,order,item\n8,2,other\n")
	taken, err := s.addOutcomes(table, from, sent.growth, outcomes, false, s.deps.Now())
	if err != nil {
		t.Fatal(err)
	}
	s.Measure(map[string]uint64{"toy": 9})
	s.recordOutcomes(p, taken.Schema, outcomes, taken, table.Suspended(taken.Schema))
	labelledRows, at := 0, taken.Schema.LabelPlace()
	s.stats.count(m, func(c *servingCounter) { labelledRows = int(c.recent.Examples) })
	got := fmt.Sprint(taken.Schema.LabelColumn().Categories, taken.Added[0][0][at], labelledRows)
	// c is the only outcome that is in the release's vocabulary
	if want := "[a b c d e other new] 7 1"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
