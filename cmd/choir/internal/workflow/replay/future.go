package replay

import (
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// HideFuture restricts the lists and ranges of a schema, which was drafted from the whole file, to
// the rows that train the first model. A deployed job would not know the later values either.
// HideFuture returns the names of the columns that it changed.
func (f *File) HideFuture(s *schemas.Schema) (changed []string) {
	early := f.rows[:f.earlyRows()]
	s.Columns = slices.Clone(s.Columns)
	for i, name := range f.table.columns {
		c := &s.Columns[schemas.ColumnIndex(s, name)]
		was := *c
		switch {
		case c.Event, c.Quantity: // their values define the log, and are no inputs
		case len(c.Categories) > 0:
			restrictList(s, c, early, i)
		case c.Kind == schemas.Numeric && name == s.Label && s.Problem().IsForecast():
			f.restrictForecastRange(c, early)
		case c.Kind == schemas.Numeric:
			restrictRange(c, early, i)
		}
		if c.Min != was.Min || c.Max != was.Max || !slices.Equal(c.Categories, was.Categories) {
			changed = append(changed, name)
		}
	}
	return changed
}

// earlyRows returns the number of rows before the first scored period.
func (f *File) earlyRows() (n int) {
	for _, period := range f.periods[:f.first] {
		for _, rows := range period.Rows {
			n += len(rows)
		}
	}
	return n
}

func restrictList(s *schemas.Schema, c *schemas.Column, rows []timedRow, field int) {
	seen := map[string]bool{}
	for _, r := range rows {
		seen[r.Row[field]] = true
	}
	kept := slices.DeleteFunc(slices.Clone(c.Categories), func(v string) bool { return !seen[v] })
	if len(kept) < len(c.Categories) {
		schemas.SetList(s, c, kept)
	}
}

// restrictRange keeps the range of a column that is empty in the rows, because it needs one.
func restrictRange(c *schemas.Column, rows []timedRow, field int) {
	low := math.Inf(1)
	high := math.Inf(-1)
	for _, r := range rows {
		if x, err := strconv.ParseFloat(r.Row[field], 64); err == nil {
			low = min(low, x)
			high = max(high, x)
		}
	}
	if low > high {
		return
	}
	from, to := schemas.PaddedRange(low, high)
	if from, to = max(from, c.Min), min(to, c.Max); from < to {
		c.Min, c.Max = from, to
	}
}

// restrictForecastRange leaves the same headroom above the early peak as the draft left above the
// peak of the whole file.
func (f *File) restrictForecastRange(label *schemas.Column, early []timedRow) {
	peak := f.peak(early)
	if peak > 0 && label.Max > 1 {
		label.Max = min(label.Max, math.Ceil(label.Max*peak/f.peak(f.rows)))
	}
}

// peak returns the largest label, or the largest total if the rows are lines.
func (f *File) peak(rows []timedRow) (peak float64) {
	type step struct {
		group, series string
		time          float64
	}
	sums := map[step]float64{}
	for _, r := range rows {
		x, _ := strconv.ParseFloat(r.Row[f.table.label], 64) // an empty label adds nothing
		if f.stepStart == nil {
			peak = max(peak, x)
		} else {
			sums[step{r.group, r.join(f.table.series), r.time}] += x
		}
	}
	for _, sum := range sums {
		peak = max(peak, sum)
	}
	return peak
}
