package schemas

import (
	"math"
	"reflect"
	"slices"

	"choir.example/internal/data/textvalue"
)

// Terms converts rows from one schema to another. It matches columns, categories and listed ids by
// name, so their order does not matter. It is safe for concurrent use.
//
// If Grow is set in the source schema, the source's ranges and categories come from imported data,
// so conversion is more lenient. Numbers are clamped to the target's range, as in a prediction, and
// categories are matched regardless of case and whitespace.
type Terms struct {
	from, to           *Schema
	fromPlaces, places []int
	// The following slices are indexed by target column.
	source []int // index of the matching source column, or -1
	// words[i][k] is the number that encodes the source's category k in target column i. words[i]
	// is nil if the column has no categories.
	words [][]float64
	same  []bool // whether values can be copied unchanged
}

// NewTerms returns the conversion from one schema to another.
func NewTerms(from, to *Schema) *Terms {
	t := &Terms{from: from, to: to, fromPlaces: from.places(), places: to.places(),
		source: make([]int, len(to.Columns)), words: make([][]float64, len(to.Columns)),
		same: make([]bool, len(to.Columns))}
	for i := range to.Columns {
		c := &to.Columns[i]
		t.source[i] = -1
		if k := from.column(c.Name); k >= 0 && c.Alike(&from.Columns[k]) {
			t.source[i], t.words[i] = k, c.valuesOf(from.Columns[k].Categories)
			t.same[i] = c.same(&from.Columns[k]) && !to.passesText(c)
			if from.Grow && Folds(from, &from.Columns[k]) && !t.same[i] {
				c.respell(from.Columns[k].Categories, t.words[i])
			}
		}
	}
	for i := range to.Columns {
		// A history column lists earlier values of an id column, so it uses that column's id
		// mapping.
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

// Confining returns a conversion that restricts rows to the categories and ranges of s. Use it for
// rows of a table whose schema started as s and may since have gained categories or wider ranges.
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
	if c.Kind == other.Kind && (c.KeepsText() || other.KeepsText()) {
		return true
	}
	meaning := func(c Column) Column {
		c = essence(c)
		c.Required, c.LongTail, c.Key, c.Open, c.Length = false, false, false, false, 0
		// Ignore differences in range, except for hashed ids, because the hash values depend on the
		// range.
		if !c.Hashed {
			c.Min, c.Max = 0, 0
		}
		return c
	}
	return c.named() == other.named() && reflect.DeepEqual(meaning(*c), meaning(*other))
}

// valuesOf returns the number that encodes each of the given categories or string ids in this
// column. The number is NaN for any that the column does not list.
func (c *Column) valuesOf(words []string) (values []float64) {
	known := c.words()
	for _, word := range words {
		value, has := known[Composed(word)]
		if !has {
			value = math.NaN()
		}
		values = append(values, value)
	}
	return values
}

// respell matches the categories of a growing table to those of column c, ignoring case and
// whitespace. If words[i] has a match, it sets values[i] to the index of that match in c.
//
// A table lists whichever spelling of a category it happened to import first, and this must not
// affect how later rows are converted. So respell picks the first matching spelling in c, even if a
// later one matches exactly. The exception is a table that lists several spellings of one category,
// which only a user can configure. In that case exact matches are kept.
func (c *Column) respell(words []string, values []float64) {
	first, variants := map[string]float64{}, map[string]int{}
	for i, word := range slices.Backward(c.Categories) {
		first[Folded(word)] = float64(i)
	}
	for _, word := range words {
		variants[Folded(word)]++
	}
	for i, word := range words {
		folded := Folded(word)
		if x, has := first[folded]; has && (variants[folded] == 1 || math.IsNaN(values[i])) {
			values[i] = x
		}
	}
}

// Related reports whether the two schemas are versions of the same data set: they have the same
// name, unit and label, and all columns that they share can be converted.
func (t *Terms) Related() bool {
	for i, k := range t.source {
		if k < 0 && t.from.column(t.to.Columns[i].Name) >= 0 {
			return false
		}
	}
	return t.from.Name == t.to.Name && t.from.Unit == t.to.Unit && t.from.Label == t.to.Label
}

// Keep reports whether the conversion keeps every row valid, meaning that no converted row can lack
// a value that the target schema requires.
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
	// The target hashes the words of each text. A stored text without words would become a missing
	// value.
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

// Into is like Convert for a valid row, but writes the result to the out slice instead of
// allocating. That slice must have the length of a target row and must not overlap the input row.
//
// Into returns false if the label or a required value is missing. It also returns false if the
// target schema needs a text but the row stores only its hashed n-grams.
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

// convert converts the source values for target column i. It writes the result to the into slice,
// which must be zeroed. The values argument is nil if the source schema has no matching column.
func (t *Terms) convert(i int, values, into []float64) {
	switch c := &t.to.Columns[i]; {
	// A text column gets here only if the source schema lacks it. The output is already zeroed,
	// which means a missing text.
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

// word translates x, the number of a category or listed id, from the source schema to target column
// i. The last argument is the number of the source's first entry: 0 for categories and 1 for ids.
// If the column has no categories or listed ids, x is returned unchanged.
func (t *Terms) word(i int, x, first float64) float64 {
	switch words := t.words[i]; {
	case words == nil:
		return x
	case x >= first && x-first < float64(len(words)):
		return words[int(x-first)]
	}
	return math.NaN()
}
