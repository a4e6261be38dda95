package inference

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/present/format"
	"choir.example/node/store"
)

// Feedback is the true outcome of a prediction. The server stores it, with the prediction's inputs,
// as a new row in the table.
type Feedback struct {
	PredictionID string `json:"prediction_id"` // the id that was returned with the prediction
	// Outcome is the value of the label: a boolean, 0 or 1, or text such as "yes". For a prediction
	// of several rows it is an array, with null for outcomes that are not known yet. For a
	// recommender, the outcome of one row may be an array of items.
	Outcome any `json:"outcome"`
	// Inputs holds the prediction's inputs, one tensor per column. It is required if the prediction
	// is no longer cached.
	Inputs []Tensor `json:"inputs,omitempty"`
	Model  string   `json:"model,omitempty"` // name of the model; required only with Inputs
	// Row selects one row of a prediction that had several rows, counting from 1. Outcome then
	// applies to that row only, and Inputs may contain just that row. 0 means all rows.
	Row int `json:"row,omitempty"`
	// Replace is true if Outcome corrects and replaces earlier feedback.
	Replace bool `json:"replace,omitempty"`
}

// FeedbackTaken is the response to feedback that was accepted.
type FeedbackTaken struct {
	PredictionID string `json:"prediction_id"` // copied from the feedback
	Model        string `json:"model"`         // name of the model that made the prediction
	Examples     int    `json:"examples"`      // number of rows added
	// Corrected is the number of stored rows whose label this feedback changed. For a recommender,
	// it is the number of previously reported items that this feedback removed.
	Corrected int `json:"corrected,omitempty"`
	Expired   int `json:"expired,omitempty"` // rows skipped because their retention period has ended
	Blocked   int `json:"blocked,omitempty"` // rows skipped because their customer was erased
	// Waiting is the number of outcomes that came before the table's label delay had ended. They are
	// stored, but count only once they are reported again. Matured is the number of stored rows
	// whose label this feedback made final.
	Waiting int `json:"waiting,omitempty"`
	Matured int `json:"matured,omitempty"`
	// StoredAs is the value that a derived label got from a single outcome, such as "false" or
	// "2.5 days".
	StoredAs string `json:"stored_as,omitempty"`
	// Warning describes a problem with the stored rows, such as a missing key.
	Warning string `json:"warning,omitempty"`

	// Grown describes how the table's schema was extended to accept the new rows, for example with
	// a new category. That happens only if the schema has grow: true. Grown is nil if the schema
	// did not change.
	Grown *growth.Grown `json:"grown,omitempty"`
}

// ErrUnknownPrediction means that a prediction is not in the server's cache of recent predictions.
var ErrUnknownPrediction = errors.New("the prediction is not in the cache; include its inputs in " +
	"the feedback. Possible causes: the id is wrong; the prediction is older than 24 hours or not " +
	"among the last 100,000; the node has restarted or deleted rows")

// addFeedback stores the outcome of a prediction in the node's table. Repeated feedback is stored
// only once.
func (s *Server) addFeedback(f Feedback) (*FeedbackTaken, error) {
	s.recent.erasing.RLock()
	defer s.recent.erasing.RUnlock()
	now := s.deps.Now()
	id, err := hex.DecodeString(f.PredictionID)
	if err != nil || len(id) != 16 {
		return nil, fmt.Errorf("prediction_id is %q; expected the 32 hexadecimal digits from the "+
			"prediction's response", f.PredictionID)
	}
	if m := s.models()[f.Model]; m != nil && sumsOrders(m.model.Schema) {
		return nil, errLineFeedback(m.model.Schema)
	}
	if m := s.models()[f.Model]; m != nil && m.model.Schema.Problem() == schemas.Events {
		return nil, errEventFeedback(m.model.Schema)
	}
	p, err := s.findPrediction(f, [16]byte(id), now)
	if err != nil {
		return nil, err
	}
	m := p.model
	table, err := s.deps.table(m.Schema)
	if err != nil {
		return nil, err
	}
	if table == nil {
		return nil, fmt.Errorf("model %s is for schema %s, but this node has no table with that name; "+
			"create the table with choir data schema FILE",
			m.Name, m.Schema.Name)
	}
	own := table.Schema()
	if own.Problem() == schemas.Events {
		return nil, errEventFeedback(own)
	}
	if m.Schema.Problem() == schemas.Totals && schemas.HasLines(own) {
		return nil, errLineFeedback(own)
	}
	examples := s.rowsForStore(p, own)
	if examples == nil {
		return nil, fmt.Errorf("model %s is for schema %s, which does not match this node's data", m.Name,
			m.Schema.Name)
	}
	zoneless, err := f.fillStarts(own, examples)
	if err != nil {
		return nil, err
	}
	growth := table.NewGrowth(own)
	sent, err := newInputRestorer(growth, p)
	if err != nil {
		return nil, err
	}
	outcomes, guests, err := f.outcomes(table, sent, examples, now)
	if err != nil {
		return nil, err
	}
	if err := s.deps.checkKeys(growth.Schema(), outcomes); err != nil {
		return nil, err
	}
	if err := checkHistoryKeys(growth.Schema(), outcomes); err != nil {
		return nil, err
	}
	warning := ""
	if guests > 0 {
		warning = format.Count(guests, "row") + " without a customer skipped"
	}
	if outcomes == nil {
		return &FeedbackTaken{PredictionID: f.PredictionID, Model: m.Name, Warning: warning}, nil
	}
	for i, o := range outcomes {
		outcomes[i].Undated = p.resent && p.undated[o.row]
		outcomes[i].Zoneless = p.zoneless || zoneless
		outcomes[i].Offsets = p.offsets
		outcomes[i].Resent = p.resent
		if !p.resent {
			outcomes[i].Predicted = p.at.Unix()
		}
	}
	taken, err := s.addOutcomes(table, own, growth, outcomes, f.Replace, now)
	if errors.Is(err, store.ErrAnswered) {
		err = fmt.Errorf("%w; to correct it, send the feedback again with replace", err)
	}
	if err != nil {
		return nil, err
	}
	own = cmp.Or(taken.Schema, own)
	suspended, maturity := table.Suspended(own), schemas.NewMaturity(own)
	s.recordOutcomes(p, own, outcomes, taken, func(row schemas.Row) bool {
		return suspended(row) || maturity != nil && !maturity.Mature(row, now.Unix())
	})
	added := len(slices.Concat(taken.Added...))
	answer := &FeedbackTaken{PredictionID: f.PredictionID, Model: m.Name, Examples: added,
		Corrected: taken.Corrected, Expired: taken.Expired, Blocked: taken.Blocked,
		Waiting: taken.Waiting, Matured: taken.Matured, Warning: warning}
	if taken.Expired+taken.Blocked == 0 {
		answer.StoredAs = storedAs(own, outcomes)
	}
	if len(taken.Grown) > 0 {
		answer.Grown = &taken.Grown
	}
	return answer, nil
}

// addOutcomes stores the labelled rows of a feedback request, and extends the table's schema if the
// rows need that. It also adds the rows to the customer histories that recommenders keep in memory.
func (s *Server) addOutcomes(
	table *store.Store, own *schemas.Schema, growth *growth.Growth, outcomes []outcome, replace bool,
	now time.Time,
) (store.Taken, error) {
	defer s.tableLockOf(own).lockForWrite()()
	var all []store.Outcome
	for _, o := range outcomes {
		all = append(all, o.Outcome)
	}
	wait := table.QueueOutcomes(growth, all, replace, now, func(taken store.Taken) {
		if len(taken.After) > 0 {
			s.applyStored(table, taken)
		}
	})
	taken, err := wait()
	if len(taken.After) > 0 {
		s.prepareHistoryFeatures()
	}
	return taken, err
}

// recordOutcomes adds newly reported outcomes to the statistics that are used to evaluate a canary
// release. It does nothing if the release that made the prediction is no longer being served. It
// skips corrections of earlier feedback, which would be counted twice. It also skips labels that
// the release's schema does not list, and rows that are hidden pending erasure or not yet mature.
func (s *Server) recordOutcomes(
	p *prediction, own *schemas.Schema, outcomes []outcome, taken store.Taken,
	hidden func(schemas.Row) bool,
) {
	current := s.models()[p.model.Name]
	if current == nil || current.outline != p.model {
		return
	}
	var labelledRows []schemas.Row
	for i, o := range outcomes {
		for n, added := range taken.Added[i] {
			if hidden(added) {
				continue
			}
			if own.LabelColumn().NoneOf != nil { // the release may not know the status
				row := slices.Clone(p.rows[o.row])
				row[p.model.Schema.LabelPlace()] = added[own.LabelPlace()]
				labelledRows = append(labelledRows, row)
				continue
			}
			label := o.labels[taken.Given[i][n]]
			if row, err := p.model.Schema.WithLabel(p.rows[o.row], label); err == nil {
				labelledRows = append(labelledRows, row)
			}
		}
	}
	if len(labelledRows) > 0 {
		// Cached rows have no history features. No row's own label is part of its history.
		_, err := current.historyFeatures.complete(labelledRows, cmp.Or(p.at, s.deps.Now()))
		if err == nil {
			s.stats.recordOutcomes(current, labelledRows)
		}
	}
}

// findPrediction returns a prediction and its rows. The rows come from the cache if possible, and
// otherwise from the inputs in the feedback.
func (s *Server) findPrediction(f Feedback, id [16]byte, now time.Time) (*prediction, error) {
	p := s.recent.find(id, now)
	if p != nil && p.rows != nil && (f.Model == "" || f.Model == p.model.Name) {
		return p, nil
	}
	if p != nil && p.rows == nil && len(f.Inputs) == 0 {
		return nil, fmt.Errorf("prediction %s was made from the single tensor \"features\", which "+
			"cannot be stored as a row; include the prediction's inputs in the feedback, with one input "+
			"for each column",
			f.PredictionID)
	}
	if len(f.Inputs) == 0 {
		return nil, fmt.Errorf("prediction %s: %w", f.PredictionID, ErrUnknownPrediction)
	}
	m, ok := s.models()[f.Model]
	if !ok {
		return nil, fmt.Errorf("model %q is not served by this node: %w", f.Model, errNoModel)
	}
	if err := checkTensors(len(f.Inputs), 0); err != nil {
		return nil, err
	}
	all, warnings := s.withTableFormat(m, inputs{tensors: f.Inputs}), &predictor.Warnings{}
	in := s.forRelease(m, all)
	done, err := s.reserve(m, in)
	if err != nil {
		return nil, err
	}
	defer done()
	space := new(scratch)
	rows, err := m.rows(in, warnings, space)
	if err != nil {
		return nil, err
	}
	p = &prediction{model: m.outline, rows: rows, resent: true,
		undated: rowsWithoutTime(m.model.Schema, rows), zoneless: hasZonelessTime(m.model.Schema,
			in, space)}
	if err := s.readExtended(p, m, all, in, warnings, space); err != nil {
		return nil, err
	}
	_, err = m.histories.complete(rows, space.lists, now, warnings)
	return p, err
}

var errNoModel = errors.New("specify a model that the node serves")

// feedback handles POST /v2/models/NAME/feedback.
func (s *Server) feedback(w http.ResponseWriter, r *http.Request, m *release) {
	if !s.authorizes(r) {
		s.fail(w, r, newRequestError(failedToken, errToken))
		return
	}
	err := s.readBody(w, r, func(body []byte) error {
		var f Feedback
		if err := decodeStrict(body, &f, maxParts); err != nil {
			return newRequestError(failedBody, err)
		}
		f.Model = m.model.Name
		if taken, err := s.addFeedback(f); err != nil {
			ReplyError(w, feedbackStatusCode(err), err)
		} else {
			Reply(w, http.StatusOK, taken)
		}
		return nil
	})
	if err != nil {
		s.fail(w, r, err)
	}
}

// feedbackStatusCode returns the HTTP status code for an error from addFeedback.
func feedbackStatusCode(err error) int {
	switch {
	case errors.Is(err, ErrUnknownPrediction), errors.Is(err, errNoModel):
		return http.StatusNotFound
	case errors.Is(err, store.ErrAnswered):
		return http.StatusConflict
	}
	return http.StatusBadRequest
}

// TakeFeedback decodes a Feedback from JSON and stores it.
func (s *Server) TakeFeedback(body io.Reader) (*FeedbackTaken, error) {
	b, err := io.ReadAll(io.LimitReader(body, MaxBody))
	if err != nil {
		return nil, err
	}
	var f Feedback
	if err := decodeStrict(b, &f, maxParts); err != nil {
		return nil, err
	}
	return s.addFeedback(f)
}
