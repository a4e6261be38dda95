package infer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// ErrLabel is wrapped by the error returned when no label column can be guessed. The caller must
// then name the label.
var ErrLabel = errors.New("cannot choose a label column")

// chooseLabel returns the column to predict, after converting it to a kind that is valid for a
// label.
func (d *drafter) chooseLabel() (*profile, error) {
	p, err := d.findColumn(d.options.Label)
	if p == nil && err == nil {
		p = d.guessLabel()
	}
	switch {
	case err != nil:
		return nil, err
	case p == nil && d.choices.Baskets:
		return nil, d.errNoItem()
	case p == nil && d.how.Positive != "":
		return nil, fmt.Errorf("%s: %w: no column of classes has the positive class %s", d.name,
			ErrLabel, schemas.Quoted(d.how.Positive))
	case p == nil:
		return nil, fmt.Errorf("%s: %w: no column contains numbers or classes",
			d.name, ErrLabel)
	}
	if err := d.checkBasketsChoice(p); err != nil {
		return nil, err
	}
	if err := d.convertLabel(p); err != nil {
		return nil, fmt.Errorf("%s: column %s cannot be the label: %w", d.name, p.name, err)
	}
	p.column.Pending = slices.Clone(d.choices.Pending)
	p.column.Count = p.counted
	return p, nil
}

// convertLabel gives the column a kind that is valid for a label.
func (d *drafter) convertLabel(p *profile) error {
	if p.kind == schemas.Text && !d.choices.Filled && d.how.Positive == "" {
		p.column, p.ignored = keptText(p.name), ""
		return nil
	}
	wasText := p.column.Kind == schemas.Text
	if d.forecastsNumber(p) && p.column.Kind != "" {
		p.kind, p.personal = schemas.Numeric, ""
		return p.asLabel(d.rows, false, false)
	}
	if derived, err := d.deriveLabel(p); derived {
		return err
	}
	if d.how.Positive == "" && d.options.Assume && !p.fits(schemas.Boolean) && p.event == 0 {
		d.how.Positive = p.positive()
		if d.how.Positive != "" {
			return d.convertLabel(p)
		}
	}
	items := p.event == itemRole || d.holdsItems(p) && d.isInteractionLog(p)
	if items {
		p.words = p.items()
	}
	if items && p.personal == unsharedValues && d.how.Positive == "" {
		p.personal = "" // in a short log, most items have a single buyer
	}
	if err := p.asLabel(d.rows, d.how.Positive != "", items); err != nil {
		if wasText {
			return usererr.WithHint(err, textLabelHint(p.name))
		}
		return err
	}
	if len(p.column.Categories) > 0 && !items && !p.header.Item && !p.public && d.isFreeText(p) {
		return usererr.WithHint(errors.New("most of its values are sentences that do not recur, so it "+
			"is a text, which the schema would reveal to every node"), "predict a class, such as the "+
			"topic; if the values are public names of classes or items, pass "+
			dialects.FlagText("public-values", p.name)+"; "+textLabelHint(p.name))
	}
	if len(p.words) == 1 && d.rows >= fewRows {
		return errSingleValue(schemas.Quoted(p.previous))
	}
	return nil
}

// guessLabel returns the column that is most likely the label, or nil if there is no candidate.
func (d *drafter) guessLabel() *profile {
	if item := d.eventColumn(itemRole); item != nil {
		return item
	}
	if d.choices.Baskets {
		return d.itemColumn()
	}
	if positive := schemas.Composed(d.how.Positive); positive != "" {
		return cmp.Or(d.lastColumn(func(p *profile) bool {
			return p.isBinaryWith(positive) && !p.numbers && !p.namesNodes
		}), d.lastColumn(func(p *profile) bool {
			if p.column.Kind != schemas.Category {
				return false
			}
			_, missing := p.findValues(positive)
			return missing == ""
		}))
	}
	whole := func(kind schemas.Kind) func(*profile) bool {
		return func(p *profile) bool { return p.column.Kind == kind && p.canBeLabel(d.rows) }
	}
	if p := d.lastColumn(func(p *profile) bool {
		return p.header.Outcome && p.isPlainFeature() && !p.withheld
	}); p != nil {
		return p
	}
	if p := quantityColumn(d.columns); d.choices.Horizon != "" && p != nil && !p.excluded && !p.kept {
		return p
	}
	if p := d.lastColumn(func(p *profile) bool {
		return d.choices.Horizon != "" && p.mayBeAmount() && p.isUnits()
	}); p != nil {
		return p
	}
	boolean, end := d.lastColumn(whole(schemas.Boolean)),
		d.lastColumn(func(p *profile) bool { return !p.namesNodes })
	if item := d.itemColumn(); boolean == nil && item != nil && d.choices.Horizon == "" {
		return item
	}
	// Prefer the last column as the label. If the file has a boolean column, choose the last column
	// only if all of the following hold, which suggests that the boolean column is a feature:
	//
	//   - The last column is numeric.
	//   - Some other column helps to predict the last column.
	//   - No column helps to predict the boolean column.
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

// lastColumn returns the last column for which fits returns true, or nil if there is none. It skips
// the columns that the caller wants ignored or kept as inputs.
func (d *drafter) lastColumn(fits func(*profile) bool) *profile {
	for _, p := range slices.Backward(d.columns) {
		if !p.excluded && !p.kept && fits(p) {
			return p
		}
	}
	return nil
}

// predictable returns the largest fraction of the given column's variance that any single other
// column explains.
func (d *drafter) predictable(label *profile) (best float64) {
	t := newTarget(label)
	for _, p := range d.columns {
		if p != label && p.ignored == "" {
			best = max(best, t.explainedBy(p))
		}
	}
	return best
}

// missing returns the number of rows in which the column's value is missing. Markers such as NA
// count as missing, except in a column of non-numeric categories.
func (p *profile) missing(rows int) int {
	if len(p.column.Categories) > 0 && !p.fits(schemas.Numeric) {
		return rows - p.values
	}
	return rows - p.values + p.nullWords
}

// canBeLabel reports whether the column is suitable as a label. It must hold classes or numbers,
// must not be constant, and must have no missing values or personal data.
func (p *profile) canBeLabel(rows int) bool {
	return p.isPlainFeature() && !p.withheld && p.missing(rows) == 0 && len(p.words) != 1
}

// mayBeClasses reports whether there are so few distinct numbers that they may be classes.
func (p *profile) mayBeClasses() bool {
	return p.fits(schemas.Numeric) && p.whole && !p.hasUnits() && !p.header.Measure &&
		len(p.words) > 1 && len(p.words)-min(p.nullWords, 1) <= fewNumbers &&
		len(p.words) < p.values
}

// nonNullWords returns the column's distinct values in natural order, without missing-value
// markers.
func (p *profile) nonNullWords() []string {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(p.words), compareNatural),
		schemas.IsMissingWord)
}

// isBinaryWith reports whether the column has at most two distinct values, one of which is `word`.
func (p *profile) isBinaryWith(word string) bool {
	if len(p.words) > fewNumbers || p.booleans || p.lists || p.unusable != "" {
		return false
	}
	words := p.nonNullWords()
	return len(words) <= 2 && slices.Contains(words, word)
}

// positive guesses the positive class of a label with two values. It prefers a value that means
// yes, and otherwise chooses the rarer value. It returns "" for other labels.
func (p *profile) positive() string {
	words := p.nonNullWords()
	if len(words) != 2 || !p.isBinaryWith(words[0]) || !p.mayBeBoolean() ||
		p.fits(schemas.Numeric) && p.header.Measure {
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

// asLabel converts the column to a kind that is valid for a label. It returns an error if the
// column cannot be a label. `positive` is true if the format options name the label's positive
// class.
func (p *profile) asLabel(rows int, positive, items bool) error {
	was, why := p.column, p.ignored
	p.column, p.ignored = schemas.Column{Name: p.name, Required: true}, ""
	h := p.header
	// If a column has many distinct integers, treat them as classes only if the column's name
	// suggests classes. For example, the name "label" does. The name "target" does not, because
	// such a column may hold counts.
	classes := p.mayBeClasses() || p.whole && !p.hasUnits() &&
		(items || h.Code || h.Item || h.ID || strings.EqualFold(p.name, "label"))
	if p.kind != "" {
		classes = p.kind != schemas.Numeric
	}
	switch {
	case p.personal != "":
		return fmt.Errorf("the column contains %s, which the schema would reveal to every node; "+
			"predict a class or a code instead, or declare its values public with %s %s", p.personal,
			dialects.FlagText("kind", p.name+"=category"), dialects.FlagText("public-values", p.name))
	case p.namesNodes, was.Kind == "":
		return errors.New(why)
	case was.Kind == schemas.Sequence:
		return errors.New("the column contains lists of ids")
	case was.Kind == schemas.Time:
		return errors.New("the column contains times of day; if they are durations, pass " +
			dialects.FlagText("kind", p.name+"=duration"))
	case positive, p.fits(schemas.Boolean) && p.mayBeBoolean():
		p.column.Kind = schemas.Boolean
	case p.fits(schemas.Numeric) && !classes:
		p.column.Kind = schemas.Numeric
		p.column.Min, p.column.Max = schemas.PaddedRange(p.low, p.high)
		p.column.Percent = p.probe.HasPercentages()
	default:
		return p.listClasses(rows, items)
	}
	return nil
}

// listClasses makes the label a category column, with one class for each distinct value. See also
// collection.withhold.
func (p *profile) listClasses(rows int, items bool) error {
	if p.words == nil || p.unique && rows >= fewRows || p.rounded {
		return fmt.Errorf("expected numbers, or at most %d distinct values that repeat", schemas.MaxNames)
	}
	counts := p.counts()
	if items || len(p.words) >= minItems { // the classes may become a recommender's items
		counts = p.idCounts()
	}
	words := slices.SortedFunc(maps.Keys(counts), compareNatural)
	if items {
		words = p.withoutPersonalItems(words)
	}
	for _, word := range words {
		if what := p.personalValue(word); what != "" {
			return fmt.Errorf("the column contains %s, which the schema would reveal to every node", what)
		}
	}
	p.column.Kind, p.column.Categories = schemas.Category, words
	if len(words) > schemas.MaxCategories {
		p.asItem()
	}
	return nil
}

// withoutPersonalItems omits the items that look like personal data, if there are few of them. A
// catalogue often has some by accident: "set of 6 place mats" has the form of an address.
func (p *profile) withoutPersonalItems(items []string) []string {
	const itemsPerOmission = 10
	listed := slices.DeleteFunc(slices.Clone(items),
		func(item string) bool { return p.personalValue(item) != "" })
	if (len(items)-len(listed))*itemsPerOmission > len(items) {
		return items
	}
	return listed
}

// isFreeText reports whether most of a label's values are rare sentences. A short list is a text
// only if many rows have a sentence of one person, because few-shot classes are rare too.
func (d *drafter) isFreeText(p *profile) bool {
	counter, sentences, singleRows := d.countSupport(d.person, []*profile{p}), 0, 0
	for value, n := range p.words {
		letters := []rune(value)
		unspaced := int(shareOf(letters, coltype.Unspaced) * float64(len(letters)))
		supporters := cmp.Or(counter.count(p, value), n)
		if len(strings.Fields(value))+unspaced/2 <= minTextWords || supporters >= MinDraftOwners {
			continue
		}
		sentences++
		if supporters == 1 {
			singleRows += n
		}
	}
	return 2*sentences > len(p.words) && (sentences > fewIDs || 4*singleRows >= p.values)
}

// asItem converts a category column to an id column with the same listed values.
func (p *profile) asItem() {
	c := &p.column
	c.Kind, c.Min, c.Max = schemas.ID, 1, float64(len(c.Categories))
}
