package modelcmd

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// onnxInputWarnings returns warnings about the columns whose raw values cannot be passed directly
// to the model's ONNX graph.
func onnxInputWarnings(m *model.Model, missingBooleans bool) (lines []string) {
	s := m.Schema
	if s == nil || s.Image != nil || m.External != nil && m.External.Graph != nil {
		// The ONNX graph has a single input if the model has no schema, reads images, or uses a
		// graph from its trainer. Warnings about individual columns do not apply to such a graph.
		return nil
	}
	var booleans, texts, imprecise, derived []string
	for _, c := range s.Columns {
		if c.Name != s.Label && schemas.IsDerived(&c) {
			derived = append(derived, fmt.Sprintf("%s (%s)", c.Name, schemas.Derivation(&c)))
		}
		switch {
		case c.Name == s.Label || !c.Feature():
		case c.Kind == schemas.Boolean && !c.Required && !missingBooleans &&
			distinguishesMissing(m, c.Name):
			booleans = append(booleans, c.Name)
		case c.Kind == schemas.Text || c.Kind == schemas.ID && (c.Hashed || len(c.Categories) > 0):
			texts = append(texts, c.Name)
		case c.Kind == schemas.Numeric && exceedsFloat32(c):
			imprecise = append(imprecise, c.Name)
		}
	}
	warn := func(names []string, format string) {
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf(format, strings.Join(names, ", ")))
		}
	}
	warn(booleans, "warning: for %s, the model treats a missing value differently from false, but "+
		"the ONNX graph accepts only true or false\nhint: add --missing-booleans")
	warn(imprecise, "warning: float32 is not precise enough for the range of %s, so the ONNX graph "+
		"and the nodes give different predictions\nhint: subtract a constant from each such column "+
		"and retrain")
	warn(derived, "note: the graph expects the derived values of %s, not the file's cells")
	warn(texts, "note: the graph expects %s as numeric ids, not as text\nhint: compute the ids with "+
		"choir.exports.feed in the Python package; for other languages, see "+
		"docs/reference/predictions.md#in-onnxruntime")
	return lines
}

// exceedsFloat32 reports whether float32 is too imprecise for a column. This is the case if float32
// can represent fewer than about 10,000 distinct values in the column's range.
func exceedsFloat32(c schemas.Column) bool {
	return (c.Max-c.Min)/max(math.Abs(c.Min), math.Abs(c.Max)) < 1e4*0x1p-23
}

// distinguishesMissing reports whether a model treats a missing value in a boolean column
// differently from false. A model that takes raw (unstandardised) inputs does so only if it was
// imported with an imputer, which fills in missing values.
func distinguishesMissing(m *model.Model, column string) bool {
	s := m.Schema
	if s.Inputs() != schemas.InputsRaw {
		return s.Inputs() != schemas.InputsStandard
	}
	row := make(schemas.Row, s.Values())
	at, _ := s.Place(column)
	whenFalse := make([]float32, m.Network.Inputs())
	whenMissing := slices.Clone(whenFalse)
	m.Statistics.Features(row, whenFalse)
	row[at] = math.NaN()
	m.Statistics.Features(row, whenMissing)
	return !slices.Equal(whenFalse, whenMissing)
}
