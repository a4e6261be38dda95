// Package growth extends a table's schema with the new categories, ids and value ranges found in
// imported rows. File readers pass values through a [Growth], which [New] creates. Only the node's
// own schema grows; a job's schema never does.
//
// Package model/data re-exports this package's types as aliases. Their exported methods and fields
// are therefore part of choir's public API.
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

// Growth holds a copy of a schema. If the schema's Grow field is set, Growth adds new categories,
// ids and value ranges to the copy as values are read. Categories are only appended and ranges only
// widen, so earlier rows stay valid. A Growth is not safe for concurrent use.
//
//	g := growth.New(schema)
//	_, err := readers.CSV{Growth: g}.Read(file, "monday.csv", schema, each)
//	schema = g.Schema() // all rows fit it
type Growth struct {
	from, schema *schemas.Schema
	places       []int
	// features caches the schema's number of features. It is 0 if that number must be recomputed.
	features int
	// indexes holds, by column, the indexes of `from` that g has taken from the vocabularies.
	vocabularies *Vocabularies
	indexes      []*index
	// added finds the words that g has added to each column. It is nil for the other columns.
	added    []*spellings
	finished bool // others may be using the schema
	// scans counts the linear searches that lookUp has made instead of building an index.
	scans int
	// `unknown` holds a count for each column. It is the number of values that were read as missing
	// because they could not be added to the schema.
	unknown []int
	// nulls records, for each column, the words such as None that were read as missing values.
	nulls []nullWords
	// nullInRow is true if the current row contains a word such as None that is not yet counted in
	// nulls.
	nullInRow bool
	// changes is an undo log of the schema changes made for the current row.
	changes []change
	grown   bool // a committed row has extended the schema
	// absent holds the indexes of the columns that the most recent row lacked.
	absent []int
}

// change is an undo record: the state of column k before a value was read into it.
type change struct {
	k       int
	was     schemas.Column
	unknown bool // the value was read as missing; the column did not change
}

// nullWords counts words such as "None" that were read as missing values in one column, because
// they are not in its vocabulary. These words are reported to the user, because they may be real
// categories. They are not tracked as schema changes, because file readers accept them even if the
// schema cannot grow.
type nullWords struct {
	count int
	first []string // the first few distinct words
	// pending is the word found in the current row, if any. It is counted once the row is accepted.
	pending string
}

// ErrStrict is wrapped by errors about rows that would be accepted if the schema had Grow set. Only
// readers that were given a Growth return it.
var ErrStrict = errors.New("the schema does not have grow: true")

// New returns a Growth that starts from s, which must be valid. It never modifies s.
func New(s *schemas.Schema) *Growth { return new(Vocabularies).growth(s) }

// NewShared is like New, but shares the vocabularies with the table's other writers.
func NewShared(s *schemas.Schema, v *Vocabularies) *Growth {
	g := v.growth(s)
	g.scans = maxScans // the indexes will be used again
	return g
}

func (v *Vocabularies) growth(s *schemas.Schema) *Growth {
	own := *s
	own.Columns = slices.Clone(s.Columns)
	for k := range own.Columns {
		own.Columns[k].Categories = slices.Clip(own.Columns[k].Categories)
	}
	n := len(s.Columns)
	return &Growth{from: s, schema: &own, places: schemas.Places(s), vocabularies: v,
		indexes: make([]*index, n), added: make([]*spellings, n), unknown: make([]int, n),
		nulls: make([]nullWords, n)}
}

// Finish validates the grown schema. g must read no values afterwards.
func Finish(g *Growth) error {
	g.finished = true
	for k := range g.schema.Columns {
		g.vocabularies.keepSpare(&g.schema.Columns[k])
	}
	return schemas.ValidateGrown(g.schema, g.from)
}

// Discard lets the table's next writer overwrite the words that g has added, so that it need not
// copy the lists. It does nothing after Finish. Otherwise g and its schema must not be used again.
func Discard(g *Growth) {
	for k := range g.added {
		if g.added[k] != nil && !g.finished {
			g.vocabularies.returnSpare(&g.schema.Columns[k], &g.from.Columns[k])
			g.added[k] = nil
		}
	}
}

// StartedFrom reports whether g started from s itself, so that its rows need no Rebase.
func StartedFrom(g *Growth, s *schemas.Schema) bool { return g.from == s }

// Schema returns the growing schema. It changes in place while values are read.
func (g *Growth) Schema() *schemas.Schema { return g.schema }

// Changed reports whether the schema has grown.
func (g *Growth) Changed() bool {
	return g.grown || slices.ContainsFunc(g.changes, func(s change) bool { return !s.unknown })
}

// Absent returns the indexes of the columns that were absent from the row that the reader delivered
// last. A column with an empty field is not absent. The result is valid until the next row.
func (g *Growth) Absent() []int { return g.absent }

// Set parses the decoded JSON value v into the named column of row, which must be a row of Schema.
// It extends the schema if necessary.
func (g *Growth) Set(row schemas.Row, column string, v any) error {
	k := schemas.ColumnIndex(g.schema, column)
	if k < 0 || len(row) != g.places[len(g.schema.Columns)] {
		return fmt.Errorf("cannot set column %s: the column or the row does not belong to schema %s",
			schemas.Quoted(column),
			g.schema.Name)
	}
	v, err := schemas.InRow(g.schema, k, row, v)
	if err != nil {
		return err
	}
	defer g.commit()
	return g.read(k, v, row[g.places[k]:g.places[k+1]])
}

// commit keeps the changes made for the current row.
func (g *Growth) commit() {
	g.endNulls(true)
	if len(g.changes) > 0 {
		g.grown, g.changes = g.Changed(), g.changes[:0]
	}
}

// endNulls is called at the end of a row. It clears the list of the row's words, such as "None",
// that were read as missing values. If the argument is true, those words are first counted in each
// column's total.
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

// rollback undoes all changes since the last commit.
func (g *Growth) rollback() {
	g.endNulls(false)
	for _, s := range slices.Backward(g.changes) {
		c := &g.schema.Columns[s.k]
		if s.unknown {
			g.unknown[s.k]--
		}
		for _, word := range c.Categories[len(s.was.Categories):] {
			if schemas.Folds(g.schema, c) {
				delete(g.added[s.k].others, schemas.FoldedIn(g.schema, word))
			}
			g.features = 0
		}
		// Restore the column, but reuse the current slice of categories, so that the next append
		// can use its spare capacity.
		spare := c.Categories[:len(s.was.Categories)]
		*c = s.was
		c.Categories = spare
	}
	g.changes = g.changes[:0]
}

// edit saves column k for rollback and returns it for modification.
func (g *Growth) edit(k int) *schemas.Column {
	g.changes = append(g.changes, change{k: k, was: g.schema.Columns[k]})
	return &g.schema.Columns[k]
}

// lists reports whether column k has a list of categories or ids that may grow.
func (g *Growth) lists(k int) bool {
	c := &g.schema.Columns[k]
	return g.schema.Grow && len(c.Categories) > 0 && c.Part == ""
}

// read parses a string or JSON value for column k and stores the result in `into`.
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

// wordIn returns a JSON value as the text of a category or id.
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

const maxScans = 16

// lookUp returns the number that represents a text in column k. It needs an index only after a few
// lookups, because indexing a long list costs far more than reading one row.
func (g *Growth) lookUp(k int, text string) (x float64, known bool) {
	c := &g.from.Columns[k]
	if added := g.added[k]; added != nil {
		if i := added.find(g.schema.Columns[k].Categories, text); i >= 0 {
			return valueOf(c, i), true
		}
	}
	if g.indexes[k] == nil {
		if g.scans < maxScans && !schemas.Folds(g.from, c) {
			g.scans++
			return scan(c, text)
		}
		g.indexes[k] = g.vocabularies.indexOf(g.from, c)
	}
	i := g.indexes[k].find(c.Categories, text)
	return valueOf(c, i), i >= 0
}

func scan(c *schemas.Column, text string) (x float64, known bool) {
	i := slices.Index(c.Categories, text)
	if i < 0 {
		i = slices.IndexFunc(c.Categories,
			func(word string) bool { return schemas.Composed(word) == text })
	}
	return valueOf(c, i), i >= 0
}

// valueOf returns the number that represents the i-th word of a column's vocabulary in a row.
// Categories are numbered from 0, and ids from 1.
func valueOf(c *schemas.Column, i int) float64 {
	if c.Kind == schemas.ID {
		i++
	}
	return float64(i)
}

// word returns the number that represents a category or id in column k, which must have a
// vocabulary. The text must already be trimmed. An unknown text is added to the vocabulary if
// possible.
func (g *Growth) word(k int, text string) (float64, error) {
	const short = 8 // up to this length, a linear search is faster than a map
	if schemas.IsPlaceholder(text) {
		return 0, errors.New("the value starts with a character that Unicode reserves; remove it")
	}
	c := &g.schema.Columns[k]
	if len(c.Categories) <= short {
		if i := slices.Index(c.Categories, text); i >= 0 {
			return valueOf(c, i), nil
		}
	}
	x, known := g.lookUp(k, text)
	if known {
		return x, nil
	}
	// Text that is not valid UTF-8 is never added to the vocabulary. It may still match a known
	// word when it is decoded as Windows-1252.
	if !utf8.ValidString(text) {
		var into [1]float64
		err := schemas.FromText(c, text, into[:])
		return into[0], withoutPlaceholders(c, text, err)
	}
	folded := func(word string) string { return schemas.FoldedWord(c, word) }
	for _, normalise := range [...]func(string) string{schemas.Composed, folded} {
		if plain := normalise(text); !known && plain != text {
			text = plain
			x, known = g.lookUp(k, text)
		}
	}
	if !known && schemas.Folds(g.schema, c) {
		x, known = g.lookUp(k, schemas.FoldedIn(g.schema, text))
	}
	// Older tables list a number as it was first written.
	for _, spelling := range [...]schemas.Spelling{schemas.WithPoint, schemas.WithComma} {
		if !known && schemas.IsInteger(text) {
			x, known = g.lookUp(k, spelling.Of(text))
		}
	}
	switch {
	case known:
		return x, nil
	case schemas.IsMissingWord(text) && c.Name == g.schema.Label && g.schema.Problem() == schemas.Events:
		return math.NaN(), nil
	case schemas.IsMissingWord(text) && c.Name == g.schema.Label:
		return math.NaN(), checkNoOutcome(c, text)
	case schemas.IsMissingWord(text) && !c.Required:
		g.nulls[k].pending, g.nullInRow = text, true
		return math.NaN(), nil
	case len(text) < g.maxWordBytes(c) && g.capacity(c) > 0:
		return g.add(k, text), nil
	case schemas.IsOptional(g.schema, c):
		return g.countUnknown(k), nil
	case len(text) >= g.maxWordBytes(c):
		return 0, fmt.Errorf("%s is %d bytes long, which is too long for a new category or id",
			schemas.Quoted(text),
			len(text))
	}
	return 0, fmt.Errorf("%s is not one of the column's %d values, and the column has reached its "+
		"limit of distinct values",
		schemas.Quoted(text), len(schemas.WithoutPlaceholders(c.Categories)))
}

// maxWordBytes limits the length of a column's new values. A label's limit is higher, because a
// draft may have withheld an item with a long title, whose rows must still be stored.
func (g *Growth) maxWordBytes(c *schemas.Column) int {
	if c.Name == g.schema.Label {
		return 4 * schemas.MaxWordBytes
	}
	return schemas.MaxWordBytes
}

// withoutPlaceholders rewrites the error for a value v that column c rejected. The column may
// contain placeholders for removed categories, and the new error does not show them to the user.
func withoutPlaceholders(c *schemas.Column, v any, err error) error {
	if err == nil || !slices.ContainsFunc(c.Categories, schemas.IsPlaceholder) {
		return err
	}
	shown := *c
	shown.Categories = schemas.WithoutPlaceholders(c.Categories)
	return cmp.Or(schemas.FromJSON(&shown, v, make([]float64, 1)), err)
}

// checkNoOutcome handles a word such as "None" that is not one of the label's categories. It
// returns nil if the word clearly means a missing label, and an error if it could be a new class.
// Guessing wrongly would either drop a class or train on rows that have no label yet.
func checkNoOutcome(label *schemas.Column, word string) error {
	switch strings.ToUpper(word) {
	// Only software writes these words, so they always mean a missing label.
	case "NULL", `\N`, "NAN", "#N/A":
		return nil
	// These words mean a missing label if all existing classes are numbers. Schema inference uses
	// the same rule.
	case "NA", "N/A":
		if !slices.ContainsFunc(label.Categories, isNoNumber) {
			return nil
		}
	}
	return fmt.Errorf("%s could be a new class or a missing label; if it is a class, add it to the "+
		"label's categories", schemas.Quoted(word))
}

// isNoNumber reports whether a class name is not numeric: it contains no digit, or it contains
// letters other than an exponent marker.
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

// capacity returns how many more entries fit in a column's vocabulary.
func (g *Growth) capacity(c *schemas.Column) int {
	if c.Kind == schemas.ID {
		return schemas.MaxListed(g.schema, c) - len(c.Categories)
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

// add appends a word to the vocabulary of column k, and returns the number that represents the word
// in a row.
func (g *Growth) add(k int, word string) float64 {
	c := g.edit(k)
	at := len(c.Categories)
	x := valueOf(c, at)
	word = strings.Clone(word)
	if g.added[k] == nil {
		g.added[k] = &spellings{}
		g.vocabularies.takeSpare(c)
	}
	if schemas.Folds(g.schema, c) {
		word = strings.Join(strings.Fields(word), " ")
	}
	c.Categories = append(c.Categories, word)
	g.added[k].add(c.Categories, at, word)
	if schemas.Folds(g.schema, c) {
		g.added[k].add(c.Categories, at, schemas.FoldedIn(g.schema, word))
	}
	if c.Kind == schemas.ID {
		c.Max = x
		g.raiseHistories(c)
	} else if g.features > 0 && c.Name != g.schema.Label {
		g.features++
	}
	return x
}

// raiseHistories is called when the maximum id of a column has grown. It applies the new maximum to
// every sequence column that holds a history of those ids.
func (g *Growth) raiseHistories(of *schemas.Column) {
	for k := range g.schema.Columns {
		if c := &g.schema.Columns[k]; c.Kind == schemas.Sequence && c.Of == of.Name &&
			c.Max < of.Max {
			g.edit(k).Max = of.Max
		}
	}
}

// widen retries a value that column k has rejected, and widens the column's range if that makes the
// value valid. It reports whether the value was accepted.
func (g *Growth) widen(k int, v any, into []float64) bool {
	c := g.schema.Columns[k]
	switch {
	case !g.schema.Grow, schemas.Named(&c), c.Of != "":
		return false
	case g.schema.Image != nil && schemas.FillsPixel(g.schema, k):
		return false
	// A column that was inferred to be boolean may really be a count whose values were all 0 or 1
	// so far. If the column is optional, treat larger integers as missing instead of rejecting the
	// row.
	case c.Kind == schemas.Boolean:
		count := schemas.Column{Kind: schemas.ID, Min: 2, Max: schemas.MaxID, Required: true}
		if !schemas.IsOptional(g.schema, &c) || schemas.FromJSON(&count, v, into) != nil {
			return false
		}
		into[0] = g.countUnknown(k)
		return true
	case c.Kind == schemas.Numeric && c.Key:
		c.Min, c.Max = -1<<52, 1<<52
	case c.Kind == schemas.Numeric:
		// Allow any value that fits comfortably in float32, the type of the model's inputs.
		c.Min, c.Max = -math.MaxFloat32/4, math.MaxFloat32/4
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

// cover widens the range of column k to round numbers that enclose the given values.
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
			// The LongTail option transforms values with log(1+x), so turn it off if the range now
			// includes negative values. This changes only the table's schema, not the schemas of
			// jobs.
			c.LongTail = c.LongTail && c.Min >= 0
		case x < c.Min && c.Kind == schemas.ID:
			g.edit(k).Min = 1
		}
	}
}

// Rebase transfers rows that g has already read to a different starting schema. Use it if some of
// those rows were dropped, or if the original schema has gained or lost categories in the meantime.
//
// It returns a new Growth that starts from the given schema, and a function to call for each row
// that is kept. That function converts the row in place, and extends the new Growth with the row's
// values.
func (g *Growth) Rebase(
	onto *schemas.Schema,
) (next *Growth, adopt func(schemas.Row) error, err error) {
	if onto != g.from && !succeeds(onto, g.from) {
		return nil, nil, errors.New("the schema was changed concurrently")
	}
	next = g.vocabularies.growth(onto)
	next.scans = g.scans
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

// Outdated reports whether the schema `later` has replaced one of g's initial categories with a
// placeholder, or renumbered the items. `later` is a newer version of the schema that g started
// from. If the result is true, the rows that g has read must be converted with Rebase, even if
// those rows added nothing to the schema.
func (g *Growth) Outdated(later *schemas.Schema) bool {
	return later != g.from && g.from.Grow && !slices.EqualFunc(later.Columns, g.from.Columns,
		func(c, was schemas.Column) bool {
			return schemas.StartsWith(c.Categories, was.Categories)
		})
}

// succeeds reports whether s could be a later version of the schema `old`. A table's items may have
// been renumbered, so their lists are not compared.
func succeeds(s, old *schemas.Schema) bool {
	items := schemas.ListsAllItems(s) && schemas.ListsAllItems(old)
	return s.Grow == old.Grow && s.Label == old.Label &&
		slices.EqualFunc(s.Columns, old.Columns, func(c, was schemas.Column) bool {
			if items && schemas.HoldsItems(s, &c) {
				c.Categories = was.Categories
				c.Max = was.Max
			}
			return extends(c, was)
		})
}

// extends reports whether column c could be a later version of the column `was`. It allows only
// differences that result from adding or removing rows, such as new categories or a wider range.
func extends(c, was schemas.Column) bool {
	if !c.Hashed && continues(c.Categories, was.Categories) {
		c.Categories, c.LongTail = was.Categories, was.LongTail
		c.Min, c.Max = max(c.Min, was.Min), min(c.Max, was.Max)
	}
	// Ignore a difference in the time zone, because a table's zone is set when its first rows are
	// imported.
	c.Zone = was.Zone
	return reflect.DeepEqual(c, was)
}

// continues reports whether a list starts with the old words, or with placeholders for them.
func continues(list, old []string) bool {
	same := func(word, was string) bool { return word == was || schemas.IsPlaceholder(word) }
	return schemas.StartsWith(list, old) ||
		len(old) <= len(list) && slices.EqualFunc(list[:len(old)], old, same)
}

// adopt converts the values of column k in place, from their encoding in the schema `from` to their
// encoding in g's schema.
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
		// Convert only values that refer to a word of the vocabulary. Missing values stay as they
		// are.
		if at := x - valueOf(of, 0); at >= 0 && err == nil {
			values[i], err = g.word(k, of.Categories[int(at)])
		}
	}
	if c.Kind == schemas.Sequence && slices.ContainsFunc(values, math.IsNaN) {
		// The conversion turned an id in this sequence into a missing value. Clear the whole
		// sequence; it is rebuilt later from the table's rows.
		clear(values)
	}
	return err
}

// strictError is called when column k has rejected the value v with the error err. It checks
// whether v would be accepted if the schema's Grow field were set. If so, it returns an error that
// also matches ErrStrict. Otherwise it returns err.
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
