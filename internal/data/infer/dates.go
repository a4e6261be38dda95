package infer

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// The time column says when a row's prediction is made. Every other date is measured from it. An
// earlier date is known at that time, and becomes an input. A later date may be a promise or an
// outcome, so the draft only suggests it.

const (
	secondsPerDay = 24 * 60 * 60
	// maxLead is the longest typical time, in seconds, from the start of an order to its next date. A
	// date that is even earlier describes something else, such as the customer.
	maxLead = 90 * secondsPerDay
	minAge  = 18 * 365 * secondsPerDay // of a customer, in seconds
	// Two dates count as equally well filled if they differ by at most one in this many rows.
	rowsPerGap = 50
)

var (
	// placedNames matches the names of columns that say when an order was placed.
	placedNames = regexp.MustCompile(`(?i)^(date|time|of|[ _-])*` +
		`((order(ed)?|purchased?|placed|created|订单|下单|创建)[ _-]*)+` +
		`(date|time|stamp|at|on|时间|日期|[ _-])*$`)
	birthNames = regexp.MustCompile(
		`(?i)birth|(^|[ _])(born|dob)|geburt|naissance|nacimiento|nasc(imento|ita)|出生|生日`)
	// backgroundNames matches the names of dates in the past of a customer or a product.
	backgroundNames = regexp.MustCompile(`(?i)sign.?up|signed|regist|join|since|launch|release|` +
		`^(last|first|prev)|(customer|user|account|member|product).?(created|added)|注册|上架|上次`)
)

// isDates reports whether the column holds dates, other than birth dates. It does not need the
// column's kind, and accepts dates whose order of day and month is still unknown.
func (p *profile) isDates() bool {
	return p.values > p.nullWords && !p.clock && !p.holdsBirthDates() &&
		(p.kind == "" || p.kind == schemas.Time) &&
		(!p.candidate(schemas.Time).rejected || p.isTimestamp())
}

// holdsBirthDates reports whether the column's name says that its dates are personal.
func (p *profile) holdsBirthDates() bool {
	return p.fits(schemas.Time) && p.header.Contact ||
		birthNames.MatchString(p.name) && (p.fits(schemas.Time) || p.isTimestamp())
}

// checkTimeChoice returns an error if the caller's time column holds no times.
func (d *drafter) checkTimeChoice() error {
	for _, p := range d.columns {
		flag := "--time"
		if d.choices.Since != "" {
			flag = "--since"
		}
		switch {
		case !p.isTime:
		case p.column.Kind == schemas.Time && (!p.clock || d.choices.Since == ""):
			p.ignored = "" // even if it is constant
		case !d.anyTime || d.choices.Since != "":
			why := "not all of its values are dates, such as 2026-12-25, 2026-12 or 2026-W52"
			if p.column.Kind == "" {
				why = cmp.Or(p.ignored, why)
			}
			return usererr.WithHint(
				fmt.Errorf("%s: column %s of %s cannot be the time column: %s", flag, p.name, d.name, why),
				"if its other values are remarks, pass "+dialects.FlagText("kind", p.name+"=time"))
		}
	}
	return nil
}

// timeColumn chooses the schema's time column. It returns nil if there is none.
func (d *drafter) timeColumn() (best *profile) {
	for _, p := range d.columns {
		if p.column.Kind == schemas.Time && p.ignored == "" && (best == nil || d.isBetterTime(p, best)) {
			best = p
		}
	}
	return best
}

// NamesBackgroundDate reports whether a column's name suggests a date in the past of a customer or a
// product, rather than the time of the row.
func NamesBackgroundDate(name string) bool {
	return backgroundNames.MatchString(name) || birthNames.MatchString(name)
}

// askAboutTime asks about a time column that was chosen for lack of a better one. Its name cannot
// decide: a date of registration is the time of each row in a table of registrations.
func (d *drafter) askAboutTime(out *Draft) {
	when := d.timeColumn()
	if when == nil || when.isTime || when.clock || !NamesBackgroundDate(when.name) {
		return
	}
	out.Questions = append(out.Questions, Question{Flag: "time", Column: when.name,
		Finding: "this date would decide which rows are the newest, but its name suggests that it " +
			"describes a customer or a product",
		Hint: "pass " + dialects.FlagText("time", when.name) + " if it says when each prediction is " +
			"made, and otherwise " + dialects.FlagText("ignore", when.name)})
}

// isBetterTime reports whether p is more likely than an earlier column of the file to say when an
// order was placed.
func (d *drafter) isBetterTime(p, best *profile) bool {
	gaps := p.missing(d.rows) - best.missing(d.rows)
	switch placed := placedNames.MatchString(p.name); {
	case p.timeRank() != best.timeRank():
		return p.timeRank() < best.timeRank()
	case max(gaps, -gaps) > d.rows/rowsPerGap:
		return gaps < 0
	case d.eventColumn(itemRole) != nil && wholeDays(d.instants(p)) != wholeDays(d.instants(best)):
		return wholeDays(d.instants(best)) // only the time of day orders events
	case placed != placedNames.MatchString(best.name):
		return placed
	case d.followsCustomer(p) != d.followsCustomer(best):
		return d.followsCustomer(best)
	}
	lead := -d.typicalOffset(p, best)
	return lead > 0 && lead <= maxLead || lead == 0 && gaps < 0
}

// timeRank orders the kinds of time columns, best first.
func (p *profile) timeRank() int {
	switch {
	case p.isTime:
		return 0
	case p.clock:
		return 4
	case p.oneDay:
		return 3
	case backgroundNames.MatchString(p.name):
		return 2
	}
	return 1
}

// followsCustomer reports whether each customer has the same date in all of their rows.
func (d *drafter) followsCustomer(when *profile) bool {
	return slices.ContainsFunc(d.columns, func(p *profile) bool { return d.namesCustomers(p) }) &&
		!slices.ContainsFunc(d.columns,
			func(p *profile) bool { return d.namesCustomers(p) && d.spansTimes(p, when) })
}

// recordTime keeps the time that candidate t has just read from a recorded row.
func (p *profile) recordTime(t *candidate, text string) {
	switch {
	case t.rejected || t.ambiguity != nil:
		p.times = nil
	case p.recorded != nil && !p.recorded.full && !schemas.IsBlank(text):
		for len(p.times) < *p.row {
			p.times = append(p.times, math.NaN())
		}
		p.times = append(p.times, p.parsed[0])
	}
}

// timesOf returns each of the column's cells as a value of a time column, or NaN.
func (d *drafter) timesOf(p *profile) []float64 {
	if p.times != nil {
		for len(p.times) < d.logged {
			p.times = append(p.times, math.NaN())
		}
		return p.times
	}
	cells, s := d.cells(p), p.candidate(schemas.Time).schema
	times := make([]float64, len(cells))
	for i, text := range cells {
		if text == "" || p.probe.Read(s, text, times[i:i+1]) != nil {
			times[i] = math.NaN()
		}
	}
	return times
}

// instants returns the Unix time of each of the column's cells, or NaN for an empty cell.
func (d *drafter) instants(p *profile) []float64 {
	if p.instants != nil {
		return p.instants
	}
	p.instants = slices.Clone(d.timesOf(p))
	for i, x := range p.instants {
		if !math.IsNaN(x) {
			p.instants[i] = float64(schemas.StoredTime(x).Unix())
		}
	}
	return p.instants
}

// offsetsFrom returns the seconds from `start` to the column's date in the rows that have both, in
// increasing order.
func (d *drafter) offsetsFrom(p, start *profile) []float64 {
	offsets := slices.Clone(d.instants(p))
	for i, x := range d.instants(start) {
		offsets[i] -= x
	}
	return sortedNumbers(offsets)
}

// typicalOffset returns the median number of seconds from `start` to the column's date. A date
// without a time of day does not count as earlier than a time on the same day.
func (d *drafter) typicalOffset(p, start *profile) float64 {
	offset := median(d.offsetsFrom(p, start))
	if offset < 0 && offset > -secondsPerDay && wholeDays(d.instants(p)) {
		return 0
	}
	return offset
}

// median returns the middle one of sorted numbers, or 0 if there are none.
func median(sorted []float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	return sorted[len(sorted)/2]
}

// wholeDays reports whether the Unix times are dates without a time of day, in any time zone.
func wholeDays(instants []float64) bool {
	const daylightSaving = 60 * 60
	first := math.NaN()
	for _, x := range instants {
		if math.IsNaN(first) {
			first = x
		}
		if math.Abs(math.Remainder(x-first, secondsPerDay)) > daylightSaving {
			return false
		}
	}
	return true
}

// measureFrom turns a second time column into the time since the time column.
func (d *drafter) measureFrom(p, when *profile) {
	if p.clock || when.clock {
		p.ignored = "a schema can have only one time column"
		return
	}
	offsets := d.offsetsFrom(p, when)
	if len(offsets) == 0 {
		p.ignored = "no row has both this date and " + when.name
		return
	}
	if median(offsets) < -minAge && p.kind == "" {
		p.column = schemas.Column{Name: p.name}
		p.ignorePersonal("dates that are old enough to be dates of birth")
		return
	}
	p.asElapsed(offsets)
	p.column.Since = when.name
	p.measured = d.sampledOffsets(p, when)
	if offsets[len(offsets)-1] > 0 || d.typicalOffset(p, when) == 0 {
		p.ignored, p.suggested = fmt.Sprintf("the date is not always before %s, so it may be known "+
			"only afterwards", when.name), true
	}
}

// sampledOffsets returns the seconds from `start` to the column's date in each sampled row.
func (d *drafter) sampledOffsets(p, start *profile) []float64 {
	offsets := p.sampled(schemas.Time)
	for i, x := range start.sampled(schemas.Time) {
		if math.IsNaN(x + offsets[i]) {
			offsets[i] = math.NaN()
			continue
		}
		offsets[i] = float64(schemas.StoredTime(offsets[i]).Unix() - schemas.StoredTime(x).Unix())
	}
	return offsets
}
