// Package personal adapts a released model to the rows of one node. It adds a few residual trees to
// the release's outputs, and blends the result with local trees that are trained on the node's rows
// only. The weight of the local trees is selected on the validation rows, and shrunk if these are
// few.
//
//	e := personal.NewExamples(release, predictor)
//	e.AddTraining(rows)
//	e.AddValidation(others)
//	adapted, err := e.Adapt(ctx, pause)
//	adapted.Adjust(requested, outputs) // outputs are the release's for these rows
//
// A personal model holds its rows without noise. It must not leave its node.
package personal

import (
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Model changes the outputs of one release. It is safe for concurrent use. Its fields are exported
// only to be stored.
type Model struct {
	Label    label
	Columns  []column
	Residual forest `json:"Top"` // added to the release's outputs
	Local    forest `json:"Own"` // trained from scratch on the node's rows
	Served   blend  // selected on all validation rows
	// for the rows of each Fold: the blend that the other fold has selected
	ByFold [2]blend `json:"Unchosen"`
}

// blend says how the parts of a model make a prediction.
type blend struct {
	Step   float32 // factor of the residual trees
	Trees  int     // the number of local trees that count
	Weight float32 // of their prediction, from 0 to 1
}

// SupportsSchema reports whether models for a schema can be adapted: those for a table with a
// boolean, category or numeric label.
func SupportsSchema(s *schemas.Schema) bool {
	if s == nil || s.Image != nil || s.ImageInput() != "" {
		return false
	}
	kind := s.LabelColumn().Kind
	return kind == schemas.Boolean || kind == schemas.Category || kind == schemas.Numeric
}

// SupportsModel reports whether a release can be adapted.
func SupportsModel(m *model.Model) bool {
	return SupportsSchema(m.Schema) && m.External == nil && labelOf(m).outputsMatch()
}

// Adjust turns the release's outputs for some rows into the personal ones.
func (m *Model) Adjust(rows []schemas.Row, outputs []float32) {
	m.adjust(rows, outputs, func(schemas.Row) blend { return m.Served })
}

// AdjustCrossValidated is Adjust for measuring on validation rows. Each row gets the blend that the
// other fold has selected, so no row influences its own prediction (two-fold cross-validation).
func (m *Model) AdjustCrossValidated(rows []schemas.Row, outputs []float32) {
	m.adjust(rows, outputs, func(row schemas.Row) blend { return m.ByFold[Fold(row)] })
}

func (m *Model) adjust(rows []schemas.Row, outputs []float32, blendOf func(schemas.Row) blend) {
	k, width := m.Label.Margins, m.Label.Outputs
	bins, margins := make([]uint8, len(m.Columns)), make([]float32, 2*k)
	residual, local := margins[:k], margins[k:]
	for i, row := range rows {
		for j := range m.Columns {
			c := &m.Columns[j]
			bins[j] = c.bin(float32(row[c.At]))
		}
		b, out := blendOf(row), outputs[i*width:][:width]
		clear(residual)
		m.Residual.add(residual, bins, len(m.Residual.Trees))
		stepFrom(residual, out, residual, b.Step)
		if b.Weight > 0 {
			copy(local, m.Local.Start)
			m.Local.add(local, bins, b.Trees)
			m.Label.mix(residual, local, b.Weight)
		}
		m.Label.write(out, residual)
	}
}

// stepFrom writes the release's margins plus step times those of the residual trees.
func stepFrom(to, shared, trees []float32, step float32) {
	for i := range to {
		to[i] = shared[i] + step*trees[i]
	}
}

// Fold returns 0 or 1 by a row's values, each for about half of all rows.
func Fold(row schemas.Row) int {
	var h uint64
	for _, v := range row {
		if math.IsNaN(v) { // processors differ in its bits
			v = -1
		}
		h = (h ^ math.Float64bits(v)) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	return int(h * 0xbf58476d1ce4e5b9 >> 63)
}
