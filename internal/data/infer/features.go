package infer

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Shares of the label's variance that one column explains.
const (
	minExplained    = .02 // ids that explain less only let a model learn its rows by heart
	leakShare       = .7  // of classes
	leakShareOfRank = .95 // of a number; a distance explains most of a duration, and rightly so
)

// rowsPerID is how often ids must recur, on average, for a model to learn them.
const rowsPerID = 3

// chooseFeatures fills the schema with the label and the columns that a model can learn from.
func (d *drafter) chooseFeatures(label *profile, out *Draft) {
	if label.column.Kind == schemas.ID {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: jobs predict one of more than %d "+
			"values only from a history; add columns for the customer and the time, or group the values",
			label.name, schemas.MaxCategories))
	}
	target, when := newTarget(label), d.timeColumn()
	others := slices.DeleteFunc(slices.Clone(d.columns),
		func(p *profile) bool { return p == label || p.ignored != "" })
	for _, p := range others {
		p.detectCodes(d.rows, target)
	}
	enough := slices.ContainsFunc(others,
		func(p *profile) bool { return p.isPlainFeature() || p.column.Kind == schemas.Text })
	for _, p := range others {
		explained := target.explainedBy(p)
		p.choose(explained, enough, when)
		if p.ignored == "" {
			p.warnOfLeak(explained, label, out)
		}
	}
	bare := !slices.ContainsFunc(others,
		func(p *profile) bool { return p.ignored == "" && !p.oneDay })
	for _, p := range d.columns {
		if p.namesNodes && d.keepsValues && !p.owner { // for choir try
			p.listNodes(d.rows)
		}
		switch {
		case p.ignored == "", bare && p.optional:
			out.take(p)
		case p.hasPhrases():
			p.asText()
			out.ignore(Ignored{p.name, "its texts are short, and may be names", &p.column})
		case p.optional && p.column.Categories == nil: // a comment shows no values
			out.ignore(Ignored{p.name, p.ignored, &p.column})
		default:
			out.ignore(Ignored{p.name, p.ignored, nil})
		}
	}
	if when != nil {
		d.addTimeParts(when, out)
	}
}

// hasPhrases reports whether what was taken for ids are mostly several words, as in short notes.
func (p *profile) hasPhrases() bool {
	return p.column.Kind == schemas.ID && p.personal == "" && !p.header.ID && !p.header.Reference &&
		!p.numbers && 2*p.digits < p.values && 2*p.blanks >= p.values
}

// listNodes makes the column that says which node holds a row an input, if it names a few shops. A
// node alone knows which shop it is, so the shared model must know it, too.
func (p *profile) listNodes(rows int) {
	const maxShops, rowsPerShop = 100, 10
	shops := len(p.words)
	plain := schemas.Readable(p.name) && p.unusable == "" && !p.lists && !p.booleans && !p.rounded
	few := shops > 1 && shops <= min(maxShops, rows/rowsPerShop)
	if !p.aboutPeople() && plain && few && p.asCategory(rows) {
		p.ignored, p.column.Open = "", true // for shops that join later
		p.note = joinNotes("it says which node holds the row, so that models tell them apart",
			p.note)
	}
}

// choose leaves a column out if it would not help. enough says that there are other columns than
// ids to learn from.
func (p *profile) choose(explained float64, enough bool, when *profile) {
	switch kind := p.column.Kind; {
	case p.ignored != "":
	case kind == schemas.Time && p != when:
		p.ignore("a schema has one time column")
	case !enough:
	case kind == schemas.Sequence:
		p.ignore("it holds lists of ids")
	case p.personal != "" &&
		(p.words == nil || len(p.words) > fewWords || explained < minExplained):
		p.ignore(personalReason(p.personal))
	case kind == schemas.ID && (explained < minExplained || rowsPerID*len(p.words) > p.values):
		p.ignore("its ids say little about the label")
	case len(p.column.Categories) > 2*fewIDs && explained < minExplained/10:
		p.asHashedID(0)
		p.ignore("its many values say little about the label")
	}
	if p.ignored == "" && p.column.Hashed {
		p.note = joinNotes(p.note, "hashed, so that no value is listed")
	}
}

// warnOfLeak warns of a column that alone predicts the label.
func (p *profile) warnOfLeak(explained float64, label *profile, out *Draft) {
	if explained < leakShare ||
		label.column.Kind == schemas.Numeric && explained < leakShareOfRank {
		return
	}
	text := fmt.Sprintf("it alone explains %.0f %% of the label, so it may give the label away; "+
		"ignore it unless it is known at the time of a prediction", 100*explained)
	p.note = joinNotes("warning: "+text, p.note)
	out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", p.name, text))
}

// timeColumn returns the time column of the schema: the first of those with dates and most values.
// A date that all rows share counts only if no other varies.
func (d *drafter) timeColumn() (best *profile) {
	for _, p := range d.columns {
		if p.column.Kind == schemas.Time && p.ignored == "" &&
			(best == nil || p.timeRank() < best.timeRank() ||
				p.timeRank() == best.timeRank() && p.missing(d.rows) < best.missing(d.rows)) {
			best = p
		}
	}
	return best
}

func (p *profile) timeRank() int {
	switch {
	case p.clock:
		return 2
	case p.oneDay:
		return 1
	}
	return 0
}

// addTimeParts adds the parts of the time that vary in the file, and offers the others. Months are
// added only if the file spans nearly a year: a model would not know those to come.
func (d *drafter) addTimeParts(when *profile, out *Draft) {
	const day = 24 * time.Hour
	var first, last time.Time
	hours := false
	for i, x := range sortedNumbers(when.sampled(schemas.Time)) {
		last = d.localTime(when, x)
		if i == 0 {
			first = last
		}
		hours = hours || last.Hour() != first.Hour()
	}
	for _, p := range []struct {
		part             string
		possible, varies bool
	}{
		{schemas.PartHour, hours || when.clock, true},
		{schemas.PartWeekday, !when.clock,
			last.Sub(first) >= day || out.Schema.Features() == 0 && !hours},
		{schemas.PartMonth, !when.clock, last.Sub(first) >= 330*day},
	} {
		c := schemas.Column{Name: d.unusedName(when.name + "_" + p.part), Part: p.part,
			Of: when.name}
		switch {
		case p.possible && p.varies:
			out.Schema.Columns = append(out.Schema.Columns, c)
		case p.possible:
			out.Parts = append(out.Parts, c)
		}
	}
}
