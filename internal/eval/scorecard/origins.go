package scorecard

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// maxPeriods is the maximum number of periods into which a confidence interval groups rows. A period
// can span several days, because rows of neighbouring days are correlated.
const maxPeriods = 12

// Origins says which scored rows have correlated errors.
type Origins struct {
	Schema *schemas.Schema
	Rows   []Origin
}

// Origin describes one scored row.
type Origin struct {
	Row    schemas.Row
	Time   float64 // NaN if the row has none
	Series int     // identifies the row's series or entity; equal for all rows if there are none
	Group  int32   // identifies the row's group among all nodes; unique for a row without one
}

// Size returns the size of the rows.
func (o Origins) Size() Size {
	c := NewSizeCounter(o.Schema)
	for _, r := range o.Rows {
		c.Add(r.Row, int(r.Group))
	}
	return c.Size()
}

// clusterings numbers the rows from 0 in several ways: by series, group, row owner and period.
func (o Origins) clusterings() [][]int32 {
	rows := o.Rows
	all := [][]int32{series.DenseIDs(len(rows), func(i int) int { return rows[i].Series }),
		series.DenseIDs(len(rows), func(i int) int32 { return rows[i].Group }), o.periods()}
	k := slices.IndexFunc(o.Schema.Columns, func(c schemas.Column) bool { return c.Owner })
	if k < 0 {
		return all
	}
	owner, _ := o.Schema.Place(o.Schema.Columns[k].Name)
	return append(all, series.DenseIDs(len(rows), func(i int) [2]float64 {
		if id := rows[i].Row[owner]; !math.IsNaN(id) {
			return [2]float64{id, -1}
		}
		return [2]float64{0, float64(rows[i].Group)}
	}))
}

// periods numbers the rows by period. Periods are whole days, if there are enough of them.
func (o Origins) periods() []int32 {
	var times, starts []float64
	for _, r := range o.Rows {
		if !math.IsNaN(r.Time) {
			times = append(times, r.Time)
		}
	}
	slices.Sort(times)
	times, zone := slices.Compact(times), series.Zone(o.Schema.Zone())
	for _, t := range times {
		starts = append(starts, series.StartOfDay(t, zone))
	}
	if starts = slices.Compact(starts); len(starts) < MinGroups {
		starts = times
	}
	return series.DenseIDs(len(o.Rows), func(i int) int {
		at, found := slices.BinarySearch(starts, o.Rows[i].Time)
		if !found {
			at--
		}
		return at * min(maxPeriods, len(starts)) / max(len(starts), 1)
	})
}

// hasEnoughGroups reports whether the rows have MinGroups groups, of each class of a boolean label.
func (o Origins) hasEnoughGroups() bool {
	boolean, label := o.Schema.LabelColumn().Kind == schemas.Boolean, o.Schema.LabelPlace()
	negative, positive := map[int32]bool{}, map[int32]bool{}
	for _, r := range o.Rows {
		if boolean && r.Row[label] == 1 {
			positive[r.Group] = true
		} else {
			negative[r.Group] = true
		}
	}
	return len(negative) >= MinGroups && (!boolean || len(positive) >= MinGroups)
}
