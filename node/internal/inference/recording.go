package inference

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/history"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/predict/forecast"
	"choir.example/node/internal/recorder"
)

// recording collects a request's predictions for the prediction log.
type recording struct {
	recorder.Served
	scorer   scorecard.Scorer
	answered int // number of entries that have their predictions
	// `inputs` is parallel to the entries, and keeps the features that the log of totals drops.
	inputs []schemas.Row
}

// startRecording copies the inputs of p, which must have their history features and their original
// texts. It returns nil if the model's table has no prediction log. `grown` is nil, or the table's
// schema with the new values of p's keys.
func (s *Server) startRecording(m *release, p *prediction, grown *schemas.Schema) *recording {
	if s.deps.Recorder == nil || len(p.rows) == 0 {
		return nil
	}
	table, _ := s.deps.table(m.model.Schema) // a damaged table does not stop predictions
	if table == nil || !schemas.LogsPredictions(table.Schema()) {
		return nil
	}
	b := predictionlog.Batch{Model: m.model.Name, Release: m.version, Schema: m.model.Schema,
		Table: cmp.Or(grown, table.Schema()), Entries: make([]predictionlog.Entry, len(p.rows))}
	inputs := slices.Concat(p.rows...)
	for i, row := range p.rows {
		b.Entries[i].At = p.at.Unix()
		b.Entries[i].Inputs, inputs = inputs[:len(row):len(row)], inputs[len(row):]
	}
	if b.Schema.Problem() == schemas.Totals {
		m.historyFeatures.recordTotals(&b)
	} else {
		s.recordRows(&b, m, p)
	}
	if b.Rows == nil {
		return nil
	}
	return &recording{Served: recorder.Served{Batch: b, By: m.model, To: table}, inputs: p.rows,
		scorer: scorecard.Scorer{Stats: m.model.Statistics, Outputs: m.model.Network.Outputs()}}
}

// recordRows completes a batch whose predictions are for rows of the table.
func (s *Server) recordRows(b *predictionlog.Batch, m *release, p *prediction) {
	b.Rows = s.rowsForStore(p, b.Table)
	if b.Rows == nil {
		return
	}
	sent, _ := unpackRawInputs(p.rawInputs) // they have just been packed
	restoreKeys(b, sent)
	for i, aliases := range aliasesByRow(sent) {
		b.Entries[i].Aliases = aliases
	}
	m.historyFeatures.record(b.Entries)
	for k := range b.Schema.Columns {
		if c := &b.Schema.Columns[k]; !predictionlog.Keeps(c) && !c.FromHistory {
			from, to := b.Schema.Place(c.Name)
			for i := range b.Entries {
				clear(b.Entries[i].Inputs[from:to])
			}
		}
	}
}

// recordTotals completes a batch of forecasts, unless the table cannot be read.
func (h *historyFeatures) recordTotals(b *predictionlog.Batch) {
	l := h.last.Load()
	t, err := l.Totals()
	if err != nil {
		return
	}
	b.Rows = make([]schemas.Row, len(b.Entries))
	for i := range b.Entries {
		b.Entries[i].Key = predictionlog.Key(l.OfTotals.ForLog(t.Table, b.Entries[i].Inputs))
	}
}

// restoreKeys puts back the parts of a key that are new to the table, such as a product or a high
// line number. Parsing has replaced them.
func restoreKeys(b *predictionlog.Batch, sent []rawInput) {
	if len(sent) == 0 {
		return
	}
	g := growth.New(b.Table)
	for _, v := range sent {
		k := schemas.ColumnIndex(b.Table, v.Column)
		if k >= 0 && b.Table.Columns[k].Key && g.Set(b.Rows[v.Row], v.Column, v.Value) != nil {
			at, _ := b.Table.Place(v.Column)
			b.Rows[v.Row][at] = math.NaN()
		}
	}
	if g.Changed() {
		b.Table = g.Schema()
	}
}

// record moves the history features out of the entries' inputs, and adds the naive forecasts.
func (h *historyFeatures) record(entries []predictionlog.Entry) {
	if h == nil {
		return
	}
	l := h.last.Load()
	for i := range entries {
		e := &entries[i]
		e.History = slices.Clone(l.Features(e.Inputs))
		l.Clear(e.Inputs)
	}
	if !scorecard.IsSeries(h.schema) {
		return
	}
	// If the table cannot be read, the constant baseline takes the place of the forecasts.
	_ = l.With(func(x *history.Index) {
		for i := range entries {
			entries[i].Naive = l.Naive(x, entries[i].Inputs).List()
		}
	})
}

// omit removes the refused rows, once all rows have their predictions.
func (r *recording) omit(refused map[int]string) {
	for _, i := range slices.Backward(slices.Sorted(maps.Keys(refused))) {
		r.Entries = slices.Delete(r.Entries, i, i+1)
		r.Rows = slices.Delete(r.Rows, i, i+1)
	}
}

// adjust records the federated model's outputs for the next rows. If `personal` is not nil, it then
// applies that function and records the result too.
func (r *recording) adjust(outputs []float32, personal func(outputs []float32)) {
	width := r.scorer.Outputs
	entries := r.Entries[r.answered:][:len(outputs)/width]
	shared := outputs
	if r.Schema.Problem() == schemas.Totals { // see scorecard.FixedMix
		shared = slices.Clone(outputs)
		forecast.Public(r.By)(r.inputs[r.answered:][:len(entries)], shared)
	}
	r.answered += len(entries)
	if r.answered == len(r.Entries) {
		r.inputs = nil // the recorder's queue keeps r alive
	}
	for i, answer := range r.scorer.Answers(shared) {
		entries[i].Shared = answer
	}
	if personal == nil {
		return
	}
	personal(outputs)
	for i, answer := range r.scorer.Answers(outputs) {
		entries[i].Personal = answer
	}
}

// adjustRows is adjust for a scoring.Scorer.
func (r *recording) adjustRows(
	personal func([]schemas.Row, []float32),
) func([]schemas.Row, []float32) {
	if personal == nil {
		return func(_ []schemas.Row, outputs []float32) { r.adjust(outputs, nil) }
	}
	return func(rows []schemas.Row, outputs []float32) {
		r.adjust(outputs, func(outputs []float32) { personal(rows, outputs) })
	}
}
