package inference

import (
	"fmt"
	"slices"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/node/internal/storetest"
	"choir.example/node/internal/texttest"
)

// Feedback stores a text in the same way as an import, regardless of how the release reads it.
func TestFeedbackStoresTextsAsItsTableSays(t *testing.T) {
	e := texttest.NewEncoders(t)
	hashed, kept := texttest.Schema(t, texttest.Hashes), texttest.Schema(t, `"encoder":"other"`)
	for name, c := range map[string]struct{ release, table *schemas.Schema }{
		"encoder, texts": {e.Schema, kept}, "hashes, texts": {hashed, kept},
		"encoder, hashes": {e.Schema, hashed},
	} {
		s := answeringServer(t)
		s.deps.Encode, s.deps.Store = e.Set.EncodeRows, storetest.Open(t, t.TempDir())
		if err := s.deps.Store.SetSchema(c.table); err != nil {
			t.Fatal(err)
		}
		s.Swap(texttest.Model(t, c.release), 8, [32]byte{})
		id := predictionOf(t, s, `{"inputs":[{"name":"who","datatype":"INT64","shape":[1],"data":[7]},
			{"name":"text","datatype":"BYTES","shape":[1],"data":["My card is lost"]}]}`)
		w := ask(s.handler(), "POST", feedbackPath,
			fmt.Sprintf(`{"prediction_id":%q,"outcome":true}`, id), s.token.show)
		storetest.Import(t, s.deps.Store, "train", "who,text,y\n7,My card is lost,1\n")
		rows, err := storetest.Rows(s.deps.Store, nil)
		if w.Code != 200 || err != nil || len(rows) != 2 || !slices.Equal(rows[0], rows[1]) {
			t.Errorf("%s: %s; %d rows (%v), want two equal ones", name, w.Body, len(rows), err)
		}
		if s.deps.Store.Schema().Digest() != c.table.Digest() {
			t.Errorf("%s: the table's schema has changed", name)
		}
	}
}

func TestRememberedTextsAreBounded(t *testing.T) {
	hashed, kept := texttest.Schema(t, texttest.Hashes), texttest.Schema(t, `"encoder":"other"`)
	m := texttest.Model(t, hashed)
	if (modelRef{model: m}).hasWideRows() || !(modelRef{model: m, extended: kept}).hasWideRows() {
		t.Error("kept texts, and only they, must bound the memory of predictions")
	}
}
