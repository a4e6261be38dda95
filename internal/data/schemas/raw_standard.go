package schemas

import (
	"math"
	"slices"
)

// Standardised converts the features x from raw (unscaled) form to standardised form. It returns
// the column statistics, x and y, all in standardised form.
//
// y holds labels or model outputs. It changes only for a long-tailed label, which is
// log-transformed in the standardised form.
//
// If the schema does not use raw inputs, t, x and y are returned unchanged.
func (t *Statistics) Standardised(x, y []float32) (_ *Statistics, _, _ []float32, _ error) {
	if !IsRaw(t.schema) {
		return t, x, y, nil
	}
	s, err := t.schema.WithInputs(InputsStandard)
	if err != nil {
		return nil, nil, nil, err
	}
	standard, err := fromSums(s, t.sums)
	if err != nil {
		return nil, nil, nil, err
	}
	from, to := t.schema.Features(), s.Features()
	out, places := make([]float32, len(x)/from*to), s.places()
	row := make(Row, places[len(s.Columns)])
	for r := range len(x) / from {
		t.schema.rawRow(row, places, x[r*from:][:from])
		standard.Features(row, out[r*to:][:to])
	}
	if label := s.LabelColumn(); label.Kind == Numeric && label.LongTail {
		y = slices.Clone(y)
		for i := range y {
			row[s.labelPlace()] = t.Value(y[i])
			standard.RowLabels([]Row{row}, y[i:i+1])
		}
	}
	return standard, out, y, nil
}

// rawRow converts the raw features x back to values in row.
func (s *Schema) rawRow(row Row, places []int, x []float32) {
	for i := range s.Columns {
		c := &s.Columns[i]
		if c.Name == s.Label || !c.Feature() {
			continue
		}
		values := row[places[i]:places[i+1]]
		for k := range values {
			values[k] = float64(x[k])
		}
		switch v := values[0]; {
		case c.Kind == Numeric:
			values[0] = min(max(v, c.Min), c.Max) // float32 rounding can push v out of range
		case c.choices() > 0 && (v < 0 || v >= float64(c.choices()) || v != math.Trunc(v)):
			// A value that is not a valid category index or boolean stands for a missing value.
			values[0] = math.NaN()
		}
		x = x[len(values):]
	}
}
