package modelcmd

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// onnxInputWarnings says which columns of a model's ONNX graph cannot simply take their raw values.
func onnxInputWarnings(m *model.Model, missingBooleans bool) (lines []string) {
	s := m.Schema
	if s == nil || s.Image != nil || m.External != nil && m.External.Graph != nil {
		return nil // the graph has one input, not one for each column
	}
	var booleans, texts, imprecise []string
	for _, c := range s.Columns {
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
	warn(booleans, "warning: the model tells a missing value of %s from false, "+
		"but the graph takes only true or false\nhint: add --missing-booleans")
	warn(imprecise, "warning: float32 has too few digits for the range of %s, "+
		"so the graph's answers differ from a node's\n"+
		"hint: subtract a constant from such a column, and train again")
	warn(texts, "note: the graph takes %s as numbers, not as text\n"+
		"hint: choir.exports.feed in the Python package makes them; "+
		"docs/reference/predictions.md#in-onnxruntime has them for other languages")
	return lines
}

// exceedsFloat32 reports whether float32 has fewer than about 10,000 values in a column's range.
func exceedsFloat32(c schemas.Column) bool {
	return (c.Max-c.Min)/max(math.Abs(c.Min), math.Abs(c.Max)) < 1e4*0x1p-23
}

// distinguishesMissing reports whether a model reads a missing value of a boolean column
// differently from false. With raw inputs, only an imported imputer makes it so.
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
