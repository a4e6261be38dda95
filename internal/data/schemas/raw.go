package schemas

import (
	"math"
	"math/rand/v2"
	"slices"
)

// With raw inputs, column values are passed to the model without standardisation or one-hot
// encoding. Imported models need this, because they scale or encode values themselves. The usual
// column statistics are still collected, but only to impute missing values and to generate
// synthetic rows.

// IsRaw reports whether the schema's inputs are [InputsRaw] or [InputsRawNaN].
func IsRaw(s *Schema) bool { return s.view.raw != "" }

// isRaw reports whether the column's value is passed to the model unchanged, as a single input.
// This applies to numeric, boolean and category columns if the schema uses raw inputs. It never
// applies to id columns, which are always encoded in the same way.
func (s *Schema) isRaw(c *Column) bool {
	return IsRaw(s) && c.Feature() && (c.Kind == Numeric || c.choices() > 0)
}

// rawFeatures copies the values of column i to x, without standardising them. For each row k, it
// copies `rows[k][from]` to `x[k*width]`. A missing value is replaced by the result of MissingOf.
func (t *Statistics) rawFeatures(i int, rows []Row, from int, x []float32, width int) {
	missing := MissingOf(t, i)
	for k, row := range rows {
		if v := row[from]; math.IsNaN(v) {
			x[k*width] = missing
		} else {
			x[k*width] = float32(v)
		}
	}
}

// MissingOf returns the raw input that is used when the value of column i is missing.
func MissingOf(t *Statistics, i int) float32 {
	if t.schema.view.raw == InputsRawNaN {
		return float32(math.NaN())
	}
	if gap := t.columns[i].gap; gap != nil {
		return *gap
	}
	return t.standIn(i)
}

// StandIns returns the raw inputs of a row in which every value is imputed. A numeric column gets
// its mean, a category column gets its most frequent value, and any other column gets 0.
func StandIns(t *Statistics) []float32 {
	s := t.schema
	x, at := make([]float32, s.Features()), 0
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.Feature() {
			x[at] = t.standIn(i)
			at += s.width(c)
		}
	}
	return x
}

// standIn returns the default imputed value of column i. This is the mean for a numeric column, the
// most frequent value for a category column, and 0 for any other column.
func (t *Statistics) standIn(i int) float32 {
	switch c, cs := &t.schema.Columns[i], &t.columns[i]; c.Kind {
	case Numeric:
		return cs.unscaled(c, cs.mean)
	case Category:
		return float32(slices.Index(cs.shares, slices.Max(cs.shares)))
	}
	return 0
}

// unscaled converts a value scaled to [0, 1] back to the column's original range.
func (cs *columnStats) unscaled(c *Column, v float64) float32 {
	x := float64(v*cs.span) + cs.low
	if c.LongTail {
		x = math.Expm1(x)
	}
	return float32(min(max(x, c.Min), c.Max))
}

// rawDraw draws a synthetic value for raw column i. Values are missing at the same rate as in the
// real rows.
func (t *Statistics) rawDraw(i int, rng *rand.Rand) float32 {
	c, cs := &t.schema.Columns[i], &t.columns[i]
	switch {
	case rng.Int64N(t.rows) >= cs.values:
		return MissingOf(t, i)
	case c.Kind == Numeric:
		return cs.unscaled(c, cs.drawScaled(rng))
	}
	return float32(max(cs.drawChoice(c, rng), 0))
}

// TargetOf returns the label column as models use it. If the schema uses raw inputs, the model
// predicts the label without a logarithmic transform. The result's LongTail field is then false.
func TargetOf(s *Schema) *Column {
	c := s.LabelColumn()
	if !IsRaw(s) || !c.LongTail {
		return c
	}
	linear := *c
	linear.LongTail = false
	return &linear
}

// withoutLogarithm converts the statistics of a long-tailed column from the logarithmic scale to a
// linear one. It transforms two points back: the mean, and the mean plus one standard deviation.
// The distance between them is the new standard deviation.
func (cs *columnStats) withoutLogarithm(c *Column) columnStats {
	// The results of math.Exp can differ between processors in the last bit. cs.unscaled rounds its
	// result to float32, which hides that difference.
	mean, high := float64(cs.unscaled(c, cs.mean)), float64(cs.unscaled(c, cs.mean+cs.std))
	span := c.Max - c.Min
	return columnStats{low: c.Min, span: span, mean: (mean - c.Min) / span,
		std: max((high-mean)/span, 1./StatGrid)}
}

// ParseBoolean parses a boolean value from a file, such as "true", "yes" or "0".
func ParseBoolean(word string) (yes bool, err error) {
	x, err := parseBoolean(word)
	return x == 1, err
}

// Spread holds the mean and standard deviation of a raw input. Both are zero for ids.
type Spread struct{ Mean, Deviation float64 }

// Spreads returns the approximate mean and standard deviation of each raw input.
func Spreads(t *Statistics) (all []Spread) {
	s := t.schema
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Name == s.Label || !c.Feature():
		case !s.isRaw(c):
			all = append(all, make([]Spread, s.width(c))...)
		case c.Kind == Numeric:
			all = append(all, t.columns[i].spread(c))
		default: // the column is a boolean or a category
			half := float64(max(c.choices()-1, 1)) / 2
			all = append(all, Spread{half, half})
		}
	}
	return all
}

// spread returns the mean and standard deviation of a numeric column. For a skewed column, it
// estimates the standard deviation from the longer tail.
func (cs *columnStats) spread(c *Column) Spread {
	mean := float64(cs.unscaled(c, cs.mean))
	deviation := max(float64(cs.unscaled(c, cs.mean+2*cs.std))-mean,
		mean-float64(cs.unscaled(c, cs.mean-2*cs.std))) / 2
	// Treat a tiny standard deviation as zero, because its reciprocal could overflow a float32.
	if deviation < 1e-30 {
		return Spread{}
	}
	return Spread{mean, deviation}
}
