package infer

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// sharedColumn describes one column across all the files from which a common schema is inferred.
type sharedColumn struct {
	name string     // the column's name in the schema
	in   []*profile // the column's profile in each file; nil if that file lacks the column
	all  *profile   // the profile over the pooled rows of all files

	clash string // a warning, set if the column's kind differs between files
	// derived is true for a label that is derived from the cells as the files write them. `positive`
	// then holds the caller's list of true values, if any.
	derived  bool
	positive string
}

// each calls do for every file in which the column has values.
func (c *collection) each(column *sharedColumn, do func(e *nodeFile, p *profile)) {
	for i, p := range column.in {
		if p != nil && p.values > p.nullWords {
			do(c.files[i], p)
		}
	}
}

// every reports whether the predicate holds in every file in which the column has values.
func (s *sharedColumn) every(is func(*profile) bool) bool {
	return !slices.ContainsFunc(s.in,
		func(p *profile) bool { return p != nil && p.values > p.nullWords && !is(p) })
}

var nameSeparators = strings.NewReplacer(" ", "", "_", "", "-", "")

// SameName reports whether two names are equal apart from case and separators, such as "Order ID"
// and "order_id".
func SameName(a, b string) bool {
	return strings.EqualFold(nameSeparators.Replace(schemas.Composed(a)),
		nameSeparators.Replace(schemas.Composed(b)))
}

// match finds the columns that have the same name in different files. It prefers identical names to
// names that differ in case or separators.
func (c *collection) match() {
	c.columns = nil
	for i, e := range c.files {
		for _, p := range e.columns {
			at := slices.IndexFunc(c.columns,
				func(s *sharedColumn) bool { return s.name == p.name })
			if at < 0 {
				at = slices.IndexFunc(c.columns, func(s *sharedColumn) bool {
					_, taken := e.byName[s.name]
					return s.in[i] == nil && !taken && SameName(s.name, p.name)
				})
			}
			if at < 0 {
				at = len(c.columns)
				c.columns = append(c.columns,
					&sharedColumn{name: p.name, in: make([]*profile, len(c.files))})
			}
			c.columns[at].in[i] = p
			if len(c.files) == 1 {
				c.columns[at].all = p
			}
		}
	}
	c.nameAsCaller()
}

// nameAsCaller chooses one spelling for each column whose name differs between files, such as
// "Order ID" and "order_id". The caller's options name the label column. The first file that spells
// the label the same way supplies the column names.
func (c *collection) nameAsCaller() {
	at := slices.IndexFunc(c.files, func(e *nodeFile) bool {
		_, has := e.byName[schemas.Composed(c.options.Label)]
		return has && c.options.Label != ""
	})
	for _, s := range c.columns {
		if at >= 0 && s.in[at] != nil && !slices.ContainsFunc(c.columns,
			func(t *sharedColumn) bool { return t.name == s.in[at].name }) {
			s.name = s.in[at].name
		}
	}
}

// column returns the column with the given name, falling back to a match by SameName. It returns
// nil if no file has such a column.
func (c *collection) column(name string) *sharedColumn {
	at := slices.IndexFunc(c.columns, func(s *sharedColumn) bool { return s.name == name })
	if at < 0 && name != "" {
		at = slices.IndexFunc(c.columns,
			func(s *sharedColumn) bool { return SameName(s.name, name) })
	}
	if at < 0 {
		return nil
	}
	return c.columns[at]
}

// pool profiles the rows of all files as if they were one file. label may be nil.
func (c *collection) pool(label *sharedColumn) *drafter {
	first := c.files[0]
	d := &drafter{name: fmt.Sprintf("%s and the other files", first.name), options: c.options,
		how: readers.CSV{Zone: first.how.Zone}, byName: map[string]int{},
		choices: c.choices, anyTime: c.anyTime, joint: true, keepsValues: true, remarked: c.remarked}
	// Do not guess the label's positive class from the combined rows. It is chosen for each file
	// separately.
	d.options.Assume = false
	if label != nil {
		d.options.Label, d.how.Positive = label.name, label.positive
	}
	normalizers := make([]normalizer, len(c.columns))
	for k, s := range c.columns {
		s.all = d.add(s.name, len(c.columns))
		s.all.role = cmp.Or(s.in...).role
		s.all.mayBeMeasurement = s.every(func(p *profile) bool { return p.isMeasurement })
		s.all.counter.reserve(s.in)
		normalizers[k] = newNormalizer(s, s == label)
	}
	for i, e := range c.files {
		next := make([]func() string, len(c.columns))
		for k, s := range c.columns {
			if s.in[i] != nil {
				next[k] = normalizers[k].reader(s.in[i], e.how.Positive)
			}
		}
		for range e.rows {
			d.sampleRow()
			for k, s := range c.columns {
				if next[k] != nil {
					s.all.observe(next[k]())
				}
			}
			d.finishRow()
		}
		d.fileEnds = append(d.fileEnds, d.rows)
	}
	for _, s := range c.columns {
		s.all.finish(min(d.rows, d.sampleSize()))
		c.inherit(s, s == label)
	}
	return d
}

// normalizer converts a column's values from different files to one common format.
type normalizer struct {
	label     bool
	verbatim  bool              // whether only dates are converted
	booleans  bool              // whether the column's values are booleans, such as yes and no
	canonical map[string]string // maps each lower-cased word to the form in which it first occurred
}

func newNormalizer(s *sharedColumn, label bool) normalizer {
	return normalizer{label: label, verbatim: s.derived, canonical: map[string]string{},
		booleans: s.all.event == 0 && !s.every(isNumbers) && s.every((*profile).isBoolean)}
}

func isNumbers(p *profile) bool { return p.fits(schemas.Numeric) }

// isBoolean reports whether an import would read all values of a column as booleans.
func (p *profile) isBoolean() bool {
	return p.words != nil && !p.lists && len(p.words) <= fewWords &&
		!slices.ContainsFunc(p.nonNullWords(),
			func(word string) bool { return !schemas.IsBoolean(word) })
}

// reader returns a function that yields a column's values in one file, row by row. The values are
// converted to a format that is common to all files. For a label column, `positive` is the value
// that means true in this file, or "" if none is set.
func (s normalizer) reader(p *profile, positive string) func() string {
	next, numbers, times := p.recorded.reader(), p.fits(schemas.Numeric), p.fits(schemas.Time)
	return func() string {
		text := next()
		switch {
		case text == "":
		case schemas.IsMissingWord(text), s.verbatim && !times:
		case s.label && positive != "":
			return strconv.FormatBool(text == schemas.Composed(positive))
		case s.booleans:
			var x [1]float64
			// This cannot fail, because all values of the column are booleans.
			_ = schemas.FromText(&schemas.Column{Kind: schemas.Boolean}, text, x[:])
			return strconv.FormatBool(x[0] == 1)
		case numbers && p.plainNumbers == p.values-p.nullWords:
		case numbers:
			text, _ = p.probe.Number(text) // cannot fail: all values are numbers
		case times:
			return p.probe.YearFirst(text)
		case !s.label && p.column.Kind == schemas.Category && p.words != nil:
			folded := strings.ToLower(text)
			s.canonical[folded] = cmp.Or(s.canonical[folded], text)
			return s.canonical[folded]
		}
		return text
	}
}

// inherit copies properties of a column, such as its time zone and currency, from the profiles of
// the individual files to the combined profile (s.all).
func (c *collection) inherit(s *sharedColumn, label bool) {
	all := s.all
	// Discard the validation statistics of the combined rows, because checkAll validates each file
	// separately.
	all.checks = validate.Column{}
	all.hasRemarks = slices.ContainsFunc(s.in,
		func(p *profile) bool { return p != nil && p.hasRemarks })
	var numbers, words *nodeFile
	largest := 0
	c.each(s, func(e *nodeFile, p *profile) {
		all.zone, all.unusable = cmp.Or(all.zone, p.zone), cmp.Or(all.unusable, p.unusable)
		all.numbers, all.lists = all.numbers || p.numbers, all.lists || p.lists
		all.rounded = all.rounded || p.rounded
		all.errorCells.Merge(p.errorCells)
		all.timeOfDay = append(all.timeOfDay, p.timeOfDay...)
		if p.fits(schemas.Numeric) {
			all.unit = cmp.Or(all.unit, p.probe.Unit())
		}
		if p.personal != "" && (all.personalIn == nil || p.ignored == personalReason(p.personal)) {
			all.personalIn = p
		}
		switch {
		case p.column.Kind == schemas.Time,
			p.column.Kind == schemas.Numeric && !(p.bare && p.whole && p.hasFewValues()):
			numbers = e
		case p.digits == 0 && !p.hasOnlyGapWords():
			words = e
		}
		if p.ignored == allDistinct {
			largest = max(largest, p.values)
		}
	})
	switch {
	case label, all.owner, all.group, all.kind != "", all.event != 0:
	case numbers != nil && words != nil && !s.every((*profile).isBoolean):
		all.unusable = cmp.Or(all.unusable,
			"the column contains numbers or dates in some files but text in others")
		s.clash = fmt.Sprintf("column %s is ignored because it contains numbers or dates in %s but "+
			"text in %s", s.name, numbers.name, words.name)
	case largest >= minKeyRows && s.every(func(p *profile) bool { return p.unique }):
		all.serials = true
	}
}

// hasFewValues reports whether the column has so few distinct values that they may be classes.
func (p *profile) hasFewValues() bool { return p.words != nil && len(p.words) <= fewNumbers }

// hasOnlyGapWords reports whether all values of the column are missing-value markers such as
// "unknown".
func (p *profile) hasOnlyGapWords() bool {
	return p.hasFewValues() &&
		!slices.ContainsFunc(p.nonNullWords(), func(word string) bool { return !isGap(word) })
}

// applyFileEvidence corrects a column's kind using what was found in the individual files. The kind
// was first inferred from the combined rows of all files, which can hide two things: personal names
// that occur only in a small file, and serial numbers that restart in each file.
func (p *profile) applyFileEvidence() {
	switch in := p.personalIn; {
	case in != nil && p.personal == "" &&
		(p.column.Kind == schemas.Category || in.column.Kind == ""):
		p.column, p.optional = schemas.Column{Name: p.name}, false
		p.ignorePersonal(in.personal)
	case p.serials && p.personal == "" && p.column.Kind != schemas.Time &&
		p.column.Kind != schemas.Text && p.column.Duration == "":
		p.asHashedID(0)
		p.ignored = allDistinct
	}
}

// checkCommon returns an error if a file has no column in common with the other files, apart from
// the label.
func (c *collection) checkCommon(label *sharedColumn) error {
	for i, e := range slices.Backward(c.files) {
		var own []string
		common := false
		for _, s := range c.columns {
			if s == label || s.in[i] == nil {
				continue
			}
			own = append(own, s.in[i].name)
			in := 0
			c.each(s, func(*nodeFile, *profile) { in++ })
			common = common || in > 1 && s.clash == "" && s.in[i].values > 0 &&
				(s.in[i].ignored != allDistinct || s.in[i].column.Kind == schemas.Text)
		}
		if !common {
			return fmt.Errorf("%s: the file shares only the label %s with the other files; its remaining "+
				"columns (%.500s) are absent from the other files or have no comparable values; %s",
				e.name, label.name, schemas.QuotedList(own), aliasHint)
		}
	}
	return nil
}

// addAliases records the alternative names that the files use for a column as aliases in the
// schema. A name that differs only in case needs an alias only in a JSON file, because the other
// formats ignore case.
func (c *collection) addAliases(out *Draft) {
	for _, s := range c.columns {
		k := schemas.ColumnIndex(out.Schema, s.name)
		for _, name := range c.otherNames(s) {
			if k >= 0 {
				out.Schema.Columns[k].Aliases = append(out.Schema.Columns[k].Aliases, name)
			} else {
				out.ignore(Ignored{Name: name, Why: "an alias of " + strconv.Quote(s.name)})
			}
		}
	}
}

func (c *collection) otherNames(s *sharedColumn) (names []string) {
	for i, p := range s.in {
		if p != nil && p.name != s.name && !slices.Contains(names, p.name) &&
			(c.files[i].isJSON || !strings.EqualFold(p.name, s.name)) {
			names = append(names, p.name)
		}
	}
	return names
}

// maxScaleRatio is the ratio between two files' median values above which the files probably use
// different units. Real shops can differ by a factor of 10, while cents instead of euros give a
// factor of 100.
const maxScaleRatio = 30

// differenceWarnings returns warnings about differences between files that suggest inconsistent
// exports rather than real differences between shops.
func (c *collection) differenceWarnings(schema *schemas.Schema) (warnings []string) {
	for _, s := range c.columns {
		k := schemas.ColumnIndex(schema, s.name)
		if s.clash != "" {
			warnings = append(warnings, s.clash)
		}
		if k < 0 {
			continue
		}
		var without []string
		for i, p := range s.in {
			mayBeEmpty := c.events && (schema.Columns[k].Owner || schema.Columns[k].Search)
			if p == nil || p.values == 0 && !mayBeEmpty {
				without = append(without, c.files[i].name)
			}
		}
		if without != nil && !schema.Columns[k].Filled {
			warnings = append(warnings, fmt.Sprintf("column %s is absent or empty in %s; its values there "+
				"are treated as missing. If it has another name there, add that to its aliases in the "+
				"schema", s.name, strings.Join(without, ", ")))
		}
		if schema.Columns[k].Kind == schemas.Category && s.name != schema.Label {
			warnings = append(warnings, c.vocabularyWarnings(s)...)
		}
	}
	return warnings
}

// checkUnits rejects files that seem to use different units, unless the user accepts them as they
// are.
func (c *collection) checkUnits(schema *schemas.Schema) error {
	if c.files[0].how.AsIs {
		return nil
	}
	var found []string
	for _, s := range c.columns {
		k := schemas.ColumnIndex(schema, s.name)
		if k >= 0 && schema.Columns[k].Kind == schemas.Numeric && schema.Columns[k].Duration == "" {
			found = append(found, c.unitDifferences(s)...)
		}
	}
	if found == nil {
		return nil
	}
	return usererr.WithKind(errors.New(strings.Join(found, "\n")), validate.ErrRejected)
}

// unitDifferences describes the files that seem to use another unit in a numeric column. It sorts
// the files by their median value, and takes the middle file as the reference. A file differs if
// its median is far from the reference's, or if its currency differs. A constant describes the
// shop, such as its floor area, so it may have any size.
func (c *collection) unitDifferences(s *sharedColumn) (found []string) {
	type typical struct {
		file, unit string
		size       float64
		varies     bool
	}
	var all []typical
	c.each(s, func(e *nodeFile, p *profile) {
		if !p.fits(schemas.Numeric) {
			return
		}
		sizes := slices.DeleteFunc(p.sampled(schemas.Numeric),
			func(x float64) bool { return x == 0 })
		for i, x := range sizes {
			sizes[i] = math.Abs(x)
		}
		if sizes = sortedNumbers(sizes); len(sizes) > 0 {
			all = append(all, typical{e.name, p.probe.Unit(), sizes[len(sizes)/2],
				sizes[0] != sizes[len(sizes)-1]})
		}
	})
	slices.SortStableFunc(all, func(a, b typical) int { return cmp.Compare(a.size, b.size) })
	for _, one := range all {
		switch usual := all[(len(all)-1)/2]; {
		case one.varies && (one.size > maxScaleRatio*usual.size || usual.size > maxScaleRatio*one.size):
			found = append(found, fmt.Sprintf("%s: column %s: the typical value is %v here but %v "+
				"in %s; if the files use different units, such as cents, convert them to one unit",
				one.file, s.name, schemas.RoundDigits(one.size), schemas.RoundDigits(usual.size), usual.file))
		case one.unit != usual.unit && one.unit != "" && usual.unit != "":
			found = append(found, fmt.Sprintf("%s: column %s uses the unit %s here but %s in %s; "+
				"convert the files to one unit", one.file, s.name, one.unit, usual.unit, usual.file))
		}
	}
	return found
}
