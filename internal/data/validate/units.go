package validate

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// units tracks the units found in a column, and the first line on which each appears.
type units struct {
	names    []string
	lines    []int
	counts   [maxUnits]int // how many values have each unit
	fraction int           // first line with a fraction such as 0.1 that has no unit
	larger   bool          // true if a number above 1 appeared without a unit
	marked   bool          // the current number has a unit

	// If there are no earlier imports, the first unit seen in the column is taken as correct, and
	// values in other units are skipped. That first unit may itself be wrong. Two fields help to
	// detect this:
	//
	//   - `lead` is the number of values in the first unit minus the number of skipped values.
	//   - `other` is the unit of the last skipped value.
	lead  int
	other string
}

const (
	// A percentage has a unit only in a column that reads 10% as 10; see schemas.Column.Percent.
	percent = schemas.PercentSign
	// `fraction` is a placeholder unit for plain numbers up to 1, such as 0.1. It is recorded in
	// Note.Units if the column has also contained percentages, such as 10%.
	fraction = "1"
	maxUnits = 8
)

// CheckUnit is like Column.Amount, but also checks the amount's unit immediately, so that a bad row
// can be skipped. If the unit is unexpected, CheckUnit returns an error and does not record the
// amount.
//
// The expected unit is the one that earlier imports used. If they used none, it is the first unit
// in this column of the file.
func (r *Review) CheckUnit(name string, c *Column, line int, text string) error {
	u, n := &c.units, len(c.units.names)
	c.Amount(line, text)
	if len(u.names) == n {
		if u.marked {
			u.lead++
		}
		return nil
	}
	known, others := u.names[:1], "earlier values"
	past := r.Past[name]
	remembers := past != nil && past.units != "" && past.units != fraction
	if remembers {
		known, others = past.unitsFor(u), "earlier imports"
	}
	if hasUnit(known, u.names[n]) {
		u.lead++
		return nil
	}
	if !remembers {
		u.lead, u.other = u.lead-1, u.names[n]
	}
	w := unitWarning(u.names[n], others, known[0])
	u.counts[n] = 0
	u.names, u.lines, u.marked = u.names[:n], u.lines[:n], false
	return usererr.WithKind(fmt.Errorf("%s; %s", w.Message, w.Hint), ErrRejected)
}

// observeText records an amount that starts or ends with a character other than a digit.
func (u *units) observeText(line int, text string) {
	text = strings.TrimSpace(text)
	if u.marked = u.repeats(text); u.marked {
		u.counts[0]++
		return
	}
	_, unit := schemas.CutUnit(text)
	u.marked = unit != ""
	if u.marked && !slices.Contains(u.names, unit) && len(u.names) < maxUnits {
		u.names, u.lines = append(u.names, strings.Clone(unit)), append(u.lines, line)
	}
	if i := slices.Index(u.names, unit); i >= 0 {
		u.counts[i]++
	}
}

// observeNumber records the magnitude of a non-zero number.
func (u *units) observeNumber(line int, x float64) {
	switch {
	case u.marked, u.larger && u.fraction > 0:
	case x > 1:
		u.larger = true
	case u.fraction == 0:
		u.fraction = line
	}
}

// repeats reports whether `text` is an amount whose unit is the first one seen in the column. It is
// a quick check that avoids parsing the amount.
func (u *units) repeats(text string) bool {
	if len(u.names) == 0 {
		return false
	}
	rest, found := strings.CutPrefix(text, u.names[0])
	if !found {
		rest, found = strings.CutSuffix(text, u.names[0])
	}
	rest = strings.TrimSpace(rest)
	return found && rest != "" && isDigit(rest[0]) && isDigit(rest[len(rest)-1])
}

// currencyAliases groups the notations of each currency. ¥ is both the yen and the yuan.
var currencyAliases = [][]string{{"€", "EUR"}, {"$", "US$", "USD"}, {"£", "GBP"}, {"¥", "JPY", "円"},
	{"¥", "CNY", "RMB", "元", "CN¥"}, {"₹", "INR", "Rs", "Rs."}, {"R$", "BRL"}, {"₩", "원"}}

func sameUnit(a, b string) bool {
	return a == b || slices.ContainsFunc(currencyAliases,
		func(all []string) bool { return slices.Contains(all, a) && slices.Contains(all, b) })
}

func hasUnit(all []string, name string) bool {
	return slices.ContainsFunc(all, func(other string) bool { return sameUnit(name, other) })
}

// check returns a warning about inconsistent units, or nil. All units that earlier imports used are
// accepted, because the node owner has confirmed them.
func (u *units) check(numbers *histogram, past *History, note *Note) *Warning {
	names, lines, known := slices.Clone(u.names), slices.Clone(u.lines), past.unitsFor(u)
	stored := known
	one := stepOf(1)
	// true if earlier imports had no number much above 1
	small := past.since.n > 0 && past.since.top() <= one
	switch {
	case u.fraction > 0 && slices.Contains(names, percent),
		u.fraction > 0 && !u.larger && slices.Contains(known, percent) &&
			(past.since.n == 0 || past.since.all().median > one+driftSteps):
		at, _ := slices.BinarySearch(lines, u.fraction)
		names, lines = slices.Insert(names, at, fraction), slices.Insert(lines, at, u.fraction)
	case len(known) == 0 && small && slices.Contains(names, percent) && numbers.n > 0 &&
		numbers.all().median > one+driftSteps:
		known = []string{fraction}
	}
	note.Units = strings.Join(unitsAfter(stored, names), " ")
	switch {
	case len(known) == 1 && len(names) == 1 && !sameUnit(known[0], names[0]):
		note.Former = known[0]
	// This file has no units, so it does not show whether an earlier change of unit was permanent.
	// Keep the record of the unit before that change.
	case len(names) == 0 && u.fraction == 0:
		note.Former = past.former
	}
	// Most values do not use the first unit that appeared in the file. That unit was probably the
	// mistake, so warn about it rather than about the other units.
	if u.lead < 0 {
		w := unitWarning(u.names[0], "many other values", u.other)
		w.Line = u.lines[0]
		return w
	}
	others := "earlier imports"
	if len(known) == 0 && len(names) > 0 {
		known = names[:1]
		others = "earlier values"
		if usual := slices.Index(u.counts[:], slices.Max(u.counts[:])); usual > 0 {
			known = u.names[usual : usual+1]
			others = "most other values"
		}
	}
	for i, name := range names {
		if !hasUnit(known, name) {
			w := unitWarning(name, others, known[0])
			w.Line = lines[i]
			return w
		}
	}
	return nil
}

// unitsFor returns the units that a file may use. These are normally the column's current units.
// After a confirmed change of unit, the next file may also return to the former unit, because the
// change may have been a one-off.
func (p *History) unitsFor(file *units) []string {
	if len(file.names) > 0 && sameUnit(file.names[0], p.former) ||
		len(file.names) == 0 && p.former == fraction && file.fraction > 0 && !file.larger {
		return []string{p.former}
	}
	return strings.Fields(p.units)
}

// unitsAfter returns the units that later files may use. `known` lists the column's units so far,
// and `file` lists the units in a new file. If the column had at most one unit, the file's units
// replace it. If it had several, the file's units are added to them, because a single file may not
// contain them all.
func unitsAfter(known, file []string) []string {
	if len(known) <= 1 && len(file) > 0 {
		return file
	}
	for _, name := range file {
		if !hasUnit(known, name) {
			known = append(known, name)
		}
	}
	return known
}

func unitWarning(name, others, typical string) *Warning {
	w := &Warning{Kind: Units, Level: Certain, Hint: "convert them to one unit",
		Message: fmt.Sprintf("this value is %s, but %s are %s", inUnit(name), others,
			inUnit(typical))}
	if name == fraction || typical == fraction {
		w.Hint = "10% is read as 10, because the column lacks percent: true; write all values either " +
			"as percentages or as fractions"
	}
	return w
}

func inUnit(name string) string {
	if name == fraction {
		return "at most 1, without a % sign"
	}
	return "in " + name
}
