package onnx

import (
	"choir.example/internal/data/schemas"
	"choir.example/model/internal/losses"
)

// addValueOutput adds the output "value", the prediction in the label's own unit. If the model
// predicts an interval, it also adds the output "window".
func (g *Graph) addValueOutput(s *schemas.Schema, t *schemas.Statistics, loss, output string) {
	c, value, window := schemas.TargetOf(s), g.uniqueName("value"), g.uniqueName("window")
	shift, scale := t.TargetScale()
	x := g.Binary("Add", g.Binary("Mul", output, g.Scalar(float32(scale))), g.Scalar(float32(shift)))
	if c.LongTail {
		x = g.Binary("Sub", g.Unary("Exp", x), g.Scalar(1))
	}
	x = g.Binary("Min", g.Binary("Max", x, g.Scalar(float32(c.Min))), g.Scalar(float32(c.Max)))
	g.output(value, g.Reshape(g.Gather(x, g.Ints(0), 1)))
	if losses.IsWindow(loss) {
		a, b := g.Gather(x, g.Ints(1), 1), g.Gather(x, g.Ints(2), 1)
		ends := []string{g.Binary("Min", a, b), g.Binary("Max", a, b)}
		g.output(window, g.Op("Concat", ends, IntAttribute("axis", 1)), 2)
	}
}

// features adds a graph input for each feature column, and the operators that encode those inputs
// as a row of features.
func (g *Graph) features(s *schemas.Schema, t *schemas.Statistics, missingBooleans bool) string {
	for i := range s.Columns {
		g.names[s.Columns[i].Name] = true
	}
	var parts []string
	binned := s.Bins() != nil
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name == s.Label || !c.Feature() {
			continue
		}
		kind, width, part := Float, 1, ""
		switch c.Kind {
		case schemas.Numeric:
			part = g.number(s, t, i)
		case schemas.Category:
			kind, part = String, g.category(c)
			if binned {
				part = g.oneHotToID(part, len(c.Categories))
			} else if schemas.IsRaw(s) {
				part = g.oneHotToIndex(part, len(c.Categories), schemas.MissingOf(t, i))
			}
		case schemas.Boolean:
			if missingBooleans && !c.Required {
				part = g.optionalBoolean(s, t, i)
			} else {
				kind, part = Bool, g.boolean(g.CastFloat(c.Name), schemas.WidthOf(s, c), binned)
			}
		default: // id, text and sequence columns
			kind, width, part = Int64, max(c.Length, 1), g.CastFloat(g.maskUnknownIDs(c))
		}
		g.inputs = append(g.inputs, valueInfo(c.Name, kind, []int{width}))
		parts = append(parts, part)
	}
	return g.Op("Concat", parts, IntAttribute("axis", 1))
}

// numeric standardises a numeric column. A missing value is replaced with the mean, which is 0
// after standardisation.
func (g *Graph) numeric(c *schemas.Column, t *schemas.Statistics, i int) string {
	shift, scale := t.Standardisation(i)
	x := g.clipToRange(c)
	if c.LongTail {
		x = g.Unary("Log", g.Binary("Add", x, g.Scalar(1)))
	}
	x = g.Binary("Mul", g.Binary("Sub", x, g.Scalar(float32(shift))), g.Scalar(float32(scale)))
	return g.Op("Where", []string{g.Unary("IsNaN", c.Name), g.Scalar(0), x})
}

// clipToRange clips a numeric column to the range that the schema declares for it.
func (g *Graph) clipToRange(c *schemas.Column) string {
	return g.Binary("Min", g.Binary("Max", c.Name, g.Scalar(float32(c.Min))), g.Scalar(float32(c.Max)))
}

// maskUnknownIDs replaces the out-of-range ids of a column with 0, the missing id. In a sequence,
// it also moves the valid ids to the end.
func (g *Graph) maskUnknownIDs(c *schemas.Column) string {
	low := int(c.Min)
	switch {
	case c.Kind == schemas.Sequence:
		low = 1
	case c.Kind == schemas.Text || low == 0:
		// Return the ids unchanged. A text column needs no check, because its hashed ids are always
		// in range. A column whose ids start at 0 has no id that means "missing".
		return c.Name
	}
	known := g.Binary("And", g.Binary("Greater", c.Name, g.Ints(low-1)),
		g.Binary("Less", c.Name, g.Ints(int(c.Max)+1)))
	ids := g.Op("Where", []string{known, c.Name, g.Ints(0)})
	if c.Kind != schemas.Sequence || c.Length == 1 {
		return ids
	}
	places := make([]int, 2*c.Length)
	for i := range places {
		places[i] = i
	}
	order := g.Op("Where", []string{known, g.Ints(places[c.Length:]...), g.Ints(places[:c.Length]...)})
	sorted := []string{g.TempName("topk"), g.TempName("places")}
	g.Operators = append(g.Operators,
		Operator("TopK", "", []string{order, g.Ints(c.Length)}, sorted,
			[]Attribute{IntAttribute("axis", 1), IntAttribute("largest", 0), IntAttribute("sorted", 1)}))
	return g.Op("GatherElements", []string{ids, sorted[1]}, IntAttribute("axis", 1))
}

// category one-hot encodes a string column. An unknown category is encoded as all zeros.
func (g *Graph) category(c *schemas.Column) string {
	g.ml = true
	hot := g.TempName("onehot")
	g.Operators = append(g.Operators,
		Operator("OneHotEncoder", "ai.onnx.ml", []string{c.Name}, []string{hot},
			[]Attribute{textsAttribute("cats_strings", c.Categories), IntAttribute("zeros", 1)}))
	g.types = append(g.types, valueInfo(hot, Float, []int{1, len(c.Categories)}))
	return g.Reshape(hot, len(c.Categories))
}
