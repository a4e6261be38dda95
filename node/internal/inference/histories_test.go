package inference

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"google.golang.org/grpc/credentials/insecure"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// shopServer serves a count-based recommender trained on customers who buy the items a to e in that
// order. Histories hold one item.
func shopServer(t testing.TB) *Server { return shopOf(t, 1, "a", "b", "c", "d", "e") }

// shopOf is like shopServer, with the given history length and items.
func shopOf(t testing.TB, length int, items ...string) *Server {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	schema := (&samples.Purchases{Items: items}).Schema(length)
	schema.LabelColumn().Categories = items
	s := bareServer(t)
	s.deps.Store = storetest.Open(t, t.TempDir())
	check(s.deps.Store.SetSchema(schema))
	spec, err := model.Head{Recommend: "counts"}.Spec(model.DefaultArchitecture(schema), []int{length},
		len(items)+1, len(items)+1)
	check(err)
	m := &model.Model{Name: "toy", Variant: "float32", Schema: schema}
	m.Network, err = spec.Compile()
	check(err)
	m.Statistics, err = schemas.NewStatistics(schema, []int64{5})
	check(err)
	var x, y []float32
	for i := range items {
		x, y = append(append(x, make([]float32, length-1)...), float32(i)), append(y, float32(i+1))
	}
	table, err := m.Network.CountPairs(x, y)
	check(err)
	m.Params = m.Network.Initial(0)
	model.SetCounts(m.Network, m.Params, table)
	s.Swap(m, 1, [32]byte{})
	return s
}

// A request only names a customer, and the node looks up the history. The history includes imports
// and feedback as soon as they arrive, and excludes them once they are deleted. An item that the
// customer already has is never recommended, however short histories are.
func TestHistoriesComeFromTheStore(t *testing.T) {
	s := shopServer(t)
	offers := func(input, value, want, warning string) (id string) {
		t.Helper()
		w := ask(s.handler(), "POST", inferPath, fmt.Sprintf(
			`{"inputs":[{"name":%q,"datatype":"BYTES","shape":[1],"data":[%q]}]}`, input, value), nil)
		var got struct {
			replied
			Parameters map[string]string
		}
		err := json.Unmarshal(w.Body.Bytes(), &got)
		if errReply := got.Parameters["warnings"]; err != nil ||
			fmt.Sprint(got.data(t, "items", 1, 5)...) != want ||
			!strings.Contains(errReply, warning) || warning == "" && errReply != "" {
			t.Fatalf("%s %s: %s, want %s and warning %q", input, value, w.Body, want, warning)
		}
		return got.Parameters["prediction_id"]
	}
	offers("customer", "7", "abcde", "customer: this node has no rows for this customer")
	offers("history", "c new", "dbae", `"new" is not one of the column's 5 ids; skipped`)
	file, err := s.deps.Store.Import(t.Context(),
		strings.NewReader("customer,order,item\n7,1,b\n7,2,c\n8,3,a\n"), store.Source{Name: "f.csv"})
	if err != nil {
		t.Fatal(err)
	}
	id := offers("customer", "7", "dae", "")
	if _, err := s.addFeedback(Feedback{PredictionID: id, Outcome: "new"}); err == nil {
		t.Error("an item that the schema lacks was stored")
	}
	if _, err := s.addFeedback(Feedback{PredictionID: id, Outcome: "d"}); err != nil {
		t.Fatal(err)
	}
	offers("customer", "7", "ea", "")
	if _, err := s.deps.Store.Delete(file.Import.ID); err != nil {
		t.Fatal(err)
	}
	offers("customer", "7", "ecab", "")
}

const askCustomer = `{"inputs":[{"name":"customer","datatype":"BYTES","shape":[1],"data":["7"]}]`

// buy sends feedback on a new prediction for customer 7.
func buy(s *Server, item string) error {
	var got struct{ Parameters map[string]string }
	err := json.Unmarshal(ask(s.handler(), "POST", inferPath, askCustomer+"}", nil).Body.Bytes(), &got)
	if err == nil {
		_, err = s.addFeedback(Feedback{PredictionID: got.Parameters["prediction_id"], Outcome: item})
	}
	return err
}

func TestFeedbackReadsNoRowsAgain(t *testing.T) {
	s := shopServer(t)
	other := *s.models()["toy"].model
	other.Name = "other"
	s.Swap(&other, 1, [32]byte{})
	before := s.models()["toy"].histories.holdings
	var buyers sync.WaitGroup
	for range 40 {
		buyers.Go(func() {
			if err := buy(s, "a"); err != nil {
				t.Error(err)
			}
		})
	}
	buyers.Wait()
	items, _ := before.Complete(schemas.Row{7, 0, 0, 0}, 0)
	if len(items) != 40 || !s.models()["other"].histories.fresh() {
		t.Errorf("%d of 40 items were added, or not to both models", len(items))
	}
}

func TestFeedbackOfAnItemNewerThanTheModel(t *testing.T) {
	s := shopServer(t)
	grown := (&samples.Purchases{Items: make([]string, 6)}).Schema(1)
	grown.LabelColumn().Categories = []string{"a", "b", "c", "d", "e", "new"}
	if err := cmp.Or(s.deps.Store.SetSchema(grown), buy(s, "new"), buy(s, "a")); err != nil {
		t.Fatal(err)
	}
	if rows, err := storetest.Rows(s.deps.Store, nil); len(rows) != 2 || rows[0].Label(grown) != 6 {
		t.Errorf("rows %v, error %v", rows, err)
	}
}

func TestRequestSaysHowManyItems(t *testing.T) {
	s := shopServer(t)
	for k, want := range map[string]string{"2": `"data":["a","b"]`, "100": `"shape":[1,5]`,
		"0": "from 1 to 100", "101": "from 1 to 100", "1.5": "from 1 to 100", "true": "from 1 to 100"} {
		w := ask(s.handler(), "POST", inferPath, askCustomer+`,"parameters":{"k":`+k+"}}", nil)
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("k %s: %s, want %s", k, w.Body, want)
		}
	}
}

func TestItemsOverGRPC(t *testing.T) {
	cfg := Config{Dir: t.TempDir()}
	cfg.HTTP, cfg.GRPC = "127.0.0.1:0", "127.0.0.1:0"
	s, c := startGRPC(t, cfg, insecure.NewCredentials())
	s.Swap(shopServer(t).models()["toy"].model, 1, [32]byte{})
	var reply struct{ Outputs []struct{ Shape []string } }
	err := c.ask(t.Context(), t, "ModelInfer", `{"modelName":"toy","parameters":{"k":{"int64Param":2}},
		"inputs":[{"name":"customer","datatype":"INT64","shape":[1],"contents":{"int64Contents":[7]}}]}`,
		&reply)
	if err != nil || fmt.Sprint(reply.Outputs) != "[{[1 2]} {[1 2]}]" {
		t.Errorf("%+v, %v", reply, err)
	}
}
