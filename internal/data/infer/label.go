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

// chooseLabel returns the column to predict, with the kind that it has as a label.
func (d *drafter) chooseLabel() (*profile, error) {
	p, err := d.findColumn(d.options.Label)
	if p == nil && err == nil {
		p = d.guessLabel()
	}
	switch positive := schemas.Composed(d.how.Positive); {
	case err != nil:
		return nil, err
	case positive != "" && (p == nil || !p.isBinaryWith(positive)):
		return nil, fmt.Errorf("%s: no column has two words, one of them %s, which is to count as true",
			d.name, schemas.Quoted(positive))
	case p == nil:
		return nil, fmt.Errorf("%s: %w: none has numbers or classes",
			d.name, ErrLabel)
	case positive == "" && d.options.Assume && !p.fits(schemas.Boolean):
		d.how.Positive = p.positive()
	}
	if err := p.asLabel(d.rows, d.how.Positive != ""); err != nil {
		return nil, fmt.Errorf("%s: column %s cannot be the label: %w", d.name, p.name, err)
	}
	if n := p.missing(d.rows); n > 0 {
		p.note = joinNotes(format.Plural(fmt.Sprint(n), "row has none, and is",
			"rows have none, and are")+" left out", p.note)
	}
	return p, nil
}

// guessLabel returns the most likely label, or nil.
func (d *drafter) guessLabel() *profile {
	if d.how.Positive != "" {
		return d.lastColumn(func(p *profile) bool {
			return p.isBinaryWith(schemas.Composed(d.how.Positive)) && !p.numbers && !p.namesNodes
		})
	}
	whole := func(kind schemas.Kind) func(*profile) bool {
		return func(p *profile) bool { return p.column.Kind == kind && p.canBeLabel(d.rows) }
	}
	if p := d.lastColumn(func(p *profile) bool {
		return p.header.Outcome && p.isPlainFeature() && !p.withheld
	}); p != nil {
		return p
	}
	boolean, end := d.lastColumn(whole(schemas.Boolean)),
		d.lastColumn(func(p *profile) bool { return !p.namesNodes })
	if item := d.itemColumn(); boolean == nil && item != nil {
		return item
	}
	// A boolean that nothing predicts is more likely a feature of the number in the last column.
	if end != nil && end.canBeLabel(d.rows) &&
		(boolean == nil || end.column.Kind == schemas.Numeric && d.predictable(end) > .1 &&
			d.predictable(boolean) < .01) {
		return end
	}
	for _, fits := range []func(p *profile) bool{
		whole(schemas.Boolean), whole(schemas.Category),
		func(p *profile) bool { return p.mayBeClasses() && p.canBeLabel(d.rows) },
		func(p *profile) bool { return p.column.Kind == schemas.Boolean && !p.namesNodes },
		whole(schemas.Numeric),
		func(p *profile) bool { return p.isPlainFeature() && !p.withheld && len(p.words) != 1 },
	} {
		if p := d.lastColumn(fits); p != nil {
			return p
		}
	}
	return nil
}

// lastColumn returns the last column that fits, or nil.
func (d *drafter) lastColumn(fits func(*profile) bool) *profile {
	for _, p := range slices.Backward(d.columns) {
		if fits(p) {
			return p
		}
	}
	return nil
}

// predictable returns how much of a column's variance the best other column explains.
func (d *drafter) predictable(label *profile) (best float64) {
	t := newTarget(label)
	for _, p := range d.columns {
		if p != label && p.ignored == "" {
			best = max(best, t.explainedBy(p))
		}
	}
	return best
}

// missing is the number of rows without a value of the column's kind.
func (p *profile) missing(rows int) int {
	if len(p.column.Categories) > 0 && !p.fits(schemas.Numeric) {
		return rows - p.values
	}
	return rows - p.values + p.nullWords
}

// canBeLabel reports whether the column has classes or numbers, with more than one distinct
// value and none missing.
func (p *profile) canBeLabel(rows int) bool {
	return p.isPlainFeature() && !p.withheld && p.missing(rows) == 0 && len(p.words) != 1
}

// mayBeClasses reports whether there are so few distinct numbers that they may be classes.
func (p *profile) mayBeClasses() bool {
	return p.fits(schemas.Numeric) && p.whole && !p.hasUnits() && !p.header.Measure &&
		len(p.words) > 1 && len(p.words)-min(p.nullWords, 1) <= fewNumbers &&
		len(p.words) < p.values
}

// nonNullWords returns the column's words, without those for a missing value.
func (p *profile) nonNullWords() []string {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(p.words), compareNatural),
		schemas.IsMissingWord)
}

// isBinaryWith reports whether the column has at most two words, of which this is one.
func (p *profile) isBinaryWith(word string) bool {
	if len(p.words) > fewNumbers || p.booleans || p.lists || p.unusable != "" {
		return false
	}
	words := p.nonNullWords()
	return len(words) <= 2 && slices.Contains(words, word)
}

// positive returns the word for true in a label of two words: one that means yes, or else the rarer
// one. It is empty for other labels.
func (p *profile) positive() string {
	words := p.nonNullWords()
	if len(words) != 2 || !p.isBinaryWith(words[0]) || p.fits(schemas.Numeric) && p.header.Measure {
		return ""
	}
	for _, word := range words {
		if slices.Contains([]string{"ja", "yes", "true", "1", "good", "pos", "positive"},
			strings.ToLower(word)) && !slices.Contains(words, "2") {
			return word
		}
	}
	if p.words[words[0]] < p.words[words[1]] {
		return words[0]
	}
	return words[1]
}

// asLabel turns the column into one that can be the label.
func (p *profile) asLabel(rows int, positive bool) error {
	was, why := p.column, p.ignored
	p.column, p.ignored, p.note = schemas.Column{Name: p.name, Required: true}, "", ""
	h := p.header
	// Many whole numbers are classes only if the name says so. A "target" may be a count.
	classes := p.mayBeClasses() || p.whole && !p.hasUnits() &&
		(h.Code || h.Item || h.ID || strings.EqualFold(p.name, "label"))
	switch {
	case p.personal != "":
		return fmt.Errorf("it holds %s, which a schema would show to every node; "+
			"predict a class or a code instead", p.personal)
	case p.namesNodes, was.Kind == "":
		return errors.New(why)
	case was.Kind == schemas.Sequence:
		return errors.New("it holds lists of ids")
	case was.Kind == schemas.Time:
		return errors.New("it holds times; predict a duration instead")
	case positive, p.fits(schemas.Boolean):
		p.column.Kind = schemas.Boolean
	case p.fits(schemas.Numeric) && !classes:
		p.column.Kind = schemas.Numeric
		p.column.Min, p.column.Max = schemas.PaddedRange(p.low, p.high)
	default:
		return p.listClasses(rows)
	}
	return nil
}

// listClasses lists all words of a label, because predictions must name them.
func (p *profile) listClasses(rows int) error {
	if p.words == nil || p.unique && rows >= fewRows || p.rounded {
		return fmt.Errorf("want numbers, or up to %d values that repeat", schemas.MaxNames)
	}
	counts := p.counts()
	words := slices.SortedFunc(maps.Keys(counts), compareNatural)
	if p.fits(schemas.Numeric) {
		p.note = "numbers are taken for classes"
	}
	few := 0
	for _, word := range words {
		if what := p.personalValue(word); what != "" {
			return fmt.Errorf("it holds %s, which a schema would show to every node", what)
		}
		if counts[word] < minFrequency(rows) {
			few++
		}
	}
	p.column.Kind, p.column.Categories = schemas.Category, words
	p.noteMissingWords()
	switch {
	case len(words) > schemas.MaxCategories:
		p.asItem()
	case len(words) == 2:
		p.note = fmt.Sprintf("with --positive %.40q here and at the import it is true or false",
			cmp.Or(p.positive(), words[0]))
	}
	if few > 0 {
		p.note = joinNotes(p.note,
			fmt.Sprintf("a label lists all its values, also %d rare ones", few))
	}
	return nil
}

// asItem turns listed classes into listed ids.
func (p *profile) asItem() {
	c := &p.column
	c.Kind, c.Min, c.Max = schemas.ID, 1, float64(len(c.Categories))
}
