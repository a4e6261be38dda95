package infer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// ErrLabel is wrapped by errors about a file whose label must be named, or named otherwise.
var ErrLabel = errors.New("no column can be the label")

// label returns the column to predict, with the kind that it has as a label.
func (d *drafting) label() (*observed, error) {
	o, err := d.named(d.want.Label)
	if o == nil && err == nil {
		o = d.guess()
	}
	switch positive := schemas.Composed(d.how.Positive); {
	case err != nil:
		return nil, err
	case positive != "" && (o == nil || !o.answers(positive)):
		return nil, fmt.Errorf("%s: no column has two words, one of them %s, which is to count as true",
			d.name, schemas.Quoted(positive))
	case o == nil:
		return nil, fmt.Errorf("%s: %w: none has numbers or classes",
			d.name, ErrLabel)
	case positive == "" && d.want.Assume && !o.fits(schemas.Boolean):
		d.how.Positive = o.positive()
	}
	if err := o.predicted(d.rows, d.how.Positive != ""); err != nil {
		return nil, fmt.Errorf("%s: column %s cannot be the label: %w", d.name, o.name, err)
	}
	if n := o.missing(d.rows); n > 0 {
		o.note = join(format.Plural(fmt.Sprint(n), "row has none, and is", "rows have none, and are")+
			" left out", o.note)
	}
	return o, nil
}

// guess returns the most likely label, or nil.
func (d *drafting) guess() *observed {
	if d.how.Positive != "" {
		return d.last(func(o *observed) bool {
			return o.answers(schemas.Composed(d.how.Positive)) && !o.numbers && !o.nodes
		})
	}
	whole := func(kind schemas.Kind) func(*observed) bool {
		return func(o *observed) bool { return o.column.Kind == kind && o.couldBePredicted(d.rows) }
	}
	if o := d.last(func(o *observed) bool {
		return o.header.Outcome && o.plain() && !o.withheld
	}); o != nil {
		return o
	}
	boolean, end := d.last(whole(schemas.Boolean)), d.last(func(o *observed) bool { return !o.nodes })
	if item := d.item(); boolean == nil && item != nil {
		return item
	}
	// A boolean that nothing predicts is more likely a feature of the number in the last column.
	if end != nil && end.couldBePredicted(d.rows) && (boolean == nil ||
		end.column.Kind == schemas.Numeric && d.predictable(end) > .1 && d.predictable(boolean) < .01) {
		return end
	}
	for _, fits := range []func(o *observed) bool{
		whole(schemas.Boolean), whole(schemas.Category),
		func(o *observed) bool { return o.classes() && o.couldBePredicted(d.rows) },
		func(o *observed) bool { return o.column.Kind == schemas.Boolean && !o.nodes },
		whole(schemas.Numeric),
		func(o *observed) bool { return o.plain() && !o.withheld && len(o.words) != 1 },
	} {
		if o := d.last(fits); o != nil {
			return o
		}
	}
	return nil
}

// last returns the last column that fits, or nil.
func (d *drafting) last(fits func(*observed) bool) *observed {
	for _, o := range slices.Backward(d.columns) {
		if fits(o) {
			return o
		}
	}
	return nil
}

// predictable returns how much of a column's variance the best other column explains.
func (d *drafting) predictable(label *observed) (most float64) {
	t := newTarget(label)
	for _, o := range d.columns {
		if o != label && o.ignored == "" {
			most = max(most, t.explainedBy(o))
		}
	}
	return most
}

// missing is the number of rows without a value of the column's kind.
func (o *observed) missing(rows int) int {
	if len(o.column.Categories) > 0 && !o.fits(schemas.Numeric) {
		return rows - o.values
	}
	return rows - o.values + o.nothing
}

// couldBePredicted reports whether the column has classes or numbers, with more than one distinct
// value and none missing.
func (o *observed) couldBePredicted(rows int) bool {
	return o.plain() && !o.withheld && o.missing(rows) == 0 && len(o.words) != 1
}

// classes reports whether there are so few distinct numbers that they may be classes.
func (o *observed) classes() bool {
	return o.fits(schemas.Numeric) && o.whole && !o.units() && !o.header.Measure && len(o.words) > 1 &&
		len(o.words)-min(o.nothing, 1) <= fewNumbers && len(o.words) < o.values
}

// answered returns the column's words, without those for a missing value.
func (o *observed) answered() []string {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(o.words), byNumber), schemas.IsMissingWord)
}

// answers reports whether the column has at most two words, of which this is one.
func (o *observed) answers(word string) bool {
	if len(o.words) > fewNumbers || o.booleans || o.lists || o.mixed != "" {
		return false
	}
	words := o.answered()
	return len(words) <= 2 && slices.Contains(words, word)
}

// positive returns the word for true in a label of two words: one that means yes, or else the rarer
// one. It is empty for other labels.
func (o *observed) positive() string {
	words := o.answered()
	if len(words) != 2 || !o.answers(words[0]) || o.fits(schemas.Numeric) && o.header.Measure {
		return ""
	}
	for _, word := range words {
		if slices.Contains([]string{"ja", "yes", "true", "1", "good", "pos", "positive"},
			strings.ToLower(word)) && !slices.Contains(words, "2") {
			return word
		}
	}
	if o.words[words[0]] < o.words[words[1]] {
		return words[0]
	}
	return words[1]
}

// predicted turns the column into one that can be the label.
func (o *observed) predicted(rows int, positive bool) error {
	was, why := o.column, o.ignored
	o.column, o.ignored, o.note = schemas.Column{Name: o.name, Required: true}, "", ""
	h := o.header
	// Many whole numbers are classes only if the name says so. A "target" may be a count.
	classes := o.classes() || o.whole && !o.units() &&
		(h.Code || h.Item || h.ID || strings.EqualFold(o.name, "label"))
	switch {
	case o.personal != "":
		return fmt.Errorf("it holds %s, which a schema would show to every node; "+
			"predict a class or a code instead", o.personal)
	case o.nodes, was.Kind == "":
		return errors.New(why)
	case was.Kind == schemas.Sequence:
		return errors.New("it holds lists of ids")
	case was.Kind == schemas.Time:
		return errors.New("it holds times; predict a duration instead")
	case positive, o.fits(schemas.Boolean):
		o.column.Kind = schemas.Boolean
	case o.fits(schemas.Numeric) && !classes:
		o.column.Kind = schemas.Numeric
		o.column.Min, o.column.Max = schemas.PaddedRange(o.low, o.high)
	default:
		return o.listClasses(rows)
	}
	return nil
}

// listClasses lists all words of a label, because predictions must name them.
func (o *observed) listClasses(rows int) error {
	if o.words == nil || o.unique && rows >= fewRows || o.rounded {
		return fmt.Errorf("want numbers, or up to %d values that repeat", schemas.MaxNames)
	}
	counts := o.counts()
	words := slices.SortedFunc(maps.Keys(counts), byNumber)
	if o.fits(schemas.Numeric) {
		o.note = "numbers are taken for classes"
	}
	few := 0
	for _, word := range words {
		if what := o.personalValue(word); what != "" {
			return fmt.Errorf("it holds %s, which a schema would show to every node", what)
		}
		if counts[word] < rare(rows) {
			few++
		}
	}
	o.column.Kind, o.column.Categories = schemas.Category, words
	o.noteMissingWords()
	switch {
	case len(words) > schemas.MaxCategories:
		o.asItem()
	case len(words) == 2:
		o.note = fmt.Sprintf("with --positive %.40q here and at the import it is true or false",
			cmp.Or(o.positive(), words[0]))
	}
	if few > 0 {
		o.note = join(o.note, fmt.Sprintf("a label lists all its values, also %d rare ones", few))
	}
	return nil
}

// asItem turns listed classes into listed ids.
func (o *observed) asItem() {
	c := &o.column
	c.Kind, c.Min, c.Max = schemas.ID, 1, float64(len(c.Categories))
}
