package infer

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// The rows of a group, such as the lines of an order, share their split. If the draft misses a
// group, validation rewards memorising. Imports also treat a group as an order number.

const (
	// minAgreement is the fraction of a group's later rows that must have the time and the customer
	// of its first row.
	minAgreement = .9
	// A value that occurs in more than one of this many rows does not identify an order, unless it
	// has at most minItems rows.
	rowsPerLargestGroup = 10
)

// chooseGroup sets the group column: the one that the caller named, or else the likeliest one.
func (c *collection) chooseGroup() error {
	switch name := c.choices.Group; name {
	case None:
		return nil
	case "":
		if !c.events {
			c.group = c.detectGroup()
		}
		return nil
	default:
		column := c.column(name)
		if at := slices.Index(column.in, nil); at >= 0 {
			return fmt.Errorf("--group: %s has no column %s; every file must have the group column",
				c.files[at].name, column.name)
		}
		c.group = column.name
		return nil
	}
}

// detectGroup returns the name of the column that groups rows, or "". Columns that are named like
// an order number come first, and among equals the one that joins the most rows.
func (c *collection) detectGroup() (name string) {
	var bestRows int
	var bestNamed bool
	witnesses := map[*nodeFile][]*profile{}
	for _, e := range c.files {
		witnesses[e] = slices.DeleteFunc(slices.Clone(e.columns),
			func(p *profile) bool { return !e.namesCustomers(p) && !p.isDates() })
	}
	for _, s := range c.columns {
		taken := slices.ContainsFunc([]string{c.options.Label, c.options.NodesBy,
			c.choices.Time, c.choices.Since}, func(other string) bool { return c.column(other) == s })
		sums := c.choices.Horizon != "" && c.choices.History != nil
		taken = taken || sums && slices.Contains(c.entityColumns(c.choices.History...), s)
		// An order number may stand in for the customer, but other order numbers come first.
		isOwner := c.column(c.choices.Owner) == s
		if taken || slices.ContainsFunc(c.choices.Keep,
			func(other string) bool { return c.column(other) == s }) ||
			slices.Contains(s.in, nil) || !s.every((*profile).mayNameGroups) {
			continue
		}
		rows, isNamed := 0, s.in[0].header.Reference && !isOwner
		c.each(s, func(e *nodeFile, p *profile) { rows += e.groupedRows(p, witnesses[e]) })
		// Orders that have had one line each may have several tomorrow.
		if p := s.in[0]; sums && isNamed && p.unique && (p.header.ID || !isNumbers(p)) &&
			!lineNames.MatchString(p.name) && !orderLineNames.MatchString(p.name) && c.choices.Key == nil {
			rows = max(rows, 1)
		}
		if rows > 0 && (isNamed && !bestNamed || isNamed == bestNamed && rows > bestRows) {
			name, bestRows, bestNamed = s.name, rows, isNamed
		}
	}
	return name
}

// mayNameGroups reports whether the column's name and values are like those of an order number.
func (p *profile) mayNameGroups() bool {
	switch h := p.header; {
	case !p.holdsCodes():
		return false
	case h.Reference:
		return h.ID || 2*p.digits > p.values
	// Serial numbers lie close together, unlike amounts.
	case p.fits(schemas.Numeric) && !h.ID && p.high > 2*p.low:
		return false
	}
	return p.mayBeSaleNumber()
}

// holdsCodes reports whether the column can be stored as a hash, and may identify something other
// than a product, a person or a time.
func (p *profile) holdsCodes() bool {
	h := p.header
	unreadable := func(text string) bool {
		return schemas.FromText(&schemas.Column{Kind: schemas.Key}, text, make([]float64, 2)) != nil
	}
	switch {
	case p.kind != "", p.unusable != "" || p.lists || p.long || p.rounded || !schemas.Readable(p.name),
		h.Thing() || h.Contact || h.Person && !h.Name || h.Time || p.isDates(),
		p.fits(schemas.Numeric) && (!p.whole || p.hasUnits()):
		return false
	}
	return !slices.ContainsFunc(p.distinct(maxInspected), unreadable)
}

// groupedRows returns the number of rows that repeat an earlier value of the column, if these
// repeats look like further lines of an order. Otherwise it returns 0. `witnesses` holds the file's
// columns of dates and of customers.
func (d *drafter) groupedRows(p *profile, witnesses []*profile) int {
	if p.unique && p.words != nil || p.words != nil && len(p.words) < minItems ||
		2*(p.values-p.nullWords) < d.rows {
		return 0
	}
	repeats := repeatsIn(d.cells(p))
	if len(repeats) == 0 || largestGroup(repeats) > max(minItems, d.logged/rowsPerLargestGroup) ||
		!p.header.Reference && len(repeats) < fewRows {
		return 0
	}
	looksPersonal := !p.header.Reference && p.personalValues() != ""
	dated, together := false, false
	for _, other := range witnesses {
		switch {
		case other == p:
		case d.namesCustomers(other) && agreement(repeats, d.cells(other)) < minAgreement:
			return 0
		case !d.namesCustomers(other) && 2*other.values >= d.logged-len(repeats):
			dated = true
			together = together || d.shareTime(p, repeats, other) &&
				(!looksPersonal || rarelyReturns(repeats, d.instants(other)))
		}
	}
	if d.namesCustomers(p) && !(together && p.header.Reference) {
		return 0
	}
	// Without a common time, trust the column's name unless its numbers restart, as they may each
	// day. Rows with the same number are then far apart.
	adjacent := float64(p.runs) >= minAgreement*float64(len(repeats))
	if together || p.header.Reference && (!dated || adjacent) {
		return len(repeats)
	}
	return 0
}

// namesCustomers reports whether the caller or the column's name says that it holds customer ids.
// It does not need the column's kind.
func (d *drafter) namesCustomers(p *profile) bool {
	return SameName(p.name, d.choices.Owner) || p.header.Person && p.header.ID && !p.header.Staff
}

// shareTime reports whether the rows that repeat a value of column p also share their date, for a
// reason other than chance.
func (d *drafter) shareTime(p *profile, repeats []repeat, when *profile) bool {
	times := d.cells(when)
	if shareOf(repeats, func(r repeat) bool { return times[r.first] != "" }) < minAgreement {
		return false
	}
	if agreement(repeats, times) < minAgreement {
		// The lines of an order may each have their own time of day.
		return p.header.Reference && shareOf(repeats, func(r repeat) bool {
			at := d.instants(when)
			return math.Abs(at[r.row]-at[r.first]) < secondsPerDay
		}) >= minAgreement
	}
	if p.header.Reference {
		return true
	}
	// In a file with few different times, every column seems to agree with them. If the times are
	// days, a column with one value per day is just another name for the day.
	sameTime := repeatsIn(times)
	return 2*largestGroup(sameTime) < len(times) &&
		(len(sameTime) > len(repeats) || !wholeDays(d.instants(when)))
}

// repeat is a row whose value in some column first occurred in the row `first`.
type repeat struct{ row, first int }

// repeatsIn returns the rows that repeat an earlier cell. Empty cells do not count.
func repeatsIn(cells []string) (repeats []repeat) {
	distinct, all := countCells(cells)
	if distinct == all {
		return nil
	}
	repeats = make([]repeat, 0, all-distinct)
	firsts := make(map[string]int, distinct)
	for row, text := range cells {
		if first, seen := firsts[text]; seen {
			repeats = append(repeats, repeat{row, first})
		} else if text != "" {
			firsts[text] = row
		}
	}
	return repeats
}

// largestGroup returns the number of rows that have the most frequent value.
func largestGroup(repeats []repeat) (rows int) {
	later := map[int]int{}
	for _, r := range repeats {
		later[r.first]++
		rows = max(rows, later[r.first])
	}
	return rows + 1
}

// agreement returns the fraction of repeats whose cell is empty or equals that of their first row.
func agreement(repeats []repeat, cells []string) float64 {
	return shareOf(repeats,
		func(r repeat) bool { return cells[r.row] == "" || cells[r.row] == cells[r.first] })
}

// spansTimes reports whether the column's values recur at different times, as customers do and
// orders do not.
func (d *drafter) spansTimes(p, when *profile) bool {
	cells, times, start := d.cells(p), d.cells(when), 0
	// Different shops may use the same numbers, so examine each file separately.
	return slices.ContainsFunc(append(slices.Clip(d.fileEnds), len(cells)), func(end int) bool {
		repeats, own := repeatsIn(cells[start:end]), times[start:end]
		start = end
		return len(repeats) > 0 && agreement(repeats, own) < minAgreement
	})
}

// groupColumn returns the group column, or nil if there is none.
func (d *drafter) groupColumn() *profile {
	if at := slices.IndexFunc(d.columns, func(p *profile) bool { return p.group }); at >= 0 {
		return d.columns[at]
	}
	return nil
}

// checkGroupCount rejects a given group column that has too few values to split the rows by. A short
// file with a few orders passes.
func (d *drafter) checkGroupCount() error {
	p := d.groupColumn()
	if p == nil || d.choices.Group == "" || d.how.AsIs || p.words == nil || len(p.words) > fewWords ||
		p.values <= fewWords*len(p.words) {
		return nil
	}
	return usererr.WithHint(fmt.Errorf("%s: column %s: the group column has only %s, so training or "+
		"validation may get no rows", d.name, p.name, format.Count(len(p.words), "value")),
		"pass a column such as the order number to --group, or --group none; --as-is keeps this one")
}

// countGroupsOnce removes the later rows of each group from the target, if the label is a property
// of the group. Any other property of the group would otherwise seem to explain the label.
//
// `when` is the time column, or nil. It tells apart the groups of shops that use the same numbers.
func (t *target) countGroupsOnce(group, when *profile) {
	names := slices.Clone(group.sample)
	for i := 0; when != nil && i < len(names); i++ {
		if names[i] != "" {
			names[i] += "\x00" + when.sample[i]
		}
	}
	repeats := repeatsIn(names)
	if shareOf(repeats, func(r repeat) bool {
		return t.class[r.row] == t.class[r.first] && t.value[r.row] == t.value[r.first]
	}) < 1 {
		return
	}
	for _, r := range repeats {
		if class := t.class[r.row]; class >= 0 {
			t.sums[class] -= t.value[r.row]
			t.class[r.row], t.rows = -1, t.rows-1
		}
	}
}
