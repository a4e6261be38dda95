package schemas

import (
	"math"
	"slices"

	"choir.example/internal/data/textvalue"
)

// Terms converts rows from one schema to another. It matches columns, categories and listed ids by
// name, so their order does not matter. It is safe for concurrent use.
//
// A source schema may learn its ranges and categories from imported data (Schema.Grow). In that
// case, numbers outside the target's range are clamped, as in a prediction. Categories are then
// matched regardless of case and whitespace.
type Terms struct {
	from, to           *Schema
	fromPlaces, places []int
	// The following slices are indexed by target column.
	source []int // index of the matching source column, or -1
	// `words` translates categories between the schemas. words[i][k] is the number that target
	// column i uses for the source's category k. words[i] is nil if the column has no categories.
	words [][]float64
	same  []bool // whether values can be copied unchanged
	// unlisted holds the positions of the source's ids that the target lacked. Retarget sets it.
	unlisted map[int]map[string]int
}

// NewTerms returns the conversion from one schema to another.
func NewTerms(from, to *Schema) *Terms { return Retarget(nil, from, to) }

// Retarget is like NewTerms. If `earlier` converts the same source to a schema that has since
// gained ids, it reads only those ids instead of both lists. `earlier` may be nil.
func Retarget(earlier *Terms, from, to *Schema) *Terms {
	t := &Terms{from: from, to: to, fromPlaces: from.places(), places: to.places(),
		source: make([]int, len(to.Columns)), words: make([][]float64, len(to.Columns)),
		same: make([]bool, len(to.Columns))}
	for i := range to.Columns {
		c := &to.Columns[i]
		t.source[i] = -1
		if k := from.column(c.Name); k >= 0 && c.Alike(&from.Columns[k]) {
			t.source[i] = k
			if !t.continueIDs(earlier, i) {
				t.words[i] = c.valuesOf(from.Columns[k].Categories)
			}
			t.same[i] = c.same(&from.Columns[k]) && !to.passesText(c)
			if from.Grow && Folds(from, &from.Columns[k]) && !t.same[i] {
				c.respell(from, from.Columns[k].Categories, t.words[i])
			}
		}
	}
	for i := range to.Columns {
		// A history column lists earlier values of an id column. Convert its ids in the same way as
		// those of the id column.
		if c := &to.Columns[i]; c.gathered() {
			of := to.column(c.Of)
			t.words[i], t.same[i] = t.words[of], t.same[i] && t.same[of]
			if t.source[of] < 0 {
				t.source[i] = -1
			}
		}
	}
	return t
}

// continueIDs derives the ids of target column i from an earlier conversion, if it can.
func (t *Terms) continueIDs(earlier *Terms, i int) bool {
	c := &t.to.Columns[i]
	if earlier == nil || earlier.from != t.from || c.Kind != ID || i >= len(earlier.source) ||
		earlier.source[i] != t.source[i] ||
		!StartsWith(c.Categories, earlier.to.Columns[i].Categories) {
		return false
	}
	unlisted := earlier.unlisted[i]
	if unlisted == nil {
		unlisted = map[string]int{}
		for k, id := range earlier.words[i] {
			if math.IsNaN(id) {
				unlisted[Composed(t.from.Columns[t.source[i]].Categories[k])] = k
			}
		}
	}
	if t.unlisted == nil {
		t.unlisted = map[int]map[string]int{}
	}
	t.unlisted[i] = unlisted
	t.words[i] = earlier.words[i]
	for at := len(earlier.to.Columns[i].Categories); at < len(c.Categories); at++ {
		if k, found := unlisted[Composed(c.Categories[at])]; found {
			if &t.words[i][0] == &earlier.words[i][0] {
				t.words[i] = slices.Clone(t.words[i])
			}
			t.words[i][k] = float64(at + 1)
		}
	}
	return true
}

// Confining returns a conversion that restricts rows to the categories and ranges of schema s. It
// is meant for the rows of a table that was created with s. Later imports may have given that table
// more categories or wider ranges than s has.
func Confining(s *Schema) *Terms {
	growing := *s
	growing.Grow = true
	t := NewTerms(&growing, s)
	for i := range s.Columns {
		t.same[i] = !slices.Contains([]Kind{Numeric, Category, ID, Sequence}, s.Columns[i].Kind)
	}
	return t
}

// Alike reports whether values can be converted between the two columns.
func (c *Column) Alike(other *Column) bool {
	if c.Kind == other.Kind && (c.KeepsText() || other.KeepsText() || KeepsID(c) || KeepsID(other)) {
		return true
	}
	meaning := func(c Column) Column {
		c.Required, c.LongTail, c.Key, c.Open, c.Length = false, false, false, false, 0
		// Ignore the column's range, unless it holds hashed ids. Their hash values depend on the
		// range.
		if !c.Hashed {
			c.Min, c.Max = 0, 0
		}
		return c
	}
	return c.named() == other.named() && sameEssence(meaning(*c), meaning(*other))
}

// valuesOf returns the number that encodes each of the given categories or string ids in this
// column. The number is NaN for any that the column does not list.
func (c *Column) valuesOf(words []string) (values []float64) {
	known := c.words()
	values = slices.Grow(values, len(words))
	for _, word := range words {
		value, has := known[Composed(word)]
		if !has {
			value = math.NaN()
		}
		values = append(values, value)
	}
	return values
}

// respell matches a table's categories (`words`) to the categories of column c, ignoring case and
// whitespace. If words[i] has a match, respell sets values[i] to the index of that match in c.
//
// Column c may list several spellings of a category. The method then picks the first, even if a
// later one matches exactly. This makes the result independent of which spelling the table happened
// to import first.
//
// There is one exception. If the table also lists several spellings of the category, exact matches
// are kept.
func (c *Column) respell(from *Schema, words []string, values []float64) {
	first, variants := map[string]float64{}, map[string]int{}
	for i, word := range slices.Backward(c.Categories) {
		first[FoldedIn(from, word)] = float64(i)
	}
	for _, word := range words {
		variants[FoldedIn(from, word)]++
	}
	for i, word := range words {
		folded := FoldedIn(from, word)
		if x, has := first[folded]; has && (variants[folded] == 1 || math.IsNaN(values[i])) {
			values[i] = x
		}
	}
}

// Related reports whether the source and target schemas are versions of the same data set. They
// must have the same Name, Unit and Label, and every column that they share must be convertible.
func (t *Terms) Related() bool {
	for i, k := range t.source {
		if k < 0 && t.from.column(t.to.Columns[i].Name) >= 0 {
			return false
		}
	}
	return t.from.Name == t.to.Name && t.from.Unit == t.to.Unit && t.from.Label == t.to.Label
}

// Keep reports whether every valid row is still valid after conversion. It returns false if a
// converted row could lack a value that the target schema requires.
func (t *Terms) Keep() bool {
	for i, k := range t.source {
		c := &t.to.Columns[i]
		if k >= 0 && !t.same[i] && t.from.Columns[k].Buckets > 0 &&
			(t.to.passesText(c) || !c.readsHashesOf(&t.from.Columns[k])) {
			return false
		}
		if t.same[i] || !c.Required && c.Name != t.to.Label {
			continue
		}
		if k < 0 {
			return false
		}
		from := &t.from.Columns[k]
		if c.Required && !from.Required && from.Name != t.from.Label || !t.takesAll(i, from) {
			return false
		}
	}
	return true
}

// takesAll reports whether target column i can represent every value of its source column.
func (t *Terms) takesAll(i int, from *Column) bool {
	switch c := &t.to.Columns[i]; {
	case t.words[i] != nil:
		return !slices.ContainsFunc(t.words[i], math.IsNaN)
	case c.Kind == Numeric && t.from.Grow:
		return true
	// The source column stores whole texts, but the target stores only hashes of their words. A
	// text that has no words would therefore become a missing value.
	case from.KeepsText() && !c.KeepsText():
		return false
	default:
		return c.Min <= from.Min && c.Max >= from.Max
	}
}

// Convert converts a row of the source schema to a new row of the target schema. Values that the
// target does not accept and columns that the source lacks become missing, even if they are
// required. Unknown ids are removed from sequences.
func (t *Terms) Convert(row Row) Row {
	out := make(Row, t.places[len(t.source)])
	t.Into(out, row)
	return out
}

// Into converts a valid row as Convert does, but writes the result to `out` instead of allocating a
// new row. `out` must have the length of a target row and must not overlap the input row.
//
// It returns false if the label or a required value is missing. It also returns false if the target
// schema needs a text but the row stores only the text's hashed n-grams.
func (t *Terms) Into(out, row Row) (valid bool) {
	valid = true
	for i := 0; i < len(t.source); i++ {
		k, first := t.source[i], i
		if t.same[i] { // copy a run of unchanged columns in one step
			for i+1 < len(t.source) && t.same[i+1] && t.source[i+1] == t.source[i]+1 {
				i++
			}
			copy(out[t.places[first]:t.places[i+1]], row[t.fromPlaces[k]:])
			continue
		}
		var values []float64
		if k >= 0 {
			values = row[t.fromPlaces[k]:t.fromPlaces[k+1]]
		}
		c, into := &t.to.Columns[i], out[t.places[i]:t.places[i+1]]
		if k < 0 && c.FromHistory { // the node computes it later
			into[0] = math.NaN()
			continue
		}
		clear(into)
		if c.Kind == Text && k >= 0 {
			valid = c.convertText(&t.from.Columns[k], values, into) && valid &&
				!(t.to.passesText(c) && textvalue.FormOf(values) == textvalue.Hashes)
		} else {
			t.convert(i, values, into)
		}
		valid = valid && c.check(into, c.Name == t.to.Label) == nil
	}
	return valid
}

// Put is like Convert but modifies row in place. It returns false if the schemas' rows differ in
// length, or if the converted row lacks the label or a required value.
func (t *Terms) Put(row Row) bool {
	if len(row) != t.places[len(t.source)] || len(row) != t.fromPlaces[len(t.from.Columns)] {
		return false
	}
	copy(row, t.Convert(row))
	return t.to.Check(row) == nil
}

// convert converts a source column's values for target column i. It writes the result to the slice
// `into`, which must be zeroed. `values` is nil if the source schema has no matching column.
func (t *Terms) convert(i int, values, into []float64) {
	switch c := &t.to.Columns[i]; {
	// This case is reached only if the source schema lacks the text column. There is nothing to
	// write, because the output is already zeroed, and zeros represent a missing text.
	case c.Kind == Text:
	case c.Kind == Sequence:
		free := len(into)
		for _, id := range slices.Backward(values) {
			if id = t.word(i, id, 1); id >= 1 && id <= c.Max && free > 0 {
				free--
				into[free] = id
			}
		}
	case values == nil:
		setMissing(into)
	case c.Kind == Key: // only one of the columns keeps its ids
		setMissing(into[copy(into, values):])
	default:
		into[0] = t.word(i, values[0], c.firstWord())
		if c.Kind == Numeric && t.from.Grow {
			into[0] = min(max(into[0], c.Min), c.Max) // a missing value (NaN) stays NaN
		}
		if (c.Kind == Numeric || c.Kind == ID) && (into[0] < c.Min || into[0] > c.Max) {
			into[0] = math.NaN()
		}
	}
}

// word translates x, the number of a category or listed id in the source schema, to its number in
// target column i. `first` is the lowest number in the source schema: 0 for categories and 1 for
// ids. If the column has no categories or listed ids, x is returned unchanged.
func (t *Terms) word(i int, x, first float64) float64 {
	switch words := t.words[i]; {
	case words == nil:
		return x
	case x >= first && x-first < float64(len(words)):
		return words[int(x-first)]
	}
	return math.NaN()
}
