package inference

import (
	"errors"
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
)

// New feedback does not restore deleted feedback, or a history from a deleted import.
func TestDeletedRowsDoNotReturn(t *testing.T) {
	s := answeringServer(t)
	storetest.Import(t, s.deps.Store, store.Train, nodetest.CSV(3))
	f := Feedback{PredictionID: predictionOf(t, s, nodetest.Request), Outcome: []any{true, false}}
	history := &schemas.Schema{Columns: []schemas.Column{{Kind: schemas.Sequence, Of: "item"}}}
	s.recent.add(&prediction{id: [16]byte{1}, model: &model.Model{Schema: history},
		rows: []schemas.Row{{7}}, count: 1, at: s.deps.Now()})
	if _, err := s.DeleteImport("none"); err == nil {
		t.Error("deleted an import that does not exist")
	}
	_, err := s.DeleteImport(s.deps.Store.List()[0].ID)
	if p := s.recent.find([16]byte{1}, s.deps.Now()); err != nil || p != nil {
		t.Errorf("remembered history %v, %v", p, err)
	}
	if _, err := s.addFeedback(f); err != nil {
		t.Fatalf("a prediction without a history: %v", err)
	}
	if _, err := s.DeleteImport(store.FeedbackID); err != nil {
		t.Fatal(err)
	}
	if _, err := s.addFeedback(f); !errors.Is(err, ErrUnknownPrediction) {
		t.Errorf("repeated feedback: %v", err)
	}
	storetest.WantRows(t, s.deps.Store, 0)
}
