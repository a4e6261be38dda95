package inference

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"choir.example/model"
	"choir.example/model/data"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// shopServer serves counts of customers who buy the items a to e in this order. Histories hold one
// item.
func shopServer(t *testing.T) *Server {
	t.Helper()
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	schema := (&data.Purchases{Items: make([]string, 5)}).Schema(1)
	schema.LabelColumn().Categories = []string{"a", "b", "c", "d", "e"}
	s := bareServer(t)
	s.deps.Store = storetest.Open(t, t.TempDir())
	check(s.deps.Store.SetSchema(schema))
	spec, err := model.Head{Recommend: "counts"}.Spec(model.UsualFor(schema), []int{1}, 6, 6)
	check(err)
	m := &model.Model{Name: "toy", Variant: "float32", Schema: schema}
	m.Network, err = spec.Compile()
	check(err)
	m.Statistics, err = data.NewStatistics(schema, []int64{5})
	check(err)
	table, err := m.Network.CountPairs([]float32{0, 1, 2, 3, 4}, []float32{1, 2, 3, 4, 5})
	check(err)
	m.Params = m.Network.Initial(0)
	model.SetCounts(m.Network, m.Params, table)
	s.Swap(m, 1, [32]byte{})
	return s
}

// A request names a customer, and the node knows the rest: from imports and feedback as they
// arrive, and no longer once they are deleted. Nothing is offered twice, however short histories
// are.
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
		if said := got.Parameters["warnings"]; err != nil ||
			fmt.Sprint(got.data(t, "items", 1, 5)...) != want ||
			!strings.Contains(said, warning) || warning == "" && said != "" {
			t.Fatalf("%s %s: %s, want %s and warning %q", input, value, w.Body, want, warning)
		}
		return got.Parameters["prediction_id"]
	}
	offers("customer", "7", "abcde", "customer: this node has no rows of it")
	offers("history", "c new", "dbae", `"new" is not one of its 5 ids; left out`)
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
