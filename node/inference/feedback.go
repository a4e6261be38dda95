package inference

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"choir.example/internal/answering"
	"choir.example/model/data"
	"choir.example/node/store"
)

// Feedback is the true outcome of a prediction. It becomes a training row.
type Feedback struct {
	PredictionID string `json:"prediction_id"` // from the reply to the prediction
	// value of the label: a boolean, 0 or 1, or text such as "yes"; an array for several rows
	Outcome any `json:"outcome"`
	// the prediction's inputs, by column; needed if the server no longer remembers them
	Inputs []Tensor `json:"inputs,omitempty"`
	Model  string   `json:"model,omitempty"` // name of the model; needed with inputs only
}

// FeedbackTaken is the answer to feedback.
type FeedbackTaken struct {
	PredictionID string `json:"prediction_id"` // from the feedback
	Model        string `json:"model"`         // name of the model that predicted
	Examples     int    `json:"examples"`      // new training rows
}

// ErrUnknownPrediction says that the server does not remember a prediction.
var ErrUnknownPrediction = errors.New("the prediction is not remembered: its id is wrong, it is older than 24 hours or 100,000 predictions, or the node has restarted or deleted rows; send its inputs along")

// addFeedback adds the outcome of a prediction to the node's training rows, once.
func (s *Server) addFeedback(f Feedback) (*FeedbackTaken, error) {
	s.recent.erasing.RLock()
	defer s.recent.erasing.RUnlock()
	now := s.deps.Now()
	id, err := hex.DecodeString(f.PredictionID)
	if err != nil || len(id) != 16 {
		return nil, fmt.Errorf("prediction_id: %q, want the 32 hexadecimal digits from the reply to the prediction", f.PredictionID)
	}
	p, err := s.predicted(f, [16]byte(id), now)
	if err != nil {
		return nil, err
	}
	m, rows, own := p.model, p.rows, s.deps.Store.Schema()
	examples := s.rowsForStore(p, own)
	if examples == nil {
		return nil, fmt.Errorf("model %s is for schema %s, which does not match this node's data", m.Name,
			m.Schema.Name)
	}
	outcomes, several := f.Outcome.([]any)
	if !several {
		outcomes = []any{f.Outcome}
	}
	if len(outcomes) != len(rows) {
		return nil, fmt.Errorf("outcome: %d given for a prediction of %d rows", len(outcomes), len(rows))
	}
	var judged []data.Row      // in the model's terms, without outcomes that are newer than the model
	for i, row := range rows { // check all before storing one
		if examples[i], err = own.WithLabel(examples[i], outcomes[i]); err != nil {
			return nil, fmt.Errorf("outcome: %w", err)
		}
		if known, err := m.Schema.WithLabel(row, outcomes[i]); err == nil {
			judged = append(judged, known)
		}
	}
	for i, row := range examples {
		key := f.PredictionID
		if i > 0 {
			key = fmt.Sprintf("%s/%d", f.PredictionID, i+1)
		}
		if err := s.addExample(key, own, row, now); err != nil {
			return nil, err
		}
	}
	if current := s.models()[m.Name]; current != nil && current.model == m && len(judged) > 0 {
		s.servings.judged(current, judged)
	}
	return &FeedbackTaken{PredictionID: f.PredictionID, Model: m.Name, Examples: len(rows)}, nil
}

// addExample stores a row of the store's schema, and adds it to the histories of all models.
func (s *Server) addExample(key string, own *data.Schema, row data.Row, now time.Time) error {
	s.feeding.Lock()
	defer s.feeding.Unlock()
	rows := map[*histories]data.Row{}
	for _, m := range s.models() {
		if h := m.histories; h != nil {
			rows[h] = h.inTerms(own, row)
		}
	}
	before := s.deps.Store.Revision()
	if err := s.deps.Store.AddExample(key, row, now); err != nil {
		return err
	}
	for h, row := range rows {
		h.stored(row, before)
	}
	return nil
}

// predicted returns a prediction with its rows: the remembered ones, or those in the feedback.
func (s *Server) predicted(f Feedback, id [16]byte, now time.Time) (*prediction, error) {
	p := s.recent.find(id, now)
	if p != nil && p.rows != nil && (f.Model == "" || f.Model == p.model.Name) {
		return p, nil
	}
	if p != nil && p.rows == nil && len(f.Inputs) == 0 {
		return nil, fmt.Errorf("prediction %s was made from the tensor \"features\"; send its inputs along, by column", f.PredictionID)
	}
	if len(f.Inputs) == 0 {
		return nil, fmt.Errorf("prediction %s: %w", f.PredictionID, ErrUnknownPrediction)
	}
	m, ok := s.models()[f.Model]
	if !ok {
		return nil, fmt.Errorf("model %q is not here: %w", f.Model, errNoModel)
	}
	in, odd := inputs{tensors: f.Inputs}, &answering.Warnings{}
	rows, err := m.rows(in, odd, new(scratch))
	if err != nil {
		return nil, err
	}
	p = &prediction{model: m.model, rows: rows}
	s.readWider(p, m, in, odd)
	_, err = m.histories.complete(rows, now, odd)
	return p, err
}

var errNoModel = errors.New("name a served model")

// feedback handles POST /v2/models/NAME/feedback.
func (s *Server) feedback(w http.ResponseWriter, r *http.Request, m *release) {
	if !s.token.opens(r) {
		s.fail(w, r, failed(failedToken, errToken))
		return
	}
	var f Feedback
	err := readBody(w, r,
		func(body []byte) error { return failed(failedBody, decodeStrict(body, &f)) })
	if err != nil {
		s.fail(w, r, err)
		return
	}
	f.Model = m.model.Name
	taken, err := s.addFeedback(f)
	if err != nil {
		ReplyError(w, feedbackCode(err), err)
		return
	}
	Reply(w, http.StatusOK, taken)
}

// feedbackCode returns the HTTP code for an error of addFeedback.
func feedbackCode(err error) int {
	switch {
	case errors.Is(err, ErrUnknownPrediction), errors.Is(err, errNoModel):
		return http.StatusNotFound
	case errors.Is(err, store.ErrAnswered):
		return http.StatusConflict
	}
	return http.StatusBadRequest
}

// TakeFeedback adds feedback that arrives as JSON.
func (s *Server) TakeFeedback(body io.Reader) (*FeedbackTaken, error) {
	b, err := io.ReadAll(io.LimitReader(body, MaxBody))
	if err != nil {
		return nil, err
	}
	var f Feedback
	if err := decodeStrict(b, &f); err != nil {
		return nil, err
	}
	return s.addFeedback(f)
}
