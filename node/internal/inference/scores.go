package inference

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/predict/scoring"
	"choir.example/internal/textencoder/vectors"
)

// This file implements batch prediction, in which a client scores the rows of a file. Those rows
// are not live traffic, so they get no prediction id and are excluded from drift, canary, alert and
// latency statistics. The server scores one batch at a time, and pauses the batch regularly to give
// priority to online predictions.

// describeScoring handles GET /v2/models/NAME/scores.
func (s *Server) describeScoring(w http.ResponseWriter, r *http.Request, m *release) {
	about := scoring.Describe(m.model)
	about.Version, about.Shared = m.version, m.digest
	if s.accessOf(r) >= predictAccess {
		mix, _ := m.mix() // the first batch reports an unreadable table
		_, about.Personal = s.personalModel(m, mix)
	}
	if s.deps.Recorder != nil {
		s.deps.Recorder.EndFile(m.model.Name) // an earlier file may have been interrupted
	}
	table, err := s.deps.table(m.model.Schema)
	if table != nil && table.Schema() != nil {
		about.Schema, about.Dialect = scoring.WithTableOptions(about.Schema,
			table.InputSchema()), new(dialects.Dialect)
		*about.Dialect, err = table.Dialect()
		about.Spellings = table.Spellings()
		if own := table.Schema(); schemas.CanLogPredictions(own) {
			about.Logs, about.Identifiers = own.LogPredictions, scoring.IdentifierColumns(own)
		}
	}
	if err != nil {
		s.fail(w, r, err)
		return
	}
	Reply(w, http.StatusOK, about)
}

// personalModel returns a release's personal model, or nil, and an id for that model. The id is a
// hash of the model's outputs for a few fixed rows. It therefore stays the same after a restart,
// but changes when the model is retrained. A mix follows the table as the history features do, so
// its id never changes.
func (s *Server) personalModel(m *release, mix *servedMix) (own PersonalModel, id string) {
	if m.histories.usesLocalSales() {
		return nil, m.digest + "+local"
	}
	own = s.personalOf(m, mix)
	if own == nil {
		return nil, ""
	}
	if mix != nil {
		return own, m.digest + "+mix"
	}
	var rows []schemas.Row
	for _, x := range []float64{math.NaN(), 0, 1} {
		rows = append(rows, slices.Repeat(schemas.Row{x}, m.model.Schema.Values()))
	}
	outputs := make([]float32, len(rows)*m.model.Network.Outputs())
	own.Adjust(rows, outputs)
	// binary.Append cannot fail for a slice of float32 values.
	b, _ := binary.Append([]byte(m.digest), binary.LittleEndian, outputs)
	return own, fmt.Sprintf("%x", sha256.Sum256(b))
}

var errModelChanged = errors.New("the node has switched to a different release or personal model")

// score handles POST /v2/models/NAME/scores.
func (s *Server) score(w http.ResponseWriter, r *http.Request, m *release) {
	answers, err := s.scoreExclusive(w, r, m)
	switch {
	case errors.Is(err, errModelChanged):
		ReplyError(w, http.StatusConflict, err)
	case err != nil:
		s.fail(w, r, err)
	default:
		h := w.Header()
		h["Content-Type"], h["X-Content-Type-Options"] = binaryType, noSniff
		// A write error means that the client has disconnected, so it is ignored.
		_, _ = w.Write(answers.Encode())
	}
}

// exclusively runs batch work, one request at a time. It stops waiting when the client leaves.
// Callers read the request's body first, so that a slow upload holds up no other request.
func (s *Server) exclusively(ctx context.Context, work func() error) error {
	if err := s.scoring.Acquire(ctx, 1); err != nil {
		return err
	}
	// Unlock with defer. If the handler panics, net/http keeps the server running, and later
	// batches must still be able to get the lock.
	defer s.scoring.Release(1)
	return work()
}

// scoreExclusive computes the predictions for a batch of rows.
func (s *Server) scoreExclusive(
	w http.ResponseWriter, r *http.Request, m *release,
) (answers scoring.Predictions, err error) {
	caller := s.accessOf(r)
	if err := m.checkAccess(caller); err != nil {
		return answers, err
	}
	err = s.readBody(w, r, func(body []byte) error {
		return s.exclusively(r.Context(), func() (err error) {
			answers, err = s.scoreBatch(r.Context(), m, body, caller)
			return err
		})
	})
	if caller < fullAccess { // the counts show which keys are stored, and who was erased
		answers.Log = predictionlog.Counts{}
	}
	return answers, err
}

func (s *Server) scoreBatch(
	ctx context.Context, m *release, body []byte, caller access,
) (a scoring.Predictions, err error) {
	q, values, err := scoring.DecodeRequest(body)
	if err != nil {
		return a, newRequestError(failedBody, fmt.Errorf("body: %w", err))
	}
	scorer, id := scoring.Scorer{Model: m.model, Release: m.predictor, Pause: s.Pauser()}, m.digest
	scorer.Generate = s.generator(ctx, m)
	mix, err := m.mix()
	if err != nil {
		return a, err
	}
	var own PersonalModel
	if q.Model != id && caller >= predictAccess {
		own, id = s.personalModel(m, mix)
	}
	if own != nil {
		scorer.Adjust = own.Adjust
	}
	if q.Model != id || id == "" {
		return a, errModelChanged
	}
	rows, err := scoring.DecodeRows(values, m.model.Schema)
	if err != nil {
		return a, newRequestError(failedInputs, err)
	}
	defer s.batches.acquire(m.cost.workspace + int64(scoring.StepRows(m.model))*m.cost.row)()
	var warnings predictor.Warnings
	owned, err := m.histories.complete(rows, nil, s.deps.Now(), &warnings)
	if err != nil {
		return a, err
	}
	found, err := m.historyFeatures.complete(rows, s.deps.Now())
	if err != nil {
		return a, err
	}
	if q.AsIs {
		found.AcceptUnknown()
	}
	cut := 0
	p := s.identify(m, rows, q.Identifiers)
	logged := s.startRecording(m, &p, p.extended)
	if logged != nil {
		scorer.Adjust = logged.adjustRows(scorer.Adjust)
	}
	for i := 0; i < len(rows) && vectors.NeedsEncoder(m.model.Schema); i++ {
		scorer.Pause()
		if err := ctx.Err(); err != nil {
			return a, err
		}
		n, err := m.putVectors(rows[i : i+1])
		if err != nil {
			return a, err
		}
		cut += n
	}
	options := catalogueOptions{titles: q.Titles, baseline: q.Baseline}
	options.conditions, err = parseConditions(predictor.EncodeItems(q.Only),
		predictor.EncodeItems(q.Not))
	if err != nil {
		return a, newRequestError(failedOutputs, err)
	}
	scorer.Ranker = func(rows []schemas.Row) predictor.Ranker {
		return m.ranker(ctx, rows, nil, id == m.digest, options)
	}
	if scorer.Unavailable, err = options.prepare(m, m.histories.ranks()); err != nil {
		return a, err
	}
	a, err = scorer.Score(q, rows, owned)
	a.Cut = cut
	a.Notes = append(a.Notes, found.Warnings...)
	if own != nil && countUnadapted(own, rows) > 0 {
		a.Notes = append(a.Notes, unadaptedNote)
	}
	a.Refused = found.Refused
	if errors.Is(err, predictor.ErrRequest) {
		return a, newRequestError(failedOutputs, err)
	} else if err != nil {
		return a, err
	}
	if logged != nil {
		logged.omit(found.Refused)
		s.deps.Recorder.AddFromFile(&logged.Served)
	}
	if q.Last && s.deps.Recorder != nil {
		s.deps.Recorder.TryFlush()
		a.Log = s.deps.Recorder.EndFile(m.model.Name)
	}
	byOwner := map[string]int{}
	warnings.AddCounts(byOwner)
	for _, n := range byOwner {
		a.Strangers += n
	}
	a.Outputs = m.replies.add(mix.addWindow(a.Outputs, rows))
	if options.titles {
		var notes predictor.Warnings
		if a.Outputs, err = m.catalogue.addTitles(a.Outputs, &notes); err != nil {
			return a, err
		}
		a.Notes = append(a.Notes, notes.Lines()...)
	}
	s.deps.Metrics.predictions.WithLabelValues(m.model.Name).Add(float64(len(rows) - len(a.Refused)))
	return a, nil
}

// identify returns a batch as a prediction for the log. It has no rows if it must not be logged.
func (s *Server) identify(m *release, rows []schemas.Row, ids scoring.Identifiers) prediction {
	table, _ := s.deps.table(m.model.Schema) // a damaged table does not stop predictions
	if len(ids) == 0 || table == nil {
		return prediction{}
	}
	own := table.Schema()
	switch {
	case m.model.Schema.Problem() == schemas.Totals:
		return prediction{rows: rows, at: s.deps.Now()}
	case !schemas.LogsPredictions(own):
		return prediction{}
	}
	p := prediction{model: m.outline, rows: slices.Clone(rows), count: len(rows), at: s.deps.Now()}
	p.extended, p.extendedRows = ids.Rows(own, len(rows))
	p.rawInputs = packRawInputs(fileAliases(own, ids, len(rows)))
	// rowsForStore would complete a key from the model's input, which may be clamped or filled in.
	for _, name := range predictionlog.RecordColumns(own) {
		at, _ := own.Place(name)
		from, to := m.model.Schema.Place(name)
		for i, row := range p.extendedRows {
			if from < to && math.IsNaN(row[at]) {
				p.rows[i] = slices.Clone(p.rows[i])
				copy(p.rows[i][from:to], row[at:])
			}
		}
	}
	return p
}
