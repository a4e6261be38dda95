package livemetrics

import (
	"context"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/drift"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/eval/skew"
	"choir.example/model"
	"choir.example/node/internal/examples"
)

// TrainingSample returns some of the node's rows that arrived before the served release m. It
// returns nil if the node has none, or cannot read them.
func (w *Monitor) TrainingSample(m *model.Model) []schemas.Row {
	table := w.Evaluator.TableOf(m)
	if table == nil {
		return nil
	}
	last := examples.Mark{Arrived: w.Now().Unix()}
	if h, known := w.historyOf(m.Name); known {
		last = h.Mark
		if version, _ := w.Server.Version(m.Name); version == h.Release {
			last = h.ReleaseMark
		}
	}
	var sample []schemas.Row
	rows, err := w.Evaluator.Examples.Background(table, m.Schema)
	if err == nil {
		defer rows.Close()
		sample, err = rows.SampleUntil(last)
	}
	w.logFailure(context.Background(), m.Name, err)
	return sample
}

// markSkew checks the recent prediction requests for training-serving skew, and records the
// findings in the result of their drift check. A finding becomes a drift alert, which may be sent
// to the coordinators, only if there were enough requests.
func (w *Monitor) markSkew(m *model.Model, result *Columns) {
	asked := w.Server.Asked(m, skew.Places(m.Schema), livequality.MinRows, maxSampleRows)
	sample := skew.Sample{Values: asked.Values, Sources: asked.Requests}
	own := func() []schemas.Row { return w.TrainingSample(m) }
	for _, f := range skew.Check(m, w.Server.Predictor(m), sample, own) {
		i := slices.IndexFunc(result.Columns, func(c drift.Column) bool { return c.Name == f.Column })
		if i < 0 { // the drift check skips texts
			share := math.Round(1000*f.Drift) / 1000
			i = len(result.Columns)
			result.Columns = append(result.Columns, drift.Column{Name: f.Column, Drift: share})
		}
		c := &result.Columns[i]
		c.Skew = f.How
		if result.Enough && c.How != "unknown" {
			c.How = f.How
		}
	}
}

// dropOtherColumns removes the drift results for columns that the schema lacks. An alert thus ends
// when the node serves a model without the column.
func (h *history) dropOtherColumns(s *schemas.Schema) {
	h.Columns = slices.Clone(h.Columns)
	for i := range h.Columns {
		of := &h.Columns[i]
		of.Columns = slices.DeleteFunc(slices.Clone(of.Columns), func(c drift.Column) bool {
			from, to := s.Place(c.Name)
			return from == to
		})
	}
}
