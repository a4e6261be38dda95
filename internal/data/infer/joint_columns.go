package infer

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// shared is a column in the files of a chain.
type shared struct {
	name string      // in the schema
	in   []*observed // by file; nil where it is absent
	all  *observed   // of the rows of all files

	clash string // a warning, if its kind differs between files
}

// each calls a function for the files in which the column has values.
func (c *chain) each(column *shared, do func(e *export, o *observed)) {
	for i, o := range column.in {
		if o != nil && o.values > o.nothing {
			do(c.shops[i], o)
		}
	}
}

// every reports whether the column is so in every file in which it has values.
func (s *shared) every(is func(*observed) bool) bool {
	return !slices.ContainsFunc(s.in,
		func(o *observed) bool { return o != nil && o.values > o.nothing && !is(o) })
}

var joints = strings.NewReplacer(" ", "", "_", "", "-", "")

// sameName reports whether two names differ only as Order ID and order_id do.
func sameName(a, b string) bool {
	return strings.EqualFold(joints.Replace(schemas.Composed(a)), joints.Replace(schemas.Composed(b)))
}

// match finds each column in all files. Equal names go before those that are only alike.
func (c *chain) match() {
	c.shared = nil
	for i, e := range c.shops {
		for _, o := range e.columns {
			at := slices.IndexFunc(c.shared, func(s *shared) bool { return s.name == o.name })
			if at < 0 {
				at = slices.IndexFunc(c.shared, func(s *shared) bool {
					_, taken := e.byName[s.name]
					return s.in[i] == nil && !taken && sameName(s.name, o.name)
				})
			}
			if at < 0 {
				at = len(c.shared)
				c.shared = append(c.shared, &shared{name: o.name, in: make([]*observed, len(c.shops))})
			}
			c.shared[at].in[i] = o
			if len(c.shops) == 1 {
				c.shared[at].all = o
			}
		}
	}
	c.nameAsCaller()
}

// nameAsCaller takes the names from the first file that writes the label as the caller does.
func (c *chain) nameAsCaller() {
	at := slices.IndexFunc(c.shops, func(e *export) bool {
		_, has := e.byName[schemas.Composed(c.want.Label)]
		return has && c.want.Label != ""
	})
	for _, s := range c.shared {
		if at >= 0 && s.in[at] != nil &&
			!slices.ContainsFunc(c.shared, func(t *shared) bool { return t.name == s.in[at].name }) {
			s.name = s.in[at].name
		}
	}
}

// column returns the column of this name, or of one that is alike; nil if no file has one.
func (c *chain) column(name string) *shared {
	at := slices.IndexFunc(c.shared, func(s *shared) bool { return s.name == name })
	if at < 0 {
		at = slices.IndexFunc(c.shared, func(s *shared) bool { return sameName(s.name, name) })
	}
	if at < 0 {
		return nil
	}
	return c.shared[at]
}

// pool observes the rows of all files together. The label may be nil.
func (c *chain) pool(label *shared) *drafting {
	first := c.shops[0]
	d := &drafting{name: fmt.Sprintf("%s and the other files", first.name), want: c.want,
		how: readers.CSV{Zone: first.how.Zone}, byName: map[string]int{}}
	d.want.Assume = false // each file has its own word for true
	if label != nil {
		d.want.Label = label.name
	}
	spellers := make([]speller, len(c.shared))
	for k, s := range c.shared {
		s.all = d.add(s.name, len(c.shared))
		s.all.owner = s.in[0] != nil && s.in[0].owner
		spellers[k] = newSpeller(s, s == label)
	}
	for i, e := range c.shops {
		next := make([]func() string, len(c.shared))
		for k, s := range c.shared {
			if s.in[i] != nil {
				next[k] = spellers[k].play(s.in[i], e.how.Positive)
			}
		}
		for range e.rows {
			d.draw()
			for k, s := range c.shared {
				if next[k] != nil {
					_ = s.all.see(next[k]()) // it has been seen before, so it is valid
				}
			}
			d.rows++
		}
	}
	for _, s := range c.shared {
		s.all.resize(min(d.rows, d.sampleRoom()))
		c.inherit(s, s == label)
	}
	return d
}

// speller writes the values that a column has in all files in one way.
type speller struct {
	label    bool
	booleans bool              // whether the files have words for yes and no
	spelt    map[string]string // the first spelling of each word, by its lower case
}

func newSpeller(s *shared, label bool) speller {
	return speller{label: label, spelt: map[string]string{},
		booleans: !s.every(isNumbers) && s.every((*observed).saysYesOrNo)}
}

func isNumbers(o *observed) bool { return o.fits(schemas.Numeric) }

// saysYesOrNo reports whether an import would read all values of a column as booleans.
func (o *observed) saysYesOrNo() bool {
	return o.words != nil && !o.lists && len(o.words) <= fewWords &&
		!slices.ContainsFunc(o.answered(), func(word string) bool { return !schemas.IsBoolean(word) })
}

// play returns the values of one file, row by row. positive is the file's word for true.
func (s speller) play(o *observed, positive string) func() string {
	next, numbers, times := o.tape.play(), o.fits(schemas.Numeric), o.fits(schemas.Time)
	return func() string {
		text := next()
		switch {
		case text == "":
		case schemas.IsMissingWord(text):
		case s.label && positive != "":
			return strconv.FormatBool(text == schemas.Composed(positive))
		case s.booleans:
			var x [1]float64
			_ = schemas.FromText(&schemas.Column{Kind: schemas.Boolean}, text, x[:]) // all its words are booleans
			return strconv.FormatBool(x[0] == 1)
		case numbers:
			text, _ = o.probe.Number(text) // all its values are numbers
		case times:
			return o.probe.YearFirst(text)
		case !s.label && o.column.Kind == schemas.Category && o.words != nil:
			folded := strings.ToLower(text)
			s.spelt[folded] = cmp.Or(s.spelt[folded], text)
			return s.spelt[folded]
		}
		return text
	}
}

// inherit gives the pooled column what only the single files show.
func (c *chain) inherit(s *shared, label bool) {
	all := s.all
	all.watch = validate.Column{} // each file is doubted alone, when it is checked
	var numbers, words *export
	largest := 0
	c.each(s, func(e *export, o *observed) {
		all.zone, all.mixed = cmp.Or(all.zone, o.zone), cmp.Or(all.mixed, o.mixed)
		all.numbers, all.lists = all.numbers || o.numbers, all.lists || o.lists
		all.rounded = all.rounded || o.rounded
		if o.fits(schemas.Numeric) {
			all.unit = cmp.Or(all.unit, o.probe.Unit())
		}
		if o.personal != "" && (all.personalIn == nil || o.ignored == "personal: "+o.personal) {
			all.personalIn = o
		}
		switch {
		case o.column.Kind == schemas.Time, o.column.Kind == schemas.Numeric && !(o.bare && o.whole && o.few()):
			numbers = e
		case o.digits == 0 && !o.saysGaps():
			words = e
		}
		if o.ignored == everyRow {
			largest = max(largest, o.values)
		}
	})
	switch {
	case label, all.owner:
	case numbers != nil && words != nil && !s.every((*observed).saysYesOrNo):
		all.mixed = cmp.Or(all.mixed, "it holds numbers or dates in some files, and words in others")
		s.clash = fmt.Sprintf("column %s holds numbers or dates in %s, but words in %s, so it is "+
			"ignored", s.name, numbers.name, words.name)
	case largest >= keyRows && s.every(func(o *observed) bool { return o.unique }):
		all.serials = true
	}
}

// few reports whether the column has so few distinct values that they may be classes.
func (o *observed) few() bool { return o.words != nil && len(o.words) <= fewNumbers }

// saysGaps reports whether all values of the column are words such as unknown.
func (o *observed) saysGaps() bool {
	return o.few() &&
		!slices.ContainsFunc(o.answered(), func(word string) bool { return !isGap(word) })
}

// heed overrules the decision about a pooled column where a single file knows better. Names in a
// small file, or numbers that start again in each, do not show among all rows.
func (o *observed) heed() {
	switch in := o.personalIn; {
	case in != nil && o.personal == "" && (o.column.Kind == schemas.Category || in.column.Kind == ""):
		o.column, o.spare = schemas.Column{Name: o.name}, false
		o.withhold(in.personal)
	case o.serials && o.personal == "" && o.column.Kind != schemas.Time && o.column.Kind != schemas.Text:
		o.identify(0)
		o.ignored = everyRow
	}
}

// checkCommon returns an error for a file that has no column in common with the others, beside the
// label.
func (c *chain) checkCommon(label *shared) error {
	for i, e := range slices.Backward(c.shops) {
		var own []string
		common := false
		for _, s := range c.shared {
			if s == label || s.in[i] == nil {
				continue
			}
			own = append(own, s.in[i].name)
			in := 0
			c.each(s, func(*export, *observed) { in++ })
			common = common || in > 1 && s.clash == "" && s.in[i].values > 0 &&
				(s.in[i].ignored != everyRow || s.in[i].column.Kind == schemas.Text)
		}
		if !common {
			return fmt.Errorf("%s: beside the label %s, no other file has its columns with values of "+
				"the same kind: %.500s; %s", e.name, label.name, schemas.QuotedList(own), otherHeaders)
		}
	}
	return nil
}

// nameSpellings adds the other names that files have for the schema's columns. Only tables are read
// in any case, and JSON is not.
func (c *chain) nameSpellings(out *Draft) {
	for _, s := range c.shared {
		k := schemas.ColumnIndex(out.Schema, s.name)
		for _, name := range c.otherNames(s) {
			if k >= 0 {
				out.Schema.Columns[k].Aliases = append(out.Schema.Columns[k].Aliases, name)
			} else {
				out.ignore(Ignored{Name: name, Why: "another name of " + strconv.Quote(s.name)})
			}
		}
	}
}

func (c *chain) otherNames(s *shared) (names []string) {
	for i, o := range s.in {
		if o != nil && o.name != s.name && !slices.Contains(names, o.name) &&
			(c.shops[i].objects || !strings.EqualFold(o.name, s.name)) {
			names = append(names, o.name)
		}
	}
	return names
}

// otherScale is the ratio of two shops' typical values from which they probably have other units.
// Real shops differ tenfold, and cents a hundredfold.
const otherScale = 30

// differences returns warnings about columns in which files differ more than shops do.
func (c *chain) differences(schema *schemas.Schema) (warnings []string) {
	for _, s := range c.shared {
		k := schemas.ColumnIndex(schema, s.name)
		if s.clash != "" {
			warnings = append(warnings, s.clash)
		}
		if k < 0 {
			continue
		}
		var without []string
		for i, o := range s.in {
			if o == nil || o.values == 0 {
				without = append(without, c.shops[i].name)
			}
		}
		if without != nil {
			warnings = append(warnings, fmt.Sprintf("column %s is absent or empty in %s, and counts as "+
				"missing there", s.name, strings.Join(without, ", ")))
		}
		if schema.Columns[k].Kind == schemas.Numeric {
			warnings = append(warnings, c.otherUnits(s)...)
		}
		if schema.Columns[k].Kind == schemas.Category && s.name != schema.Label {
			warnings = append(warnings, c.otherWords(s)...)
		}
	}
	return slices.Concat(warnings, c.twins(schema), c.overlaps())
}

// otherUnits compares each file's typical value and currency with those of the middle file.
func (c *chain) otherUnits(s *shared) (warnings []string) {
	type typical struct {
		file, unit string
		size       float64
	}
	var all []typical
	c.each(s, func(e *export, o *observed) {
		if !o.fits(schemas.Numeric) {
			return
		}
		sizes := slices.DeleteFunc(o.sampled(schemas.Numeric), func(x float64) bool { return x == 0 })
		for i, x := range sizes {
			sizes[i] = math.Abs(x)
		}
		if sizes = sortedNumbers(sizes); len(sizes) > 0 {
			all = append(all, typical{e.name, o.probe.Unit(), sizes[len(sizes)/2]})
		}
	})
	slices.SortStableFunc(all, func(a, b typical) int { return cmp.Compare(a.size, b.size) })
	for _, one := range all {
		switch usual := all[(len(all)-1)/2]; {
		case one.size > otherScale*usual.size || usual.size > otherScale*one.size:
			warnings = append(warnings, fmt.Sprintf("%s: column %s: a typical value is %v, but %v "+
				"in %s; if one has another unit, such as cents, convert it, or it spoils the model of all",
				one.file, s.name, schemas.RoundDigits(one.size), schemas.RoundDigits(usual.size), usual.file))
		case one.unit != usual.unit && one.unit != "" && usual.unit != "":
			warnings = append(warnings, fmt.Sprintf("%s: column %s is in %s, but in %s in %s; "+
				"convert one of them", one.file, s.name, one.unit, usual.unit, usual.file))
		}
	}
	return warnings
}
