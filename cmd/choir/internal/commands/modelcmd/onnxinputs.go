package modelcmd

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model"
)

// checkONNXInputs returns notes about the columns whose raw values cannot be passed directly to the
// model's ONNX graph. Unless --as-is is set, it refuses a graph that would predict differently from
// the nodes.
func (c *exportCommand) checkONNXInputs(m *model.Model) (notes []string, _ error) {
	s := m.Schema
	if s == nil || s.Image != nil || m.External != nil && m.External.Graph != nil {
		// The ONNX graph has a single input if the model has no schema, reads images, or uses a
		// graph from its trainer. Findings about individual columns do not apply to such a graph.
		return nil, nil
	}
	in := findONNXInputs(m, c.MissingBooleans)
	switch {
	case c.AsIs:
	case in.withGaps != nil:
		return nil, usererr.WithHint(fmt.Errorf("for %s, the model treats a missing value differently "+
			"from false, but the ONNX graph would accept only true or false",
			strings.Join(in.withGaps, ", ")),
			"add --missing-booleans, or --as-is if your program never lacks these values")
	case in.imprecise != nil:
		return nil, usererr.WithHint(fmt.Errorf("float32 is not precise enough for the range of %s, "+
			"so the ONNX graph and the nodes would give different predictions",
			strings.Join(in.imprecise, ", ")),
			"subtract a constant from each such column and retrain, or add --as-is to accept that")
	}
	note := func(names []string, format string) {
		if len(names) > 0 {
			notes = append(notes, fmt.Sprintf(format, strings.Join(names, ", ")))
		}
	}
	note(in.booleans, "note: the graph accepts only true or false for %s; to pass missing values, "+
		"export with --missing-booleans")
	note(in.imprecise, "note: the graph rounds %s to float32, so it differs from the nodes")
	note(in.derived, "note: the graph expects the derived values of %s, not the file's cells")
	note(in.texts, "note: the graph expects %s as numeric ids, not as text\nhint: compute the ids "+
		"with choir.exports.feed in the Python package; for other languages, see "+
		"docs/reference/predictions.md#in-onnxruntime")
	return notes, nil
}

// onnxInputs lists the columns that an ONNX graph reads differently from a node.
type onnxInputs struct {
	booleans  []string // the graph cannot take a missing value, which differs from false
	withGaps  []string // those of booleans that are missing in some training rows
	imprecise []string
	derived   []string
	texts     []string
}

func findONNXInputs(m *model.Model, missingBooleans bool) (in onnxInputs) {
	s := m.Schema
	for i, c := range s.Columns {
		if c.Name != s.Label && schemas.IsDerived(&c) {
			in.derived = append(in.derived, fmt.Sprintf("%s (%s)", c.Name, schemas.Derivation(&c)))
		}
		switch {
		case c.Name == s.Label || !c.Feature():
		case c.Kind == schemas.Boolean && !c.Required && !missingBooleans &&
			distinguishesMissing(m, c.Name):
			in.booleans = append(in.booleans, c.Name)
			if m.Statistics.Seen(i).Values < m.Statistics.Rows() {
				in.withGaps = append(in.withGaps, c.Name)
			}
		case c.Kind == schemas.Text || c.Kind == schemas.ID && (c.Hashed || len(c.Categories) > 0):
			in.texts = append(in.texts, c.Name)
		case c.Kind == schemas.Numeric && exceedsFloat32(c):
			in.imprecise = append(in.imprecise, c.Name)
		}
	}
	return in
}

// exceedsFloat32 reports whether float32 is too imprecise for a column. This is the case if float32
// can represent fewer than about 10,000 distinct values in the column's range. Between whole
// numbers, such as two years, 1,000 are enough.
func exceedsFloat32(c schemas.Column) bool {
	needed := 1e4
	if c.Min == math.Trunc(c.Min) && c.Max == math.Trunc(c.Max) {
		needed = 1e3
	}
	return (c.Max-c.Min)/max(math.Abs(c.Min), math.Abs(c.Max)) < needed*0x1p-23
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
