package schemas

import (
	"math"
	"math/rand/v2"
	"slices"
)

// Models from other programs read raw inputs, because they scale or encode values themselves. The
// statistics of raw inputs are the standard sums. They give stand-ins and synthetic rows.

// IsRaw reports whether the inputs of a view are raw, with or without NaN.
func IsRaw(s *Schema) bool { return s.view.raw != "" }

// isRaw reports whether a column is one raw input. Ids are the same in every view.
func (s *Schema) isRaw(c *Column) bool { return IsRaw(s) && (c.Kind == Numeric || c.choices() > 0) }

// rawFeatures is features for raw column i.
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

// MissingOf returns the raw input of column i when its value is missing.
func MissingOf(t *Statistics, i int) float32 {
	if t.schema.view.raw == InputsRawNaN {
		return float32(math.NaN())
	}
	if gap := t.columns[i].gap; gap != nil {
		return *gap
	}
	return t.standIn(i)
}

// StandIns returns the raw inputs of a row whose values are all replaced by their stand-ins.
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

// standIn returns an ordinary value of column i: the mean of a number, the most frequent category,
// and otherwise 0.
func (t *Statistics) standIn(i int) float32 {
	switch c, cs := &t.schema.Columns[i], &t.columns[i]; c.Kind {
	case Numeric:
		return cs.unscaled(c, cs.mean)
	case Category:
		return float32(slices.Index(cs.shares, slices.Max(cs.shares)))
	}
	return 0
}

// unscaled returns the number that is v when it is scaled to [0, 1].
func (cs *columnStats) unscaled(c *Column, v float64) float32 {
	x := float64(v*cs.span) + cs.low
	if c.LongTail {
		x = math.Expm1(x)
	}
	return float32(min(max(x, c.Min), c.Max))
}

// rawDraw is draw for raw column i. Values are missing as often as in the rows.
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

// TargetOf returns the label's column as models see it. A model of raw inputs gives the number
// itself, so no logarithm is taken.
func TargetOf(s *Schema) *Column {
	c := s.LabelColumn()
	if !IsRaw(s) || !c.LongTail {
		return c
	}
	linear := *c
	linear.LongTail = false
	return &linear
}

// withoutLogarithm returns a linear scaling for a column with a long tail. Its unit is the step
// from the mean to one deviation above it.
func (cs *columnStats) withoutLogarithm(c *Column) columnStats {
	// rounded to float32, which hides that processors differ in the last bit of exp
	mean, high := float64(cs.unscaled(c, cs.mean)), float64(cs.unscaled(c, cs.mean+cs.std))
	span := c.Max - c.Min
	return columnStats{low: c.Min, span: span, mean: (mean - c.Min) / span,
		std: max((high-mean)/span, 1./StatGrid)}
}

// ParseBoolean reads a word for yes or no, as files have it.
func ParseBoolean(word string) (yes bool, err error) {
	x, err := parseBoolean(word)
	return x == 1, err
}

// Spread says where the values of a raw input lie. It is zero for ids.
type Spread struct{ Mean, Deviation float64 }

// Spreads returns about the mean and the deviation of each raw input.
func Spreads(t *Statistics) (all []Spread) {
	s := t.schema
	for i := range s.Columns {
		switch c := &s.Columns[i]; {
		case c.Name == s.Label || !c.Feature():
		case !s.isRaw(c):
			all = append(all, make([]Spread, s.width(c))...)
		case c.Kind == Numeric:
			all = append(all, t.columns[i].spread(c))
		default: // an index
			half := float64(max(c.choices()-1, 1)) / 2
			all = append(all, Spread{half, half})
		}
	}
	return all
}

// spread is that of a number. With a long tail, the upper side counts.
func (cs *columnStats) spread(c *Column) Spread {
	mean := float64(cs.unscaled(c, cs.mean))
	deviation := max(float64(cs.unscaled(c, cs.mean+2*cs.std))-mean,
		mean-float64(cs.unscaled(c, cs.mean-2*cs.std))) / 2
	if deviation < 1e-30 { // its inverse would be no float32
		return Spread{}
	}
	return Spread{mean, deviation}
}
