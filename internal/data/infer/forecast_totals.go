package infer

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
)

// fitTotals gives the label the range of the totals, and keeps only the ids of the series. It
// reports whether some steps of a series have no row.
func (f *forecast) fitTotals(d *Draft) (sparse bool) {
	s, label := d.Schema, d.Schema.LabelColumn()
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Entity {
			c.Keep = slices.Contains(schemas.EntityColumns(s, s.History.By[0]), c.Name)
		}
	}
	if label.Count {
		d.Notes[label.Name] = "each line counts as 1; to sum a column instead, name it with --label"
	}
	sums, steps := f.sum(s)
	low, high, negative := 0.0, max(f.column(s.Label).all.high, 0), 0
	for _, total := range sums {
		low, high = min(low, total), max(high, total)
		if total < 0 {
			negative++
		}
	}
	// A few negative totals are returns, which are no demand.
	const stepsPerReturn = 10
	if negative*stepsPerReturn <= steps && 2*negative < len(sums) {
		low = 0
	}
	label.Min, label.Max = schemas.RoundDigits(forecastHeadroom*low), math.Ceil(forecastHeadroom*high)
	label.Max = max(label.Max, 1)
	if steps > len(sums) {
		d.Remarks = append(d.Remarks, fmt.Sprintf("%s is summed by %s in steps of %s; %d of %d steps "+
			"have no row, and count as 0. If they are unknown instead, remove totals and any plans "+
			"from the schema's history", s.Label, s.History.By[0], s.History.Step, steps-len(sums),
			steps))
	}
	return steps > len(sums)
}

// sum returns the totals by series and step. It also counts the steps from each series' first row to
// the last of its file.
func (f *forecast) sum(s *schemas.Schema) (sums map[[2]int]float64, steps int) {
	sums = map[[2]int]float64{}
	nodes, at, first, last := f.nodeIDs(), f.steps(s), map[[2]int32]int{}, map[int32]int{}
	for i, x := range f.numbers(f.column(s.Label)) {
		if math.IsNaN(x + f.times[i]) {
			continue
		}
		sums[[2]int{int(f.ids[i]), at[i]}] += x
		id := [2]int32{nodes[i], f.ids[i]}
		first[id], last[id[0]] = min(cmp.Or(first[id], at[i]), at[i]), max(last[id[0]], at[i])
	}
	if len(f.files) == 1 && len(last) > 1 { // the shops of a combined file end together
		end := slices.Max(slices.Collect(maps.Values(last)))
		for node := range last {
			last[node] = end
		}
	}
	for id, from := range first {
		steps += last[id[0]] - from + 1
	}
	return sums, steps
}

// steps numbers each row's step.
func (f *forecast) steps(s *schemas.Schema) []int {
	steps := make([]int, len(f.times))
	periods := schemas.Periods{Days: int(f.step / day), Zone: s.Zone()}
	for i, t := range f.times {
		steps[i] = int(t / f.step.Seconds())
		if periods.Exist() {
			steps[i], _ = periods.At(t)
		}
	}
	return steps
}

// numbers returns the values of a column that all files have. Those that are missing are NaN.
func (c *collection) numbers(column *sharedColumn) (all []float64) {
	x := make([]float64, 1)
	for i, p := range column.in {
		for _, text := range c.files[i].cells(p) {
			if p.probe.Read(p.candidate(schemas.Numeric).schema, text, x) != nil {
				x[0] = math.NaN()
			}
			all = append(all, x[0])
		}
	}
	return all
}
