package inference

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"choir.example/model/data"
	"choir.example/node/internal/nodetest"
	"choir.example/node/store"
)

// The release reads age 140 as 120 and pink as missing. The store knows both.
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
		rows, err := s.deps.Store.RowsAs(nodetest.GrownSchema(t), store.Train)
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
	own := (&data.Purchases{Items: items}).Schema(1)
	own.LabelColumn().Categories = items
	importText(t, s, own, "customer,order,item\n8,1,b\n")
	if err := buy(s, "c"); err != nil {
		t.Fatal(err)
	}
	wantItems(t, s, askCustomer+"}", `"d"`)
}
