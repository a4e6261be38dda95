package parse

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// manyRows is the number of rows from which a label that never changes is worth a warning.
const manyRows = 50

// reading is the common part of files in every format: rows of a schema, some of which may be bad.
type reading struct {
	name    string
	schema  *schemas.Schema
	places  []int
	table   *Table // nil for a file of lines
	columns []int  // for each field of the table its column in the schema; -1 if ignored
	parts   Locator
	label   int // index of the label's column
	badRows validate.BadRowLimit
	fields  fields
	watch   validate.Checker
	faults  []validate.Fault // in the present row, if how.Bad receives all faults
	answers [2]int           // how often a boolean label was false, and true
	word    error            // about its first word that is neither
	skipped validate.Skipped
	absent  []int // columns that the present row does not have, in a schema with Grow
	guest   bool  // whether it lacks a required owner, in such a schema
}

func newReading(name string, s *schemas.Schema, how Parser) reading {
	return reading{name: name, schema: s, places: schemas.Places(s), label: schemas.LabelIndex(s),
		badRows: validate.BadRowLimit{Max: how.SkipBad, Handler: how.Bad}, fields: newFields(how, s),
		watch: validate.NewChecker(s, how.Review, how.AsIs)}
}

// rows calls each for every row that next returns until io.EOF. If the schema gathers sequences, it
// does so after the last row. Rows with a BadRow error are left out if allowed.
func (f *reading) rows(
	next func() (line int, row schemas.Row, err error), each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	held := map[*float64]notes{} // of gathered rows that have any
	emit := func(line int, row schemas.Row) error {
		if err := each(line, row); err != nil {
			name, line := f.parts.Place(f.name, line)
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
		return nil
	}
	take, g := emit, schemas.NewGathering(f.schema)
	if f.fields.how.asking != nil {
		g, f.badRows.Max = nil, math.MaxInt
	}
	if g != nil {
		take = func(line int, row schemas.Row) error {
			if n := f.notes(); n.zoneless || len(n.absent) > 0 {
				held[&row[0]] = n
			}
			return g.Add(line, row)
		}
	}
	for {
		line, row, err := next()
		if err := f.fields.how.asking.afterRow(f); err != nil {
			return f.skipped, err
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if f.counts(row, err) {
			err = take(line, row)
		}
		if bad := (*validate.BadRow)(nil); errors.As(err, &bad) {
			err = f.badRows.Skip(bad, err, &f.skipped)
		}
		if err != nil {
			return f.skipped, err
		}
	}
	if err := f.conclude(); err != nil {
		return f.skipped, err
	}
	if err := f.badRows.Check(&f.skipped); err != nil {
		return f.skipped, err
	}
	if err := cmp.Or(f.doubt(), f.review()); err != nil || g == nil {
		return f.skipped, err
	}
	return f.skipped, g.Each(func(line int, row schemas.Row) error {
		f.tell(held[&row[0]])
		return emit(line, row)
	})
}

// counts reports whether a row that was read with an error, or nil, is passed on. Only then does
// the schema keep what it has grown for the row.
func (f *reading) counts(row schemas.Row, err error) bool {
	counts, g := err == nil, f.fields.how.Growth
	if counts && f.schema.Grow && !f.fields.how.Unlabelled && math.IsNaN(row[f.places[f.label]]) {
		f.skipped.NoOutcome++
		counts = false
	}
	if counts && f.guest {
		f.skipped.NoOwner++
		counts = false
	}
	f.guest = false
	switch {
	case g != nil && counts:
		growth.Commit(g)
		growth.SetAbsent(g, f.absent)
	case g != nil:
		growth.Rollback(g)
	}
	return counts
}

// notes are what the caller learns about a row, beside its values.
type notes struct {
	zoneless bool  // see CSV.Zoneless
	absent   []int // see Growth.Absent
}

func (f *reading) notes() notes {
	zoneless := f.fields.how.Zoneless
	return notes{zoneless != nil && *zoneless, f.absent}
}

func (f *reading) tell(n notes) {
	how := &f.fields.how
	if how.Zoneless != nil {
		*how.Zoneless = n.zoneless
	}
	if how.Growth != nil {
		growth.SetAbsent(how.Growth, n.absent)
	}
}

// empty returns a row without values.
func (f *reading) empty() schemas.Row {
	if texts := f.fields.how.Texts; texts != nil {
		clear(*texts)
	}
	f.watch.NextRow()
	row := make(schemas.Row, f.places[len(f.schema.Columns)])
	if f.fields.how.Unlabelled {
		row[f.places[f.label]] = math.NaN()
	}
	if a := f.fields.how.asking; a != nil {
		a.clear(row, f.places)
	}
	return row
}

// set reads one column of a row. Its errors name the column.
func (f *reading) set(row schemas.Row, k int, read func(c *schemas.Column, into []float64) error) error {
	c, into := &f.schema.Columns[k], row[f.places[k]:f.places[k+1]]
	f.fields.none = false
	err := read(c, into)
	if err == nil {
		f.watch.Value(c, k, into[0])
	}
	if err == nil && k == f.label && math.IsNaN(into[0]) {
		err = errNoLabel
	}
	if k == f.label && err != nil && (err == errNoLabel || f.fields.none) {
		if f.schema.Grow {
			into[0] = math.NaN()
			return nil
		}
		err = growth.MarkStrict(f.fields.how.Growth, err)
	}
	if err != nil && c.Owner && f.fields.none && f.schema.Grow && !f.fields.how.Unlabelled {
		f.guest = true
		return nil
	}
	if err == nil && c.Key && math.IsNaN(into[0]) {
		err = errors.New("the key is missing")
	}
	if k == f.label && c.Kind == schemas.Boolean {
		err = f.answer(into[0], err)
	}
	return f.fault(c.Name, err)
}

var errNoLabel = errors.New("the label is missing")

// fault adds its column to an error, or keeps the error for how.Bad.
func (f *reading) fault(column string, err error) error {
	if err == nil {
		return nil
	}
	if f.fields.how.Bad != nil {
		f.faults = append(f.faults, validate.Fault{column, err})
		return nil
	}
	return fmt.Errorf("column %s: %w", column, err)
}

// answer notes the value of a boolean label.
func (f *reading) answer(value float64, err error) error {
	if err == nil {
		f.answers[int(value)]++
	} else if errors.Is(err, schemas.ErrNotBoolean) {
		err = usererr.WithKind(err, validate.ErrLabelWords)
		f.word = cmp.Or(f.word, err)
	}
	return err
}

// setText reads one column of a row from the text of a field.
func (f *reading) setText(row schemas.Row, k int, text string) error {
	if k == f.label && f.fields.how.Unlabelled && strings.TrimSpace(text) == "" ||
		f.fields.how.asking.skips(k) {
		return nil
	}
	faults := len(f.faults)
	err := f.set(row, k, func(c *schemas.Column, into []float64) error {
		if err := f.fields.read(f.schema, k, text, into); err != nil {
			return err
		}
		if err := f.fields.how.asking.checkPercent(c, k, text, into[0]); err != nil {
			return err
		}
		return f.watch.Text(c, k, text, into[0])
	})
	if err != nil || len(f.faults) > faults || f.schema.Columns[k].Kind != schemas.Time {
		return err
	}
	f.fields.times.see(row[f.places[k]])
	if math.IsNaN(row[f.places[k]]) {
		text = ""
	}
	text = f.fields.times.yearFirst(strings.TrimSpace(text))
	if zoneless := f.fields.how.Zoneless; zoneless != nil {
		*zoneless = (f.fields.how.Zone == "" || f.fields.times.recalled != "") && schemas.Zoneless(text)
	}
	if texts := f.fields.how.Texts; texts != nil {
		(*texts)[k] = f.fields.times.inZone(text)
	}
	f.fields.times.checkZone(text)
	return schemas.SetParts(f.schema, row, f.places, text, f.fields.times.zones)
}

// doubt checks the whole file after the last row. It returns an error if a column's numbers may all
// mean a thousand times as much, or a warning in skipped if how says that they are written this
// way.
func (f *reading) doubt() error {
	how := f.fields.how
	if how.Positive != "" && !f.fields.said {
		return fmt.Errorf("%s: no row has the label %s, which was to count as true",
			f.name, schemas.Quoted(how.Positive))
	}
	no, yes := f.answers[0], f.answers[1]
	oneLabel := (no == 0) != (yes == 0)
	if oneLabel && no+yes >= manyRows {
		f.skipped.OneLabel = fmt.Sprintf("%s: label %s is %v in all %d rows", f.name, f.schema.Label,
			yes > 0, no+yes)
	}
	if f.word != nil && oneLabel { // otherwise a whole class would be left out
		return fmt.Errorf("%s: column %s: %w; without such rows all have the same label",
			f.name, f.schema.Label, f.word)
	}
	if how.Numbers != "" || !f.fields.doubting && !how.DecimalComma {
		return nil
	}
	doubts := f.fields.doubts(f.schema)
	if how.DecimalComma {
		f.skipped.Doubts = doubts
		return nil
	}
	if len(doubts) > 0 {
		return usererr.WithKind(fmt.Errorf("%s: %s", f.name, doubts[0]), validate.ErrThousands)
	}
	return nil
}

// bad returns a BadRow with err and the faults that set found, or nil if there are none.
func (f *reading) bad(line int, err error) error {
	faults := f.faults
	f.faults = nil
	if err != nil {
		faults = append(faults, validate.Fault{Err: err})
	}
	if len(faults) == 0 {
		return nil
	}
	return f.parts.badRow(f.name, line, faults)
}
