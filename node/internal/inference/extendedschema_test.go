package inference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// The release reads age 140 as 120 and the colour pink as missing. The store's schema accepts both
// values.
func TestFeedbackKeepsValuesThatOnlyTheStoreKnows(t *testing.T) {
	request := strings.NewReplacer("[30,", "[140,", "red", "pink", `"id":"mine",`, "").
		Replace(nodetest.Request)
	for _, remembered := range []bool{true, false} {
		s := answeringServer(t)
		predictionOf(t, s, request) // before the schema grows
		if err := s.deps.Store.SetSchema(nodetest.GrownSchema(t)); err != nil {
			t.Fatal(err)
		}
		id, rest := otherID, ","+request[1:]
		if remembered {
			id, rest = predictionOf(t, s, request), "}"
		}
		w := ask(s.handler(), "POST", feedbackPath,
			fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,false]%s`, id, rest), s.token.show)
		rows, err := storetest.Rows(s.deps.Store, nodetest.GrownSchema(t))
		if want := "[[140 100.5 0 1 1] [NaN 20 3 0 0]]"; err != nil || fmt.Sprint(rows) != want {
			t.Errorf("remembered %v: %s stored %v, %v; want %s", remembered, w.Body, rows, err, want)
		}
		_, err = s.DeleteImport(store.FeedbackID)
		if left := s.recent.blocks[0].values; err != nil || slices.Contains(left, 140) {
			t.Errorf("after the deletion the server remembers %v, %v", left, err)
		}
	}
}

// A new customer causes a warning, so the inputs are read twice. The purchase keeps its time.
func TestFirstPurchaseUnderAGrownCatalogue(t *testing.T) {
	s, items := shopServer(t), strings.Fields("new a b c d e")
	own := (&samples.Purchases{Items: items}).Schema(1)
	own.LabelColumn().Categories = items
	importText(t, s, own, "customer,order,item\n8,1,b\n")
	if err := buy(s, "c"); err != nil {
		t.Fatal(err)
	}
	wantItems(t, s, askCustomer+"}", `"d"`)
}

// The release was trained before the table had key and owner columns.
func TestFeedbackHasTheKeyAndOwnerOfItsRequest(t *testing.T) {
	further := `"inputs":[{"name":"visit","datatype":"INT64","shape":[2],"data":[77,78]},` +
		`{"name":"customer","datatype":"BYTES","shape":[2],"data":["ann",null]},`
	request := strings.NewReplacer(`"inputs":[`, further, `"id":"mine",`, "").Replace(nodetest.Request)
	schema := nodetest.Schema(t)
	schema.Columns = append([]schemas.Column{{Name: "visit", Key: true},
		{Name: "customer", Owner: true}},
		schema.Columns...)
	schema.Complete()
	for _, remembered := range []bool{true, false} {
		s := answeringServer(t)
		if w := ask(s.handler(), "POST", inferPath, request, nil); w.Code != 400 {
			t.Errorf("before the table has a key: %s", w.Body)
		}
		if err := s.deps.Store.SetSchema(schema); err != nil {
			t.Fatal(err)
		}
		id, rest := otherID, ","+request[1:]
		if remembered {
			id, rest = predictionOf(t, s, request), "}"
		}
		w := ask(s.handler(), "POST", feedbackPath,
			fmt.Sprintf(`{"prediction_id":%q,"outcome":[true,false]%s`, id, rest), s.token.show)
		got, err := s.deps.Store.Import(t.Context(), strings.NewReader("visit,customer,"+nodetest.Header+
			"77.0,ann,30,100.5,red,true,true\n78,bob,,20,blue,false,false\n79,,1,1,red,true,true\n"),
			store.Source{})
		if err != nil || got.Unchanged != 1 || got.Replaced != 1 || got.Added != 1 {
			t.Errorf("remembered %v: %s, and then %s, %v", remembered, w.Body, got, err)
		}
		w = ask(s.handler(), "POST", inferPath, strings.Replace(request, "[77,78]", "[77,1e17]", 1), nil)
		if w.Code != 200 ||
			!strings.Contains(w.Body.String(), "feedback for this prediction will have no key") {
			t.Errorf("a bad key: %s", w.Body)
		}
	}
}
