package modelcmd

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// feedingAdvice says which columns of a model's ONNX graph cannot simply take their raw values.
func feedingAdvice(m *model.Model, missingBooleans bool) (lines []string) {
	s := m.Schema
	if s == nil || s.Image != nil || m.External != nil && m.External.Graph != nil {
		return nil // the graph has one input, not one for each column
	}
	var booleans, texts, fine []string
	for _, c := range s.Columns {
		switch {
		case c.Name == s.Label || !c.Feature():
		case c.Kind == schemas.Boolean && !c.Required && !missingBooleans && tellsMissing(m, c.Name):
			booleans = append(booleans, c.Name)
		case c.Kind == schemas.Text || c.Kind == schemas.ID && (c.Hashed || len(c.Categories) > 0):
			texts = append(texts, c.Name)
		case c.Kind == schemas.Numeric && tooFine(c):
			fine = append(fine, c.Name)
		}
	}
	say := func(names []string, format string) {
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf(format, strings.Join(names, ", ")))
		}
	}
	say(booleans, "warning: the model tells a missing value of %s from false, "+
		"but the graph takes only true or false\nhint: add --missing-booleans")
	say(fine, "warning: float32 has too few digits for the range of %s, "+
		"so the graph's answers differ from a node's\n"+
		"hint: subtract a constant from such a column, and train again")
	say(texts, "note: the graph takes %s as numbers, not as text\n"+
		"hint: choir.exports.feed in the Python package makes them; "+
		"docs/reference/predictions.md#in-onnxruntime has them for other languages")
	return lines
}

// tooFine reports whether float32 has fewer than about 10,000 values in a column's range.
func tooFine(c schemas.Column) bool {
	return (c.Max-c.Min)/max(math.Abs(c.Min), math.Abs(c.Max)) < 1e4*0x1p-23
}

// tellsMissing reports whether a model reads a missing value of a boolean column otherwise than
// false. With raw inputs, only an imported imputer makes it so.
func tellsMissing(m *model.Model, column string) bool {
	s := m.Schema
	if s.Inputs() != schemas.InputsRaw {
		return s.Inputs() != schemas.InputsStandard
	}
	row := make(schemas.Row, s.Values())
	at, _ := s.Place(column)
	no, gap := make([]float32, m.Network.Inputs()), make([]float32, m.Network.Inputs())
	m.Statistics.Features(row, no)
	row[at] = math.NaN()
	m.Statistics.Features(row, gap)
	return !slices.Equal(no, gap)
}
