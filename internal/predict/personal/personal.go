// Package personal adapts a released model to the rows of one node. It adds a few residual trees to
// the release's outputs, and blends the result with local trees that are trained only on the node's
// rows. The weight of the local trees is selected on the validation rows, and is reduced if there
// are few of them. The same rows calibrate the width of a prediction interval.
//
//	e := personal.NewExamples(release, predictor)
//	e.AddTraining(rows)
//	e.AddValidation(others)
//	adapted, err := e.Adapt(ctx, pause)
//	adapted.Adjust(requested, outputs) // the release's outputs for the requested rows
//
// A personal model is trained without noise and can reveal its training rows. It must never leave
// its node.
package personal

import (
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Model is a personal model, which adjusts the outputs of one release. It is safe for concurrent
// use. Its fields are exported only for serialisation.
type Model struct {
	Label    label
	Columns  []column
	Groups   Groups `json:",omitzero"`
	Residual forest `json:"Top"` // trees whose predictions are added to the release's outputs
	Local    forest `json:"Own"` // trees that are trained from scratch on the node's rows
	// Served holds the weights that are used when serving predictions. They combine the outputs of
	// the release, the residual trees and the local trees. They are selected on all validation
	// rows.
	Served blend
	// ByFold holds the weights that are used to evaluate the model on its own validation rows.
	// Those rows are split into two folds (see Groups.Fold). The weights for each fold are selected
	// on the other fold.
	ByFold [2]blend `json:"Unchosen"`
}

// blend holds the weights that combine a personal model's components into one prediction.
type blend struct {
	Step   float32 // scale factor for the residual trees
	Trees  int     // number of local trees to use
	Weight float32 // weight of the local trees, from 0 to 1
	// Interval is fitted to the predictions of this blend.
	Interval calibration `json:",omitzero"`
}

// SupportsSchema reports whether models with this schema can be adapted. The schema must describe
// tabular data with a boolean, category or numeric label.
func SupportsSchema(s *schemas.Schema) bool {
	if s == nil || s.Image != nil || s.ImageInput() != "" {
		return false
	}
	kind := s.LabelColumn().Kind
	return kind == schemas.Boolean || kind == schemas.Category || kind == schemas.Numeric
}

// SupportsModel reports whether a personal model can be built from the release m. For totals, a
// node serves the mix of package forecast instead.
func SupportsModel(m *model.Model) bool {
	return SupportsSchema(m.Schema) && m.Schema.Problem() != schemas.Totals && m.External == nil &&
		labelOf(m).outputsMatch()
}

// Adjust converts the release's outputs for rows into the personal model's outputs, in place. It
// skips rows with a category that the release knows and the node's training rows lack.
func (m *Model) Adjust(rows []schemas.Row, outputs []float32) {
	m.adjust(rows, outputs, m.Served, func(schemas.Row) bool { return true })
}

// AdjustCrossValidated is like Adjust, but is meant for evaluation on the validation rows. Those
// rows are split into two folds, and each row is predicted with weights that were selected on the
// other fold. So no row influences its own prediction (two-fold cross-validation).
func (m *Model) AdjustCrossValidated(rows []schemas.Row, outputs []float32) {
	for fold, b := range m.ByFold {
		m.adjust(rows, outputs, b, func(row schemas.Row) bool { return m.Groups.Fold(row) == fold })
	}
}

// adjust applies a blend to the selected rows.
func (m *Model) adjust(
	rows []schemas.Row, outputs []float32, b blend, selected func(schemas.Row) bool,
) {
	k, width := m.Label.Margins, m.Label.Outputs
	size := min(len(rows), blockRows)
	bins := make([]uint8, 0, size*len(m.Columns))
	margins := make([]float32, 2*size*k)
	block := make([]int, 0, size) // indexes of rows
	for next := 0; next < len(rows); {
		bins, block = bins[:0], block[:0]
		for ; next < len(rows) && len(block) < size; next++ {
			if row := rows[next]; selected(row) && m.Adapts(row) {
				bins = m.appendBins(bins, row)
				block = append(block, next)
			}
		}
		n := len(block)
		if n == 0 {
			return
		}
		residuals, locals := margins[:n*k], margins[n*k:][:n*k]
		m.Residual.predict(residuals, bins, n, len(m.Residual.Trees))
		if b.Weight > 0 {
			m.Local.predict(locals, bins, n, b.Trees)
		}
		for r, i := range block {
			out, z := outputs[i*width:][:width], residuals[r*k:][:k]
			stepFrom(z, out, z, b.Step)
			if b.Weight > 0 {
				m.Label.mix(z, locals[r*k:][:k], b.Weight)
			}
			m.Label.write(out, z)
			b.Interval.apply(out)
		}
	}
}

func (m *Model) appendBins(bins []uint8, row schemas.Row) []uint8 {
	for j := range m.Columns {
		c := &m.Columns[j]
		bins = append(bins, c.bin(float32(row[c.At])))
	}
	return bins
}

// stepFrom adds the scaled outputs of the residual trees to the release's raw outputs (shared). For
// each i, it sets to[i] = shared[i] + step*trees[i].
func stepFrom(to, shared, trees []float32, step float32) {
	for i := range to {
		to[i] = shared[i] + step*trees[i]
	}
}
