// Package personal adapts a released model to the rows of one node. It adds a few trees to the
// release's outputs, and mixes the result with trees that have learnt from the node's rows alone.
// The weight of those is the best on the validation rows, shrunk where these are few.
//
//	e := personal.NewExamples(release, predictor)
//	e.AddTraining(rows)
//	e.AddValidation(others)
//	own, err := e.Adapt(ctx, pause)
//	own.Adjust(asked, outputs) // outputs are the release's for these rows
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
	Label   label
	Columns []column
	Top     forest // on top of the release's outputs
	Own     forest // from nothing
	Served  blend  // chosen on all validation rows
	// for the rows of each Half: what the validation rows of the other half have chosen
	Unchosen [2]blend
}

// blend says how the parts of a model make an answer.
type blend struct {
	Step   float32 // factor of the trees on top
	Trees  int     // the number of own trees that count
	Weight float32 // of their answer, from 0 to 1
}

// SupportsSchema reports whether models for a schema can be adapted: those for a table with a boolean,
// category or numeric label.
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

// AdjustCrossValidated is Adjust for measuring on validation rows. Each row is answered as the rows of
// the other half would have it, so none has a say in its own answer (two-fold cross-validation).
func (m *Model) AdjustCrossValidated(rows []schemas.Row, outputs []float32) {
	m.adjust(rows, outputs, func(row schemas.Row) blend { return m.Unchosen[Fold(row)] })
}

func (m *Model) adjust(rows []schemas.Row, outputs []float32, blendOf func(schemas.Row) blend) {
	k, width := m.Label.Margins, m.Label.Outputs
	bins, margins := make([]uint8, len(m.Columns)), make([]float32, 2*k)
	top, own := margins[:k], margins[k:]
	for i, row := range rows {
		for j := range m.Columns {
			c := &m.Columns[j]
			bins[j] = c.bin(float32(row[c.At]))
		}
		b, out := blendOf(row), outputs[i*width:][:width]
		clear(top)
		m.Top.add(top, bins, len(m.Top.Trees))
		stepFrom(top, out, top, b.Step)
		if b.Weight > 0 {
			copy(own, m.Own.Start)
			m.Own.add(own, bins, b.Trees)
			m.Label.mix(top, own, b.Weight)
		}
		m.Label.write(out, top)
	}
}

// stepFrom writes the margins that are a step from the release's, in the direction of the trees on
// top.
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
