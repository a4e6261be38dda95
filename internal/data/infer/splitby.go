package infer

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

const (
	// minValidationPeriods makes tables of less than about 40 periods split by row.
	minValidationPeriods = 8
	// minDayValues is the number of values per node from which daily inputs identify the day. A flag
	// for holidays does not.
	minDayValues = 10
)

// datedRow is a row with a period. Only the first such row of a group counts.
type datedRow struct{ row, node, period int }

// setSplitBy sets Schema.SplitBy for series, and for tables whose inputs identify the day.
func (c *collection) setSplitBy(all *drafter, s *schemas.Schema) {
	with, when := *s, all.timeColumn()
	with.SplitBy = fmt.Sprintf("%dd", max(int(c.step.Hours())/24, 1))
	periods := schemas.PeriodsOf(&with)
	if when == nil || !periods.Exist() || s.LabelColumn().Kind == schemas.ID {
		return
	}
	rows := c.datedRows(periods, c.instants(c.column(when.name)))
	heldOut, heldRows := map[int]bool{}, 0
	for _, r := range rows {
		if r.period%schemas.ValidationEvery == 0 {
			heldOut[r.period] = true
			heldRows++
		}
	}
	balanced := 10*heldRows >= len(rows) && 3*heldRows <= len(rows)
	if len(heldOut) >= minValidationPeriods && balanced && (c.step > 0 || c.identifiesDay(s, rows)) {
		s.SplitBy = with.SplitBy
	}
}

// datedRows returns nil if groups often last longer than a night, as those of customers do.
func (c *collection) datedRows(periods schemas.Periods, times []float64) (rows []datedRow) {
	type key struct {
		node  int32
		group string
	}
	nodes, groups, starts, distant := c.nodeIDs(), []string(nil), map[key]int{}, 0
	if c.group != "" {
		groups = c.cells(c.column(c.group))
	}
	rows = make([]datedRow, 0, len(times))
	for i, t := range times {
		period, ok := periods.At(t)
		if ok && len(groups) == len(times) && groups[i] != "" {
			if start, seen := starts[key{nodes[i], groups[i]}]; seen {
				if max(period-start, start-period) > 1 {
					distant++
				}
				continue
			}
			starts[key{nodes[i], groups[i]}] = period
		}
		if ok {
			rows = append(rows, datedRow{i, int(nodes[i]), period})
		}
	}
	if 5*distant > len(times) {
		return nil
	}
	return rows
}

// identifiesDay reports whether the inputs that are constant within a node's day have enough values
// for a model to recognise days. With about one row per day, there is nothing to recognise.
func (c *collection) identifiesDay(s *schemas.Schema, rows []datedRow) bool {
	dayOf := series.DenseIDs(len(rows),
		func(i int) [2]int { return [2]int{rows[i].node, rows[i].period} })
	var days []datedRow // the first row of each node's day
	for i, day := range dayOf {
		if int(day) == len(days) {
			days = append(days, rows[i])
		}
	}
	if 2*len(rows) < 3*len(days) {
		return false
	}
	joint := series.DenseIDs(len(days), func(i int) int { return days[i].node })
	nodes := int(slices.Max(joint)) + 1
	for _, input := range s.Columns {
		column := c.column(input.Name)
		if !input.Feature() || input.Name == s.Label || column == nil || slices.Contains(column.in, nil) {
			continue
		}
		values, within := c.valuesOfDays(column, rows, dayOf, len(days))
		if values != nil && within < changeBetween(days, values) {
			joint = series.DenseIDs(len(days),
				func(i int) [2]int32 { return [2]int32{joint[i], values[i]} })
		}
	}
	return int(slices.Max(joint))+1 >= minDayValues*nodes
}

// valuesOfDays numbers a column's values in the first row of each day. It also returns ten times
// the share of the later rows that differ from that row. It stops and returns nil once that reaches
// 1.
func (c *collection) valuesOfDays(
	column *sharedColumn, rows []datedRow, dayOf []int32, days int,
) (values []int32, within float64) {
	var firsts []string
	var row, i, changes int
	for file, e := range c.files {
		next := column.in[file].recorded.reader()
		for end := row + e.logged; row < end && i < len(rows); row++ {
			text := withoutMarker(next())
			if row < rows[i].row {
				continue
			}
			if day := int(dayOf[i]); day == len(firsts) {
				firsts = append(firsts, text)
			} else if text != firsts[day] {
				changes++
			}
			i++
			if 10*changes >= len(rows)-days {
				return nil, 1
			}
		}
	}
	values = series.DenseIDs(days, func(day int) string { return firsts[day] })
	return values, 10 * float64(changes) / float64(len(rows)-days)
}

// changeBetween returns how often a value differs between two days of a node that share a calendar
// part. It takes the part that explains most, so the result is 0 for a weekday or a month.
// `values` has one element per day.
func changeBetween(days []datedRow, values []int32) float64 {
	var pairs, changes [4]float64
	last := map[[3]int]int32{}
	for i, d := range days {
		date := schemas.Periods{Days: 1}.Start(d.period)
		_, week := date.ISOWeek()
		for k, part := range [...]int{int(date.Weekday()), date.Day(), week, int(date.Month())} {
			key := [3]int{d.node, k, part}
			if value, seen := last[key]; seen {
				pairs[k]++
				if value != values[i] {
					changes[k]++
				}
			}
			last[key] = values[i]
		}
	}
	least := 1.0
	for k, n := range pairs {
		if n > 0 {
			least = min(least, changes[k]/n)
		}
	}
	return least
}
