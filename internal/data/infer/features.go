package infer

import (
	"fmt"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
)

// Shares of the label's variance that one column explains.
const (
	informative   = .02 // ids that explain less only let a model learn its rows by heart
	givenAway     = .7  // of classes
	givenAwayRank = .95 // of a number; a distance explains most of a duration, and rightly so
)

// rowsPerID is how often ids must recur, on average, for a model to learn them.
const rowsPerID = 3

// features fills the schema with the label and the columns that a model can learn from.
func (d *drafting) features(label *observed, out *Draft) {
	if label.column.Kind == schemas.ID {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: jobs predict one of more than %d "+
			"values only from a history; add columns for the customer and the time, or group the values",
			label.name, schemas.MaxCategories))
	}
	target, when := newTarget(label), d.time()
	others := slices.DeleteFunc(slices.Clone(d.columns),
		func(o *observed) bool { return o == label || o.ignored != "" })
	for _, o := range others {
		o.codes(d.rows, target)
	}
	enough := slices.ContainsFunc(others,
		func(o *observed) bool { return o.plain() || o.column.Kind == schemas.Text })
	for _, o := range others {
		explained := target.explainedBy(o)
		o.choose(explained, enough, when)
		if o.ignored == "" {
			o.warn(explained, label, out)
		}
	}
	bare := !slices.ContainsFunc(others,
		func(o *observed) bool { return o.ignored == "" && !o.oneDay })
	for _, o := range d.columns {
		if o.nodes && d.taped && !o.owner { // for choir try
			o.listNodes(d.rows)
		}
		switch {
		case o.ignored == "", bare && o.spare:
			out.take(o)
		case o.phrases():
			o.texts()
			out.ignore(Ignored{o.name, "its texts are short, and may be names", &o.column})
		case o.spare && o.column.Categories == nil: // a comment shows no values
			out.ignore(Ignored{o.name, o.ignored, &o.column})
		default:
			out.ignore(Ignored{o.name, o.ignored, nil})
		}
	}
	if when != nil {
		d.parts(when, out)
	}
}

// phrases reports whether what was taken for ids are mostly several words, as in short notes.
func (o *observed) phrases() bool {
	return o.column.Kind == schemas.ID && o.personal == "" && !o.header.ID && !o.header.Reference &&
		!o.numbers && 2*o.digits < o.values && 2*o.blanks >= o.values
}

// listNodes makes the column that says which node holds a row an input, if it names a few shops. A
// node alone knows which shop it is, so the shared model must know it, too.
func (o *observed) listNodes(rows int) {
	const mostShops, rowsPerShop = 100, 10
	shops := len(o.words)
	plain := schemas.Readable(o.name) && o.mixed == "" && !o.lists && !o.booleans && !o.rounded
	few := shops > 1 && shops <= min(mostShops, rows/rowsPerShop)
	if !o.aboutPeople() && plain && few && o.list(rows) {
		o.ignored, o.column.Open = "", true // for shops that join later
		o.note = join("it says which node holds the row, so that models tell them apart", o.note)
	}
}

// choose leaves a column out if it would not help. enough says that there are other columns than
// ids to learn from.
func (o *observed) choose(explained float64, enough bool, when *observed) {
	switch kind := o.column.Kind; {
	case o.ignored != "":
	case kind == schemas.Time && o != when:
		o.leave("a schema has one time column")
	case !enough:
	case kind == schemas.Sequence:
		o.leave("it holds lists of ids")
	case o.personal != "" && (o.words == nil || len(o.words) > fewWords || explained < informative):
		o.leave("personal: " + o.personal)
	case kind == schemas.ID && (explained < informative || rowsPerID*len(o.words) > o.values):
		o.leave("its ids say little about the label")
	case len(o.column.Categories) > 2*fewIDs && explained < informative/10:
		o.identify(0)
		o.leave("its many values say little about the label")
	}
	if o.ignored == "" && o.column.Hashed {
		o.note = join(o.note, "hashed, so that no value is listed")
	}
}

// warn warns of a column that alone predicts the label.
func (o *observed) warn(explained float64, label *observed, out *Draft) {
	if explained < givenAway || label.column.Kind == schemas.Numeric && explained < givenAwayRank {
		return
	}
	text := fmt.Sprintf("it alone explains %.0f %% of the label, so it may give the label away; "+
		"ignore it unless it is known at the time of a prediction", 100*explained)
	o.note = join("warning: "+text, o.note)
	out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", o.name, text))
}

// time returns the time column of the schema: the first of those with dates and most values. A
// date that all rows share counts only if no other varies.
func (d *drafting) time() (best *observed) {
	for _, o := range d.columns {
		if o.column.Kind == schemas.Time && o.ignored == "" && (best == nil || o.timeRank() < best.timeRank() ||
			o.timeRank() == best.timeRank() && o.missing(d.rows) < best.missing(d.rows)) {
			best = o
		}
	}
	return best
}

func (o *observed) timeRank() int {
	switch {
	case o.clock:
		return 2
	case o.oneDay:
		return 1
	}
	return 0
}

// parts adds the parts of the time that vary in the file, and offers the others. Months are added
// only if the file spans nearly a year: a model would not know those to come.
func (d *drafting) parts(when *observed, out *Draft) {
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
		{schemas.PartWeekday, !when.clock, last.Sub(first) >= day || out.Schema.Features() == 0 && !hours},
		{schemas.PartMonth, !when.clock, last.Sub(first) >= 330*day},
	} {
		c := schemas.Column{Name: d.unused(when.name + "_" + p.part), Part: p.part, Of: when.name}
		switch {
		case p.possible && p.varies:
			out.Schema.Columns = append(out.Schema.Columns, c)
		case p.possible:
			out.Parts = append(out.Parts, c)
		}
	}
}
