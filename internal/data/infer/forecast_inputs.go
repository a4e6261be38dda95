package infer

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/series"
)

// keepKnownInputs leaves only the inputs that are known in advance: the attributes of a series, and
// the columns that the caller keeps. `sparse` says whether some steps have no row.
func (f *forecast) keepKnownInputs(d *Draft, sparse bool) {
	s, h := d.Schema, d.Schema.History
	order := make([]int, len(f.times))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(f.times[a], f.times[b]) })
	for _, c := range slices.Clone(s.Columns) {
		one := f.column(c.Name)
		if !c.Feature() || c.Name == s.Label || c.Of != "" {
			continue
		}
		p, cells, keep := one.all, f.cells(one), dialects.FlagText("keep", c.Name)
		switch constant, nearly := isConstant(cells, f.ids, order); {
		case p.kept && h.Totals && (!constant || len(p.words) == 1):
			h.Plans = append(h.Plans, c.Name)
			if sparse && !f.isShopWide(s, cells, order) {
				d.Questions = append(d.Questions, Question{Flag: "as-is", Column: c.Name,
					Finding: "it differs between series, so a step without a row would take the series' " +
						"previous value",
					Hint: fmt.Sprintf("export a row with %s 0 and the planned value for each such step, or "+
						"omit %s; if a value holds until the series' next row, pass --as-is", s.Label, keep)})
			}
		case p.kept:
		case p.namesNodes, !h.Totals && slices.Contains(f.set.Columns, c.Name):
			d.withdrawLeakWarning(c.Name)
		case !nearly || c.Since != "":
			d.dropInput(c.Name, "it varies within a series; if it is known in advance, pass "+keep)
		case !schemas.CanBePlan(&c) || f.isSecondName(one, h.By[0]):
			d.dropInput(c.Name, "it is a text or another name of the series; to use it, pass "+keep)
		default:
			d.withdrawLeakWarning(c.Name)
		}
	}
}

// dropUnsummable leaves out the inputs that totals cannot use, and admits the lines of guests.
func dropUnsummable(d *Draft) {
	d.Schema.Columns = slices.Clone(d.Schema.Columns)
	for _, c := range slices.Clone(d.Schema.Columns) {
		switch {
		case c.Kind == schemas.Text, c.Kind == schemas.Sequence:
			d.dropInput(c.Name, "totals cannot use a text or a list")
		case c.Owner:
			d.Schema.Columns[schemas.ColumnIndex(d.Schema, c.Name)].Required = false
		}
	}
}

// dropInput is like Exclude, and also withdraws all messages about the column.
func (d *Draft) dropInput(name, why string) {
	Exclude(d, name, why)
	about := func(text string) bool {
		return strings.Contains(text, "column "+name+":") || strings.HasPrefix(text, "column "+name+" is ")
	}
	d.Warnings, d.Remarks = slices.DeleteFunc(d.Warnings, about), slices.DeleteFunc(d.Remarks, about)
	d.Skipped.Warnings = slices.DeleteFunc(d.Skipped.Warnings, about)
}

// isConstant reports whether the rows of each id have one value, strictly or apart from a few
// changes and empty cells. It visits the rows in the given order.
func isConstant(cells []string, ids []int32, order []int) (strictly, nearly bool) {
	const idsPerChange, pairsPerChange, pairsPerGap = 5, 20, 3
	states := make([]struct {
		value         string
		filled, empty int
	}, slices.Max(ids)+1)
	var changes, repeated, pairs, gaps int
	for _, i := range order {
		own := &states[ids[i]]
		if cells[i] == "" {
			own.empty++
			continue
		}
		if own.filled > 0 && !strings.EqualFold(own.value, cells[i]) {
			changes++
		}
		own.value, own.filled = cells[i], own.filled+1
	}
	for _, own := range states {
		if own.filled > 0 {
			repeated, pairs, gaps = repeated+min(own.filled-1, 1), pairs+own.filled-1, gaps+own.empty
		}
	}
	return changes+gaps == 0, pairs >= fewRows && changes*idsPerChange <= repeated+idsPerChange/2 &&
		changes*pairsPerChange <= pairs && gaps*pairsPerGap <= pairs
}

// isShopWide reports whether all rows of a node's step have one value, as for a holiday.
func (f *forecast) isShopWide(s *schemas.Schema, cells []string, order []int) bool {
	nodes, steps := f.nodeIDs(), f.steps(s)
	ids := series.DenseIDs(len(steps), func(i int) [2]int { return [2]int{int(nodes[i]), steps[i]} })
	shared, _ := isConstant(cells, ids, order)
	return shared
}

// isSecondName reports whether most of a column's values belong to a single id of the entity. A list
// of them would publish the ids.
func (f *forecast) isSecondName(one *sharedColumn, entity string) bool {
	p, values := one.all, f.valueIDs(one)
	if p.column.Kind == schemas.Boolean ||
		p.column.Kind == schemas.Numeric && (p.header.Measure || !p.whole || !p.namedAsID()) {
		return false
	}
	return slices.ContainsFunc(f.entityColumns(entity), func(id *sharedColumn) bool {
		return len(id.all.words) != 1 &&
			3*(slices.Max(values)+1) >= 2*(slices.Max(pairIDs(values, f.valueIDs(id)))+1)
	})
}

// keepCalendar removes the parts of the time that are finer than the step. The month needs two
// years, because it would otherwise memorise the trend.
func (f *forecast) keepCalendar(d *Draft) {
	const twoYears = 699 * day // from the first to the last of 24 months, at least
	s, times := d.Schema, sortedNumbers(f.when.sampled(schemas.Time))
	long := len(times) > 0 &&
		schemas.StoredTime(times[len(times)-1]).Sub(schemas.StoredTime(times[0])) >= twoYears
	useless := map[string]bool{schemas.PartHour: f.step >= day, schemas.PartWeekday: f.step > day,
		schemas.PartMonth: f.step > 30*day || !long}
	isUseless := func(c schemas.Column) bool { return useless[c.Part] }
	s.Columns, d.Parts = slices.DeleteFunc(s.Columns, isUseless), slices.DeleteFunc(d.Parts, isUseless)
	// Local times need no zone. With UTC, a node would misjudge when the shop's day is over.
	if s.History.Totals && d.Notes[f.when.name] == zonelessNote && len(f.when.offsets) == 0 &&
		(!f.when.fits(schemas.Numeric) || wholeDays(f.times)) {
		s.Columns[schemas.ColumnIndex(s, f.when.name)].Zone = ""
		d.Notes[f.when.name] = "the shop's local time; if later times have a UTC offset, " + zoneHint
		d.Warnings = slices.DeleteFunc(d.Warnings,
			func(text string) bool { return strings.HasSuffix(text, zonelessNote) })
	}
}
