package infer

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"unicode"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// One cell such as tbd must not cost a column of prices, nor one yse give the label a third class.
// The draft of a chain does not look at such cells. Their words become words for a missing value,
// which a table remembers. Where that would change other cells, their rows are left out.

const (
	rowsPerStray = 100 // a column has at most one stray in so many values, or a single one
	leastValues  = 10  // fewer do not show the kind of a column
	longestStray = 30  // bytes in a word for a missing value
)

// strays are the few cells of a file's column that are not of its kind.
type strays struct {
	column string
	want   string           // what they are not
	rows   map[string][]int // by word
	empty  map[string]bool  // the words that can stand for a missing value
}

// hideStrays observes files again without their strays. The schema may be nil.
func (c *chain) hideStrays(files []*export, s *schemas.Schema) error {
	c.match()
	for _, e := range files {
		var found []*strays
		for _, column := range c.shared {
			if o := column.in[slices.Index(c.shops, e)]; o != nil && !o.lists && o.mixed == "" {
				if one := c.straysOf(e, column, o, s); one != nil {
					found = append(found, one)
				}
			}
		}
		if found == nil {
			continue
		}
		e.hidden = found
		e.findEmpty()
		if err := c.observe(e); err != nil {
			return err
		}
	}
	return nil
}

// straysOf returns nil if a column has no strays, or too many.
func (c *chain) straysOf(e *export, column *shared, o *observed, s *schemas.Schema) *strays {
	h := o.header
	if o.values < leastValues || o.fits(schemas.Numeric) || o.fits(schemas.Time) || o.saysYesOrNo() ||
		sameName(o.name, c.want.NodesBy) {
		return nil
	}
	label := sameName(o.name, c.want.Label) || s != nil && sameName(o.name, s.Label) ||
		e.how.Positive != "" && o.hasWord(e.how.Positive) != ""
	names := !h.Measure && (h.Reference || h.ID || h.Item || h.Code || h.Person || h.Contact)
	found := e.unreadable(o, schemas.Time, "a date")
	if found == nil && !names { // 85123A is as good an id as 85123
		found = e.unreadable(o, schemas.Numeric, "a number")
	}
	if o.few() && (label || !names) {
		words := o.answered()
		if found == nil {
			found = e.others(o, "yes or no", schemas.IsBoolean)
		}
		slices.SortStableFunc(words, func(a, b string) int { return o.words[b] - o.words[a] })
		if found == nil && label && len(words) > 2 && o.words[words[2]] < rare(e.rows) {
			found = e.others(o, schemas.Quoted(words[0])+" or "+schemas.Quoted(words[1]),
				func(word string) bool { return word == words[0] || word == words[1] })
		}
	}
	if found == nil || found.usual(column) {
		return nil
	}
	return found
}

// usual reports whether one of the words is a class, as the column shows in some file.
func (s *strays) usual(column *shared) bool {
	for word := range s.rows {
		if slices.ContainsFunc(column.in, func(o *observed) bool {
			return o != nil && o.few() && o.words[word] > max(1, o.values/rowsPerStray)
		}) {
			return true
		}
	}
	return false
}

// unreadable returns the cells that an import would refuse in a column of numbers or times.
func (e *export) unreadable(o *observed, kind schemas.Kind, want string) *strays {
	probe, t, other := readers.NewParser(e.how).NewProbe(false), o.trial(kind), false
	found := e.others(o, want, func(text string) bool {
		var x [1]float64
		err := probe.Read(t.schema, text, x[:])
		other = other || code(text) && kind == schemas.Numeric ||
			kind == schemas.Time && schemas.ParseNumber(text, &x[0]) == nil
		return !other && (err == nil || probe.IsAmbiguous(text, err))
	})
	if other {
		return nil
	}
	return found
}

// others returns the cells of a column that do not fit; nil if there are none, or too many. Among
// many different values, words without digits may be more frequent.
func (e *export) others(o *observed, want string, fits func(string) bool) *strays {
	s := &strays{column: o.name, want: want, rows: map[string][]int{}}
	next, all, odd, few := o.tape.play(), 0, 0, max(1, o.values/rowsPerStray)
	for row := range e.rows {
		text := next()
		if text == "" || schemas.IsMissingWord(text) || fits(text) {
			continue
		}
		s.rows[text], all = append(s.rows[text], row), all+1
		if o.few() || len(s.rows) > fewRows || !plainWord(text) {
			odd++
		}
		if odd > few || all > max(1, o.values/fewStrays) {
			return nil
		}
	}
	if all == 0 || o.values-o.nothing-all < leastValues-1 {
		return nil
	}
	return s
}

// plainWord reports whether a list of words for a missing value may show this one.
func plainWord(text string) bool {
	return len(text) <= longestStray && !strings.Contains(text, ",") &&
		!strings.ContainsFunc(text, unicode.IsDigit) && coltype.Personal(text) == "" &&
		!coltype.Named(text)
}

// findEmpty finds the strays that can stand for a missing value in the whole file: no other column
// needs their word.
func (e *export) findEmpty() {
	needed := map[string]bool{}
	for _, s := range e.hidden {
		for word := range s.rows {
			needed[word] = !plainWord(word) || word == s.column
		}
	}
	for _, o := range e.columns {
		own, next := e.hiddenIn(o.name), o.tape.play()
		for range e.rows {
			text := next()
			if _, stray := needed[text]; stray && !isGap(text) && !slices.Contains(own, text) {
				needed[text] = true
			}
		}
	}
	for _, s := range e.hidden {
		s.empty = map[string]bool{}
		for word := range s.rows {
			s.empty[word] = !needed[word]
		}
	}
}

// hiddenIn returns the words of a column's strays, in the order of their first rows.
func (d *drafting) hiddenIn(column string) []string {
	at := slices.IndexFunc(d.hidden, func(s *strays) bool { return s.column == column })
	if at < 0 {
		return nil
	}
	rows := d.hidden[at].rows
	return slices.SortedFunc(maps.Keys(rows),
		func(a, b string) int { return cmp.Compare(rows[a][0], rows[b][0]) })
}

// passStrays gives each file the settings that get an import past the strays in a schema's columns,
// and returns a warning for each column.
func (c *chain) passStrays(schema *schemas.Schema) (warnings []string) {
	for _, e := range c.shops {
		bad := map[int]bool{}
		for _, s := range e.hidden {
			if !s.matters(schema) {
				continue
			}
			var empty, others []string
			for _, word := range e.hiddenIn(s.column) {
				if s.empty[word] {
					empty = append(empty, word)
					continue
				}
				others = append(others, word)
				for _, row := range s.rows[word] {
					bad[row] = true
				}
			}
			if empty != nil {
				e.addMissing(empty)
				warnings = append(warnings, e.describe(s, empty)+"; such cells count as empty, also in "+
					"later imports, as with "+dialects.FlagText("missing", e.how.Missing))
			}
			if others != nil {
				warnings = append(warnings, e.describe(s, others)+"; such rows are left out; correct "+
					"them, or later imports need --skip-bad N")
			}
		}
		if len(bad) > 0 {
			e.spoilt = len(bad)
			e.how.SkipBad = max(e.how.SkipBad, e.skipped.Rows+e.spoilt)
		}
	}
	return warnings
}

// matters reports whether the schema reads the column, and in a kind that the strays do not have.
func (s *strays) matters(schema *schemas.Schema) bool {
	return slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool {
		named := sameName(c.Name, s.column) || slices.Contains(c.Aliases, s.column)
		listed := slices.ContainsFunc(c.Categories, func(w string) bool { return s.rows[w] != nil })
		return named && !listed && (c.Kind == schemas.Numeric || c.Kind == schemas.Time || c.Kind == schemas.Boolean ||
			c.Name == schema.Label)
	})
}

func (e *export) addMissing(words []string) {
	for _, word := range words {
		if !slices.Contains(strings.Split(e.how.Missing, ","), word) {
			e.how.Missing = strings.TrimPrefix(e.how.Missing+","+word, ",")
		}
	}
}

// describe names the first cell with one of some words, and counts the others.
func (e *export) describe(s *strays, words []string) string {
	more, first := -1, math.MaxInt
	for _, word := range words {
		more, first = more+len(s.rows[word]), min(first, s.rows[word][0])
	}
	name, line := e.folder.Place(e.name, e.lines[first])
	text := fmt.Sprintf("%s:%d: column %s: %s is not %s", name, line, s.column,
		schemas.Quoted(words[0]), s.want)
	if more > 0 {
		text += ", like " + format.Count(more, "more cell")
	}
	return text
}

// oddClasses warns of classes of the label that may be none: one with hardly any rows among a few
// large ones, or one beside yes and no.
func (c *chain) oddClasses(s *schemas.Schema) (warnings []string) {
	label, k := c.column(s.Label), schemas.LabelIndex(s)
	if s.Columns[k].Kind != schemas.Category || !label.all.few() {
		return nil
	}
	all := label.all
	own := slices.DeleteFunc(all.answered(), schemas.IsBoolean)
	answers := !all.fits(schemas.Numeric) && all.digits == 0 && len(all.answered())-len(own) >= 2
	for _, word := range all.answered() {
		n := all.words[word]
		if (n >= rare(all.values) || n*rowsPerStray > all.values) && (!answers || schemas.IsBoolean(word)) {
			continue
		}
		at := slices.IndexFunc(label.in, func(o *observed) bool { return o.words[word] > 0 })
		if at < 0 {
			continue
		}
		e, next, row := c.shops[at], label.in[at].tape.play(), 0
		for next() != word {
			row++
		}
		name, line := e.folder.Place(e.name, e.lines[row])
		cure := "if it is none, correct the file"
		if plainWord(word) {
			cure += ", or leave such rows out with " +
				dialects.FlagText("missing", strings.TrimPrefix(e.how.Missing+","+word, ","))
		}
		warnings = append(warnings, fmt.Sprintf("%s:%d: column %s: %s, in %s, is a class of its "+
			"own; %s", name, line, label.in[at].name, schemas.Quoted(word), format.Count(n, "row"), cure))
	}
	return warnings
}
