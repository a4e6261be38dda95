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

// A single invalid cell such as "tbd" should not make a price column unusable. Likewise, a typo
// such as "yse" should not add a third class to the label. Such cells are called outliers, and are
// ignored when a schema is inferred.
//
// Imports then read an outlier's text as a missing value. This is not possible if the same text is
// valid elsewhere in the file. In that case, imports skip the outlier's row.

const (
	// valuesPerOutlier limits the number of invalid cells (outliers) in a column to one in 100
	// values. A column with fewer values may still have one outlier.
	valuesPerOutlier    = 100
	minValues           = 10 // minimum number of values needed to determine a column's kind
	maxMissingWordBytes = 30 // maximum length of a missing-value marker
)

// outliers holds the few cells in one column of a file that do not match the column's kind.
type outliers struct {
	column string
	want   string           // description of a valid value, such as "a number"
	rows   map[string][]int // the row indices of each invalid value
	empty  map[string]bool  // the invalid values that can be used as missing-value markers
}

// hideOutliers finds the few cells that do not match their column's kind, such as "tbd" among
// prices, and profiles the files again without them. The schema may be nil.
func (c *collection) hideOutliers(files []*nodeFile, s *schemas.Schema) error {
	c.match()
	for _, e := range files {
		var found []*outliers
		for _, column := range c.columns {
			if p := column.in[slices.Index(c.files, e)]; p != nil && !p.lists && p.unusable == "" &&
				!e.piped {
				if one := c.outliersOf(e, column, p, s); one != nil {
					found = append(found, one)
				}
			}
		}
		if found == nil {
			continue
		}
		e.outliers = found
		e.findEmpty()
		if err := c.profileFile(e); err != nil {
			return err
		}
	}
	return nil
}

// outliersOf returns the outliers of a column in one file. It returns nil if there are none, or too
// many to be mistakes.
func (c *collection) outliersOf(
	e *nodeFile, column *sharedColumn, p *profile, s *schemas.Schema,
) *outliers {
	h := p.header
	if p.values < minValues || p.fits(schemas.Numeric) || p.fits(schemas.Time) || p.isBoolean() ||
		!p.durations.rejected || SameName(p.name, c.options.NodesBy) {
		return nil
	}
	label := SameName(p.name, c.options.Label) || s != nil && SameName(p.name, s.Label) ||
		e.how.Positive != "" && p.hasWord(e.how.Positive) != ""
	// Any text is valid in a label that asks whether it is filled, or is one of several values.
	if label && (c.choices.Filled || strings.Contains(e.how.Positive, ",") ||
		s != nil && s.Columns[schemas.LabelIndex(s)].Kind == schemas.Boolean &&
			schemas.IsDerived(&s.Columns[schemas.LabelIndex(s)])) {
		return nil
	}
	names := !h.Measure && p.namedAsID() || c.choices.isKey(p.name)
	found := e.unreadable(p, schemas.Time, "a date")
	// Look for non-numeric cells only if the column's name does not suggest ids. An id column may
	// legitimately mix values such as 85123A and 85123.
	if found == nil && !names {
		found = e.unreadable(p, schemas.Numeric, "a number")
	}
	if found == nil {
		found = e.misfits(p, "a duration", func(text string) bool {
			_, ok := schemas.ParseDuration(text)
			return ok
		})
	}
	if found == nil && p.hasFewValues() && (label || !names) {
		found = e.misfits(p, "yes or no", schemas.IsBoolean)
	}
	if found == nil || found.hasFrequentWord(column) ||
		label && found.rows[p.hasWord(e.how.Positive)] != nil {
		return nil
	}
	return found
}

// hasFrequentWord reports whether one of the suspected typos occurs so often in some file that it
// is probably a real class.
func (s *outliers) hasFrequentWord(column *sharedColumn) bool {
	for word := range s.rows {
		if slices.ContainsFunc(column.in, func(p *profile) bool {
			return p != nil && p.hasFewValues() && p.words[word] > max(1, p.values/valuesPerOutlier)
		}) {
			return true
		}
	}
	return false
}

// unreadable returns the cells that an import would reject in a numeric or time column.
func (e *nodeFile) unreadable(p *profile, kind schemas.Kind, want string) *outliers {
	probe, t, other := readers.NewParser(e.how).NewProbe(false), p.candidate(kind), false
	found := e.misfits(p, want, func(text string) bool {
		var x [1]float64
		err := probe.Read(t.schema, text, x[:])
		other = other || hasLeadingZero(text) && kind == schemas.Numeric ||
			kind == schemas.Time && schemas.ParseNumber(text, &x[0]) == nil
		if schemas.IsPeriod(text) && !SameName(p.name, e.choices.Time) {
			return false // it may be a code; see choosePeriods
		}
		return !other && (err == nil || probe.IsAmbiguous(text, err))
	})
	if other {
		return nil
	}
	return found
}

// misfits returns the cells of a column for which the `fits` callback returns false. It returns nil
// if there are none, or too many to be isolated mistakes. In a column with many distinct values,
// this limit is higher for cells that hold a word such as "tbd".
func (e *nodeFile) misfits(p *profile, want string, fits func(string) bool) *outliers {
	s := &outliers{column: p.name, want: want, rows: map[string][]int{}}
	next, all, unusual, few := p.recorded.reader(), 0, 0, max(1, p.values/valuesPerOutlier)
	for row := range e.logged {
		text := next()
		if text == "" || schemas.IsMissingWord(text) || s.rows[text] == nil && fits(text) {
			continue
		}
		s.rows[text], all = append(s.rows[text], row), all+1
		if p.hasFewValues() || len(s.rows) > fewRows || !plainWord(text) {
			unusual++
		}
		if unusual > few || all > max(1, p.values/valuesPerNonNumber) {
			return nil
		}
	}
	if all == 0 || p.values-p.nullWords-all < minValues-1 {
		return nil
	}
	return s
}

// plainWord reports whether text is safe to list as a missing-value marker: it is short, has no
// digits or commas, and does not look like personal data.
func plainWord(text string) bool {
	return len(text) <= maxMissingWordBytes && !strings.Contains(text, ",") &&
		!strings.ContainsFunc(text, unicode.IsDigit) && coltype.Personal(text) == "" &&
		!coltype.Named(text)
}

// findEmpty determines which outlier values can be missing-value markers. Markers apply to the
// whole file, so a value qualifies only if it is not valid data in another column.
func (e *nodeFile) findEmpty() {
	needed := map[string]bool{}
	for _, s := range e.outliers {
		for word := range s.rows {
			needed[word] = !plainWord(word) || word == s.column || !e.mayQuote(word)
		}
	}
	for _, p := range e.columns {
		own, next := e.outlierWords(p.name), p.recorded.reader()
		for range e.logged {
			text := next()
			if _, isOutlier := needed[text]; isOutlier && !isGap(text) && !slices.Contains(own,
				text) {
				needed[text] = true
			}
		}
	}
	for _, s := range e.outliers {
		s.empty = map[string]bool{}
		for word := range s.rows {
			s.empty[word] = !needed[word]
		}
	}
}

// mayQuote reports whether a draft may repeat an invalid cell. The draft of a single file has its
// format options in a comment, which must not reveal a name.
func (e *nodeFile) mayQuote(word string) bool {
	return e.joint || isQuotable(word) || isGap(word) ||
		word == strings.ToUpper(word) && isQuotable(strings.ToLower(word))
}

// outlierWords returns the distinct values of a column's outliers in order of first occurrence.
func (d *drafter) outlierWords(column string) []string {
	at := slices.IndexFunc(d.outliers, func(s *outliers) bool { return s.column == column })
	if at < 0 {
		return nil
	}
	rows := d.outliers[at].rows
	return slices.SortedFunc(maps.Keys(rows),
		func(a, b string) int { return cmp.Compare(rows[a][0], rows[b][0]) })
}

// skipOutliers sets each file's format options so that an import tolerates the outliers in the
// schema's columns, and in the dates that the draft suggests as inputs. It returns a warning for
// each affected column.
func (c *collection) skipOutliers(d *Draft) (warnings []string) {
	for _, e := range c.files {
		bad := map[int]bool{}
		for _, s := range e.outliers {
			skipped := "; such rows are skipped"
			if s.inSuggestedDate(d) {
				skipped += " if the column becomes an input"
			} else if !s.matters(d.Schema) {
				continue
			}
			var empty, others []string
			for _, word := range e.outlierWords(s.column) {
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
				how := ", also in later imports, as if you had passed "
				if c.single {
					how = " if you import the file with "
				}
				warnings = append(warnings, e.describe(s, empty)+"; such cells are treated as missing"+how+
					dialects.FlagText("missing", e.how.Missing))
			}
			if others != nil {
				warnings = append(warnings, e.describe(s, others)+skipped+
					"; correct them, or pass --skip-bad N to later imports")
			}
		}
		if len(bad) > 0 {
			e.outlierRows = len(bad)
			e.how.SkipBad = max(e.how.SkipBad, e.skipped.Rows+e.outlierRows)
		}
	}
	return warnings
}

// matters reports whether an import with the given schema would reject the outlier cells in s. For
// example, "tbd" is invalid in a numeric column but valid in a text column.
func (s *outliers) matters(schema *schemas.Schema) bool {
	return slices.ContainsFunc(schema.Columns, func(c schemas.Column) bool {
		return s.areUnlistedIn(&c) && !c.Filled && c.OneOf == nil && (c.Kind == schemas.Numeric ||
			c.Kind == schemas.Time || c.Kind == schemas.Boolean || c.Name == schema.Label)
	})
}

// areUnlistedIn reports whether c is the outliers' column, and lists none of them as a category.
func (s *outliers) areUnlistedIn(c *schemas.Column) bool {
	named := SameName(c.Name, s.column) || slices.Contains(c.Aliases, s.column)
	return named && !slices.ContainsFunc(c.Categories, func(w string) bool { return s.rows[w] != nil })
}

// openCategories opens the drafted categories of numbers, such as hours, that have outliers. An
// import that cannot grow the schema then reads them as missing instead of as errors.
func (c *collection) openCategories(drafted *schemas.Schema) {
	for i := range drafted.Columns {
		column := &drafted.Columns[i]
		if column.Kind != schemas.Category || column.Required || column.Name == drafted.Label {
			continue
		}
		for _, e := range c.files {
			for _, s := range e.outliers {
				column.Open = column.Open || s.areUnlistedIn(column)
			}
		}
	}
}

// inSuggestedDate reports whether the cells are in an ignored date that may become an input.
func (s *outliers) inSuggestedDate(d *Draft) bool {
	return slices.ContainsFunc(d.Ignored, func(c Ignored) bool {
		return c.As != nil && c.As.Since != "" && SameName(c.Name, s.column)
	})
}

func (e *nodeFile) addMissing(words []string) {
	for _, word := range words {
		if !slices.Contains(strings.Split(e.how.Missing, ","), word) {
			e.how.Missing = strings.TrimPrefix(e.how.Missing+","+word, ",")
		}
	}
}

// describe returns a message about the invalid cells whose value is in `words`. The message gives
// the file and line of the first such cell, and says how many more there are.
func (e *nodeFile) describe(s *outliers, words []string) string {
	more, first := -1, math.MaxInt
	for _, word := range words {
		more, first = more+len(s.rows[word]), min(first, s.rows[word][0])
	}
	name, line := e.locator.Place(e.name, e.lines[first])
	value := "the value"
	if e.mayQuote(words[0]) {
		value = schemas.Quoted(words[0])
	}
	text := fmt.Sprintf("%s:%d: column %s: %s is not %s", name, line, s.column, value, s.want)
	if more > 0 {
		text += ", and the same applies to " + format.Count(more, "more cell")
	}
	return text
}
