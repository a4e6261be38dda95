// Package growth extends a table's schema by the new categories, ids and ranges that arrive with
// its rows. Growth stays on the node: a job's schema never grows.
//
// Package model/data has aliases of its types, so their exported methods and fields are public.
package growth

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
)

// Growth is a copy of a schema that takes new categories, ids and ranges from the values that are
// read into it, if the schema has Grow. Words are appended and ranges only widen, so earlier rows
// stay valid. It is not safe for concurrent use.
//
//	g := growth.New(schema)
//	_, err := readers.CSV{Growth: g}.Read(file, "monday.csv", schema, each)
//	schema = g.Schema() // all rows fit it
type Growth struct {
	from, schema *schemas.Schema
	places       []int
	features     int                  // of schema; 0 until a category is added
	words        []map[string]float64 // by column, made on demand; see index
	unknown      []int                // by column: values that count as missing
	nulls        []nullWords          // by column
	nullInRow    bool                 // whether any of them is pending
	changes      []change             // since keep
	grown        bool                 // before those steps
	absent       []int                // see Absent
}

// change is a column before it took a value.
type change struct {
	k       int
	was     schemas.Column
	unknown bool // the value counted as missing, and the column stayed
}

// nullWords counts the unlisted words of a column that were read as missing values, such as None.
// They may be categories, so they are reported. They are no steps: every reader takes them.
type nullWords struct {
	count   int
	first   []string // the first few spellings
	pending string   // of the present row
}

// ErrStrict is wrapped by errors about rows that a schema with Grow would take. Only readers that
// were given a Growth return it.
var ErrStrict = errors.New("the schema does not have grow: true")

// New starts from a valid schema, which it never changes.
func New(s *schemas.Schema) *Growth {
	own := *s
	own.Columns = slices.Clone(s.Columns)
	for k := range own.Columns {
		own.Columns[k].Categories = slices.Clip(own.Columns[k].Categories)
	}
	return &Growth{from: s, schema: &own, places: schemas.Places(s),
		words: make([]map[string]float64, len(s.Columns)), unknown: make([]int, len(s.Columns)),
		nulls: make([]nullWords, len(s.Columns))}
}

// Schema returns the growing schema. It changes in place while values are read.
func (g *Growth) Schema() *schemas.Schema { return g.schema }

// Changed reports whether the schema has grown.
func (g *Growth) Changed() bool {
	return g.grown || slices.ContainsFunc(g.changes, func(s change) bool { return !s.unknown })
}

// Absent returns the indexes of the columns that the row which a reader has just passed on did not
// have at all, as opposed to an empty field. It is valid until the next row.
func (g *Growth) Absent() []int { return g.absent }

// Set reads a value as JSON has it into a column of a row of Schema, which grows if need be.
func (g *Growth) Set(row schemas.Row, column string, v any) error {
	k := schemas.ColumnIndex(g.schema, column)
	if k < 0 || len(row) != g.places[len(g.schema.Columns)] {
		return fmt.Errorf("the row has no column %s of schema %s", schemas.Quoted(column),
			g.schema.Name)
	}
	defer g.commit()
	return g.read(k, v, row[g.places[k]:g.places[k+1]])
}

// commit ends a row that counts.
func (g *Growth) commit() {
	g.endNulls(true)
	if len(g.changes) > 0 {
		g.grown, g.changes = g.Changed(), g.changes[:0]
	}
}

// endNulls counts or forgets the words for missing values in the present row.
func (g *Growth) endNulls(counts bool) {
	const shown = 5
	for k := 0; g.nullInRow && k < len(g.nulls); k++ {
		n := &g.nulls[k]
		if counts && n.pending != "" {
			n.count++
			if len(n.first) < shown && !slices.Contains(n.first, n.pending) {
				n.first = append(n.first, strings.Clone(n.pending))
			}
		}
		n.pending = ""
	}
	g.nullInRow = false
}

// rollback takes back what was read since keep.
func (g *Growth) rollback() {
	g.endNulls(false)
	for _, s := range slices.Backward(g.changes) {
		c := &g.schema.Columns[s.k]
		if s.unknown {
			g.unknown[s.k]--
		}
		for _, word := range c.Categories[len(s.was.Categories):] {
			delete(g.words[s.k], word)
			if schemas.Folds(g.schema, c) {
				delete(g.words[s.k], schemas.Folded(word))
			}
			g.features = 0
		}
		spare := c.Categories[:len(s.was.Categories)] // so that the next word copies no list
		*c = s.was
		c.Categories = spare
	}
	g.changes = g.changes[:0]
}

// edit returns column k for an edit that undo can take back.
func (g *Growth) edit(k int) *schemas.Column {
	g.changes = append(g.changes, change{k: k, was: g.schema.Columns[k]})
	return &g.schema.Columns[k]
}

// lists reports whether column k has a list of words that may grow.
func (g *Growth) lists(k int) bool {
	c := &g.schema.Columns[k]
	return g.schema.Grow && len(c.Categories) > 0 && c.Part == ""
}

// read reads a text or a JSON value into the values of column k.
func (g *Growth) read(k int, v any, into []float64) (err error) {
	if text, is := wordIn(v); is && g.lists(k) {
		into[0], err = g.word(k, text)
		return err
	}
	if err = schemas.FromJSON(&g.schema.Columns[k], v, into); err != nil && g.widen(k, v, into) {
		return nil
	}
	return err
}

// wordIn returns the category or id that a value names.
func wordIn(v any) (text string, ok bool) {
	switch v := v.(type) {
	case string:
		text = strings.TrimSpace(v)
	case json.Number:
		if x, fits := jsonvalue.Number(string(v)).(float64); fits {
			return wordIn(x)
		}
		text = string(v)
	case float64:
		if !jsonvalue.IsInexactInteger(v) {
			text = strconv.FormatFloat(v, 'f', -1, 64)
		}
	}
	return text, text != ""
}

// index maps the words of column k to their values, and their folded forms if the column folds.
func (g *Growth) index(k int) map[string]float64 {
	if g.words[k] != nil {
		return g.words[k]
	}
	c := &g.schema.Columns[k]
	words := make(map[string]float64, len(c.Categories))
	if schemas.Folds(g.schema, c) {
		for i, word := range slices.Backward(c.Categories) { // the first of two spellings wins
			words[schemas.Folded(word)] = float64(i)
		}
	}
	for i, word := range c.Categories {
		words[schemas.Composed(word)] = valueOf(c, i)
	}
	g.words[k] = words
	return words
}

// valueOf returns the value of a column's word i.
func valueOf(c *schemas.Column, i int) float64 {
	if c.Kind == schemas.ID {
		i++
	}
	return float64(i)
}

// word returns the value of a trimmed text in a column that lists its words.
func (g *Growth) word(k int, text string) (float64, error) {
	const short = 8 // such a list is faster than a map
	if schemas.IsPlaceholder(text) {
		return 0, errors.New("the value starts with a character that Unicode reserves; remove it")
	}
	c := &g.schema.Columns[k]
	if len(c.Categories) <= short {
		if i := slices.Index(c.Categories, text); i >= 0 {
			return valueOf(c, i), nil
		}
	}
	words := g.index(k)
	if x, known := words[text]; known {
		return x, nil
	}
	if !utf8.ValidString(text) { // it may be a known word in Windows-1252, but is no new one
		var into [1]float64
		err := schemas.FromText(c, text, into[:])
		return into[0], withoutPlaceholders(c, text, err)
	}
	text = schemas.Composed(text)
	if x, known := words[text]; known {
		return x, nil
	}
	text = schemas.WithoutPoint(text)
	x, known := words[text]
	if !known && schemas.Folds(g.schema, c) {
		x, known = words[schemas.Folded(text)]
	}
	switch {
	case known:
		return x, nil
	case schemas.IsMissingWord(text) && c.Name == g.schema.Label:
		return math.NaN(), checkNoOutcome(c, text)
	case schemas.IsMissingWord(text) && !c.Required:
		g.nulls[k].pending, g.nullInRow = text, true
		return math.NaN(), nil
	case len(text) < schemas.MaxWordBytes && g.capacity(c) > 0:
		return g.add(k, text), nil
	case schemas.IsOptional(g.schema, c):
		return g.countUnknown(k), nil
	case len(text) >= schemas.MaxWordBytes:
		return 0, fmt.Errorf("%s has %d bytes, too many for a new value", schemas.Quoted(text),
			len(text))
	}
	return 0, fmt.Errorf("%s is not one of its %d values, and it can list no more",
		schemas.Quoted(text), len(schemas.WithoutPlaceholders(c.Categories)))
}

// withoutPlaceholders returns a column's error about a value without counting its placeholders as
// words.
func withoutPlaceholders(c *schemas.Column, v any, err error) error {
	if err == nil || !slices.ContainsFunc(c.Categories, schemas.IsPlaceholder) {
		return err
	}
	shown := *c
	shown.Categories = schemas.WithoutPlaceholders(c.Categories)
	return cmp.Or(schemas.FromJSON(&shown, v, make([]float64, 1)), err)
}

// checkNoOutcome returns an error if a label's unlisted word for a missing value may be a class. A
// guess would either lose the class or learn from open outcomes.
func checkNoOutcome(label *schemas.Column, word string) error {
	switch strings.ToUpper(word) {
	case "NULL", `\N`, "NAN", "#N/A": // only programs write these
		return nil
	case "NA", "N/A": // no class among numbers, as in a draft
		if !slices.ContainsFunc(label.Categories, isNoNumber) {
			return nil
		}
	}
	return fmt.Errorf("%s may be a new class or no outcome; if it is a class, add it to the "+
		"label's categories", schemas.Quoted(word))
}

// isNoNumber reports whether a class has letters, other than an exponent's, or no digit.
func isNoNumber(class string) bool {
	_, err := strconv.ParseFloat(class, 64)
	return err != nil && strings.ContainsFunc(class, unicode.IsLetter) ||
		!strings.ContainsAny(class, "0123456789")
}

func (g *Growth) countUnknown(k int) (missing float64) {
	g.changes = append(g.changes, change{k: k, was: g.schema.Columns[k], unknown: true})
	g.unknown[k]++
	return math.NaN()
}

// capacity returns how many more words a column may list.
func (g *Growth) capacity(c *schemas.Column) int {
	if c.Kind == schemas.ID {
		return schemas.MaxNames - len(c.Categories)
	}
	room := schemas.MaxCategories - len(c.Categories)
	if c.Name == g.schema.Label || g.schema.Image != nil {
		return room
	}
	if g.features == 0 {
		g.features = g.schema.Features()
	}
	return min(room, schemas.MaxFeatures-g.features)
}

// add appends a word to the list of column k, and returns its value.
func (g *Growth) add(k int, word string) float64 {
	c := g.edit(k)
	x, word := valueOf(c, len(c.Categories)), strings.Clone(word)
	if schemas.Folds(g.schema, c) {
		word = strings.Join(strings.Fields(word), " ")
		g.words[k][schemas.Folded(word)] = x
	}
	c.Categories, g.words[k][word] = append(c.Categories, word), x
	if c.Kind == schemas.ID {
		c.Max = x
		g.raiseHistories(c)
	} else if g.features > 0 && c.Name != g.schema.Label {
		g.features++
	}
	return x
}

// raiseHistories lets the histories of a column hold all its ids.
func (g *Growth) raiseHistories(of *schemas.Column) {
	for k := range g.schema.Columns {
		if c := &g.schema.Columns[k]; c.Kind == schemas.Sequence && c.Of == of.Name &&
			c.Max < of.Max {
			g.edit(k).Max = of.Max
		}
	}
}

// widen reads a value that column k has refused, if a wider range takes it. It reports whether it
// did.
func (g *Growth) widen(k int, v any, into []float64) bool {
	c := g.schema.Columns[k]
	switch {
	case !g.schema.Grow, schemas.Named(&c), c.Of != "":
		return false
	case g.schema.Image != nil && schemas.FillsPixel(g.schema, k):
		return false
	case c.Kind == schemas.Boolean: // a count that has only been 0 or 1 so far
		count := schemas.Column{Kind: schemas.ID, Min: 2, Max: schemas.MaxID, Required: true}
		if !schemas.IsOptional(g.schema, &c) || schemas.FromJSON(&count, v, into) != nil {
			return false
		}
		into[0] = g.countUnknown(k)
		return true
	case c.Kind == schemas.Numeric && c.Key:
		c.Min, c.Max = -1<<52, 1<<52
	case c.Kind == schemas.Numeric:
		c.Min, c.Max = -math.MaxFloat32/4, math.MaxFloat32/4 // inputs are float32
	case c.Kind == schemas.ID:
		c.Min, c.Max = min(c.Min, 1), schemas.MaxID
	case c.Kind == schemas.Sequence:
		c.Max = schemas.MaxID
	default:
		return false
	}
	if schemas.FromJSON(&c, v, into) != nil {
		return false
	}
	g.cover(k, into)
	return true
}

// cover widens the range of column k to round numbers beyond some values.
func (g *Growth) cover(k int, values []float64) {
	c, was := &g.schema.Columns[k], &g.from.Columns[k]
	for _, x := range values {
		switch {
		case x > c.Max && c.Kind == schemas.Numeric:
			_, g.edit(k).Max = schemas.PaddedRange(was.Min, x)
		case x > c.Max:
			g.edit(k).Max = min(schemas.RoundUp(x), schemas.MaxID)
			g.raiseHistories(c)
		case x < c.Min && c.Kind == schemas.Numeric:
			g.edit(k).Min, _ = schemas.PaddedRange(x, was.Max)
			c.LongTail = c.LongTail && c.Min >= 0 // jobs have their own
		case x < c.Min && c.Kind == schemas.ID:
			g.edit(k).Min = 1
		}
	}
}

// Rebase starts again from another schema, for rows that g has read: some of them may have been
// dropped since, and the first schema may have gained or lost words elsewhere. adopt converts such
// a row in place, and lets next take its values.
func (g *Growth) Rebase(
	onto *schemas.Schema,
) (next *Growth, adopt func(schemas.Row) error, err error) {
	if onto != g.from && (onto.Grow != g.from.Grow || onto.Label != g.from.Label ||
		!slices.EqualFunc(onto.Columns, g.from.Columns, extends)) {
		return nil, nil, errors.New("the schema has changed meanwhile")
	}
	next = New(onto)
	copy(next.unknown, g.unknown)
	copy(next.nulls, g.nulls)
	return next, func(row schemas.Row) error {
		defer next.commit()
		for k := range g.schema.Columns {
			if err := next.adopt(g.schema, k, row[g.places[k]:g.places[k+1]]); err != nil {
				return fmt.Errorf("column %s: %w", g.schema.Columns[k].Name, err)
			}
		}
		return nil
	}, nil
}

// Outdated reports whether a later form of the first schema has a placeholder for one of its
// words. Rows then need Rebase even if they brought nothing new.
func (g *Growth) Outdated(later *schemas.Schema) bool {
	return later != g.from && g.from.Grow && !slices.EqualFunc(later.Columns, g.from.Columns,
		func(c, was schemas.Column) bool {
			n := min(len(c.Categories), len(was.Categories))
			return slices.Equal(c.Categories[:n], was.Categories)
		})
}

// extends reports whether other rows, as they came and went, can have made one column of the other.
func extends(c, was schemas.Column) bool {
	n := len(was.Categories)
	if !c.Hashed && n <= len(c.Categories) && slices.EqualFunc(c.Categories[:n], was.Categories,
		func(word, old string) bool { return word == old || schemas.IsPlaceholder(word) }) {
		c.Categories, c.LongTail = was.Categories, was.LongTail
		c.Min, c.Max = max(c.Min, was.Min), min(c.Max, was.Max)
	}
	c.Zone = was.Zone // a table learns it from its first rows
	return reflect.DeepEqual(c, was)
}

// adopt converts the values of column k in a row of another schema.
func (g *Growth) adopt(from *schemas.Schema, k int, values []float64) (err error) {
	c := &from.Columns[k]
	if schemas.Gathered(c) {
		k = schemas.ColumnIndex(from, c.Of)
	}
	if !g.lists(k) {
		if c.Kind == schemas.Numeric || c.Kind == schemas.ID || c.Kind == schemas.Sequence {
			g.cover(k, slices.DeleteFunc(slices.Clone(values),
				func(x float64) bool { return x == 0 && c.Kind == schemas.Sequence }))
		}
		return nil
	}
	of := &from.Columns[k]
	for i, x := range values {
		if at := x - valueOf(of, 0); at >= 0 && err == nil { // not missing
			values[i], err = g.word(k, of.Categories[int(at)])
		}
	}
	if c.Kind == schemas.Sequence && slices.ContainsFunc(values, math.IsNaN) {
		clear(values) // it is gathered again from the rows
	}
	return err
}

// strictError is MarkStrict for the error about a value of column k, if growth would take the
// value.
func (g *Growth) strictError(k int, v any, err error) error {
	if g == nil || g.schema.Grow || err == nil {
		return err
	}
	g.schema.Grow = true
	accepted := g.read(k, v, make([]float64, g.places[k+1]-g.places[k])) == nil
	g.rollback()
	g.schema.Grow = false
	if !accepted {
		return err
	}
	return MarkStrict(g, err)
}
