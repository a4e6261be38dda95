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
// A schema with Grow has whatever its rows brought. So the other schema decides more: a number
// beyond its range becomes the nearest end, as in a prediction, and its categories are found
// whatever their case and blanks.
type Terms struct {
	from, to           *Schema
	fromPlaces, places []int
	// by column of to:
	source []int       // the column of from with the same meaning, or -1
	words  [][]float64 // the new value for each word of the source; nil without words
	same   []bool      // whether the values stay as they are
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
		if c := &to.Columns[i]; c.gathered() { // a history holds the ids of another column
			of := to.column(c.Of)
			t.words[i], t.same[i] = t.words[of], t.same[i] && t.same[of]
			if t.source[of] < 0 {
				t.source[i] = -1
			}
		}
	}
	return t
}

// Confining returns the conversion to a schema from one that is still growing from it.
func Confining(s *Schema) *Terms {
	growing := *s
	growing.Grow = true
	t := NewTerms(&growing, s)
	for i := range s.Columns {
		t.same[i] = !slices.Contains([]Kind{Numeric, Category, ID, Sequence}, s.Columns[i].Kind)
	}
	return t
}

// Alike reports whether the values of two columns can be converted into each other.
func (c *Column) Alike(other *Column) bool {
	if c.Kind == other.Kind && (c.KeepsText() || other.KeepsText()) {
		return true
	}
	meaning := func(c Column) Column {
		c = essence(c)
		c.Required, c.LongTail, c.Key, c.Open, c.Length = false, false, false, false, 0
		if !c.Hashed { // hashes depend on the range
			c.Min, c.Max = 0, 0
		}
		return c
	}
	return c.named() == other.named() && reflect.DeepEqual(meaning(*c), meaning(*other))
}

// valuesOf returns the column's value for each word, NaN for an unknown one.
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

// respell gives the words of a growing table the values of the column's words in another spelling.
// The table's spelling is that of the first row, and must not decide what later rows do. So the
// column's first spelling wins, unless the table lists several, which only a person can have done.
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

// Related reports whether the schemas are versions of one data set: they have the same name, unit
// and label, and all columns that they share can be converted.
func (t *Terms) Related() bool {
	for i, k := range t.source {
		if k < 0 && t.from.column(t.to.Columns[i].Name) >= 0 {
			return false
		}
	}
	return t.from.Name == t.to.Name && t.from.Unit == t.to.Unit && t.from.Label == t.to.Label
}

// Keep reports whether every row stays valid: no row can lack a value that the other schema
// requires.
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

// takesAll reports whether column i has a value for each value of its source.
func (t *Terms) takesAll(i int, from *Column) bool {
	switch c := &t.to.Columns[i]; {
	case t.words[i] != nil:
		return !slices.ContainsFunc(t.words[i], math.IsNaN)
	case c.Kind == Numeric && t.from.Grow:
		return true
	case from.KeepsText() && !c.KeepsText(): // a text may have no word
		return false
	default:
		return c.Min <= from.Min && c.Max >= from.Max
	}
}

// Convert returns a row of the first schema as a new row of the second. Values that the second does
// not know, and columns that the first lacks, are missing, even if they are required. Unknown ids
// are removed from sequences.
func (t *Terms) Convert(row Row) Row {
	out := make(Row, t.places[len(t.source)])
	t.Into(out, row)
	return out
}

// Into is Convert for a valid row, without allocating. out has the length of the second schema's
// rows, and must not overlap row. It reports false if the label or a required value is missing,
// or if the row has hashes where the second schema needs the text.
func (t *Terms) Into(out, row Row) (valid bool) {
	valid = true
	for i := 0; i < len(t.source); i++ {
		k, first := t.source[i], i
		if t.same[i] { // with all unchanged neighbours at once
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

// Put is Convert in place, for schemas whose rows have the same length. It reports false if the
// label or a required value is missing afterwards.
func (t *Terms) Put(row Row) bool {
	if len(row) != t.places[len(t.source)] || len(row) != t.fromPlaces[len(t.from.Columns)] {
		return false
	}
	copy(row, t.Convert(row))
	return t.to.Check(row) == nil
}

// convert writes the values of column i into zeros. values is nil if the column has no source.
func (t *Terms) convert(i int, values, into []float64) {
	switch c := &t.to.Columns[i]; {
	case c.Kind == Text: // it has no source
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
			into[0] = min(max(into[0], c.Min), c.Max) // NaN stays
		}
		if (c.Kind == Numeric || c.Kind == ID) && (into[0] < c.Min || into[0] > c.Max) {
			into[0] = math.NaN()
		}
	}
}

// word converts a value of column i, whose words are numbered from first. Other values stay.
func (t *Terms) word(i int, x, first float64) float64 {
	switch words := t.words[i]; {
	case words == nil:
		return x
	case x >= first && x-first < float64(len(words)):
		return words[int(x-first)]
	}
	return math.NaN()
}
