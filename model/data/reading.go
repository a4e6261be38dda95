package data

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/written"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// Format is the format of a file of rows. For images and labels, which are two files, see ReadIDX.
type Format string

// Formats of one file.
const (
	FormatCSV   Format = "csv"   // a table: CSV, Parquet or a workbook, see CSV.Read
	FormatJSONL Format = "jsonl" // one JSON object in each line, see ReadJSONL
	FormatText  Format = "text"  // a label, a tab and a text in each line, see ReadText
)

// detected returns the format or, if it is empty, the one that the first character indicates: JSON
// begins with a bracket, and headers never do.
func (f Format) detected(r io.Reader) (Format, io.Reader) {
	if f != "" {
		return f, r
	}
	if typedFile(r) != nil {
		return FormatCSV, r
	}
	head, r := beginning(r)
	if text := strings.TrimLeft(head, "\ufeff \t\r\n"); strings.HasPrefix(text, "{") ||
		strings.HasPrefix(text, "[") {
		return FormatJSONL, r
	}
	return FormatCSV, r
}

// Read calls each for every row of a file in this format; an empty format is detected. how
// describes the file, see CSV.
func (f Format) Read(
	r io.Reader, name string, s *Schema, how CSV, each func(line int, row Row) error,
) (_ Skipped, err error) {
	if asker, ok := how.Bad.(written.Asker); ok {
		how, s = how.forAsking(asker.Asked(), s)
	} else if table := schemas.ForFiles(s); table != nil && how.Growth == nil {
		return f.readForJob(r, name, s, table, how, each)
	}
	if how.Growth != nil {
		s = how.Growth.schema
	}
	how = how.recalled()
	how.clues = &clues{}
	defer func() { err = how.clues.advise(err) }()
	f, r = f.detected(r)
	switch f {
	case FormatCSV:
		return how.readTable(r, name, s, each)
	case FormatJSONL:
		return how.objects(r, name, s, each)
	case FormatText:
		if how.Filter != nil {
			return Skipped{}, noColumns(how.Filter.Column, name, f)
		}
		return how.labelled(r, name, s, each)
	}
	return Skipped{}, fmt.Errorf("read %s: format %q, want csv, jsonl or text", name, f)
}

// Skipped describes the bad rows that were left out, and what else of a file was not read.
type Skipped struct {
	Rows  int      `json:"rows"`            // their number
	First []string `json:"first,omitempty"` // the first five: file, line, column and what is wrong

	// With Schema.Grow: the number of rows that were left out because they have no label yet, or
	// no owner though one is required; the file's columns that the schema does not know; and the
	// optional ones that the file lacks.
	NoOutcome int      `json:"no_outcome,omitempty"`
	NoOwner   int      `json:"no_owner,omitempty"`
	Further   []string `json:"further_columns,omitempty"`
	Absent    []string `json:"absent_columns,omitempty"`

	// columns whose numbers may mean a thousand times as much
	Doubts []string `json:"doubts,omitempty"`
	// what looks wrong, and values that may not mean what they were read as
	Warnings []string `json:"warnings,omitempty"`
	// says that a boolean label has the same value in many rows, and never the other
	OneLabel string `json:"one_label,omitempty"`

	// With CSV.Earlier: what the table should remember now, and lines that say what is new in it.
	Dialect *Dialect `json:"-"`
	Notes   []string `json:"notes,omitempty"`
	// the zone that has replaced the schema's, by CSV.SetsZone; empty if none has
	Zone string `json:"-"`
}

// manyRows is the number of rows from which a label that never changes is worth a warning.
const manyRows = 50

// firstBad is the number of bad rows that are described.
const firstBad = 5

// reading is the common part of files in every format: rows of a schema, some of which may be bad.
type reading struct {
	name    string
	schema  *Schema
	places  []int
	parts   parts
	label   int // index of the label's column
	most    int // number of bad rows that may be left out
	fields  fields
	watch   watch
	faults  []Fault // in the present row, if how.Bad receives all faults
	first   error   // error of the first bad row that how.Bad received
	answers [2]int  // how often a boolean label was false, and true
	word    error   // about its first word that is neither
	skipped Skipped
	absent  []int // columns that the present row does not have, in a schema with Grow
	guest   bool  // whether it lacks a required owner, in such a schema
}

func newReading(name string, s *Schema, how CSV) reading {
	return reading{name: name, schema: s, places: schemas.Places(s), label: schemas.LabelIndex(s),
		most: how.SkipBad, fields: newFields(how, s), watch: newWatch(s, how)}
}

// rows calls each for every row that next returns until io.EOF. If the schema gathers sequences, it
// does so after the last row. Rows with a BadRow error are left out if allowed.
func (f *reading) rows(
	next func() (line int, row Row, err error), each func(line int, row Row) error,
) (Skipped, error) {
	held := map[*float64]notes{} // of gathered rows that have any
	emit := func(line int, row Row) error {
		if err := each(line, row); err != nil {
			name, line := f.parts.place(f.name, line)
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
		return nil
	}
	take, g := emit, schemas.NewGathering(f.schema)
	if f.fields.how.asking != nil {
		g, f.most = nil, math.MaxInt
	}
	if g != nil {
		take = func(line int, row Row) error {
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
		if bad := (*BadRow)(nil); errors.As(err, &bad) {
			err = f.skip(bad, err)
		}
		if err != nil {
			return f.skipped, err
		}
	}
	if err := f.conclude(); err != nil {
		return f.skipped, err
	}
	if f.first != nil && f.skipped.Rows > f.most {
		return f.skipped, f.tooMany(f.first)
	}
	if err := cmp.Or(f.doubt(), f.review()); err != nil || g == nil {
		return f.skipped, err
	}
	return f.skipped, g.Each(func(line int, row Row) error {
		f.tell(held[&row[0]])
		return emit(line, row)
	})
}

// counts reports whether a row that was read with an error, or nil, is passed on. Only then does
// the schema keep what it has grown for the row.
func (f *reading) counts(row Row, err error) bool {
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
		g.keep()
		g.absent = f.absent
	case g != nil:
		g.undo()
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
		how.Growth.absent = n.absent
	}
}

// empty returns a row without values.
func (f *reading) empty() Row {
	if texts := f.fields.how.texts; texts != nil {
		clear(*texts)
	}
	f.watch.row++
	row := make(Row, f.places[len(f.schema.Columns)])
	if f.fields.how.Unlabelled {
		row[f.places[f.label]] = math.NaN()
	}
	if a := f.fields.how.asking; a != nil {
		a.clear(row, f.places)
	}
	return row
}

// set reads one column of a row. Its errors name the column.
func (f *reading) set(row Row, k int, read func(c *Column, into []float64) error) error {
	c, into := &f.schema.Columns[k], row[f.places[k]:f.places[k+1]]
	f.fields.none = false
	err := read(c, into)
	if err == nil {
		f.watch.value(c, k, into[0])
	}
	if err == nil && k == f.label && math.IsNaN(into[0]) {
		err = errNoLabel
	}
	if k == f.label && err != nil && (err == errNoLabel || f.fields.none) {
		if f.schema.Grow {
			into[0] = math.NaN()
			return nil
		}
		err = f.fields.how.Growth.strict(err)
	}
	if err != nil && c.Owner && f.fields.none && f.schema.Grow && !f.fields.how.Unlabelled {
		f.guest = true
		return nil
	}
	if err == nil && c.Key && math.IsNaN(into[0]) {
		err = errors.New("the key is missing")
	}
	if k == f.label && c.Kind == Boolean {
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
		f.faults = append(f.faults, Fault{column, err})
		return nil
	}
	return fmt.Errorf("column %s: %w", column, err)
}

// answer notes the value of a boolean label.
func (f *reading) answer(value float64, err error) error {
	if err == nil {
		f.answers[int(value)]++
	} else if errors.Is(err, schemas.ErrNotBoolean) {
		err = usererr.WithKind(err, ErrLabelWords)
		f.word = cmp.Or(f.word, err)
	}
	return err
}

// setText reads one column of a row from the text of a field.
func (f *reading) setText(row Row, k int, text string) error {
	if k == f.label && f.fields.how.Unlabelled && strings.TrimSpace(text) == "" ||
		f.fields.how.asking.skips(k) {
		return nil
	}
	faults := len(f.faults)
	err := f.set(row, k, func(c *Column, into []float64) error {
		if err := f.fields.read(f.schema, k, text, into); err != nil {
			return err
		}
		if err := f.fields.how.asking.checkPercent(c, k, text, into[0]); err != nil {
			return err
		}
		return f.watch.text(c, k, text, into[0])
	})
	if err != nil || len(f.faults) > faults || f.schema.Columns[k].Kind != Time {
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
	if texts := f.fields.how.texts; texts != nil {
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
		return usererr.WithKind(fmt.Errorf("%s: %s", f.name, doubts[0]), ErrThousands)
	}
	return nil
}

// ErrLabelWords is wrapped by errors about a boolean label with its own words, such as 1 and 2.
var ErrLabelWords = errors.New("the label has words of its own")

// ErrUnknownColumn is wrapped by errors about a column or key that is neither in the schema nor in
// its Ignore.
var ErrUnknownColumn = errors.New("the column is not in the schema")

// ErrMissingColumn is wrapped by errors about a header that lacks a column of the schema.
var ErrMissingColumn = errors.New("the file lacks a column of the schema")

// BadRow is the error for a row that can be left out.
type BadRow struct {
	Err error // where and why; not nil

	Line int    // line on which the row begins; 0 if unknown
	Part string // the file in a folder of Parquet parts that has this line; otherwise empty

	faults *[]Fault // a pointer, so that a BadRow is comparable
}

// BadRows receives bad rows.
type BadRows interface {
	// Take receives a row. If it returns an error, reading stops.
	Take(*BadRow) error
}

// Faults returns everything that is wrong in a row that CSV.Bad receives, at least one fault.
func (b *BadRow) Faults() []Fault {
	if b.faults == nil {
		return nil
	}
	return *b.faults
}

// Fault is one thing that is wrong in a row.
type Fault struct {
	Column string // empty if it concerns the whole row
	Err    error  // not nil
}

func newBadRow(name string, line int, faults ...Fault) *BadRow {
	err := faults[0].Err
	if column := faults[0].Column; column != "" {
		err = fmt.Errorf("column %s: %w", column, err)
	}
	return &BadRow{Err: fmt.Errorf("%s:%d: %w", name, line, err), Line: line, faults: &faults}
}

// Error is the text of Err.
func (b *BadRow) Error() string { return b.Err.Error() }

// Unwrap is Err.
func (b *BadRow) Unwrap() error { return b.Err }

// bad returns a BadRow with err and the faults that set found, or nil if there are none.
func (f *reading) bad(line int, err error) error {
	faults := f.faults
	f.faults = nil
	if err != nil {
		faults = append(faults, Fault{Err: err})
	}
	if len(faults) == 0 {
		return nil
	}
	return f.parts.badRow(f.name, line, faults)
}

// tooMany adds to the error of a bad row that others were left out before.
func (f *reading) tooMany(err error) error {
	if f.most <= 0 {
		return err
	}
	return fmt.Errorf("%w; more than %s bad", err,
		format.Plural(fmt.Sprint(f.most), "row is", "rows are"))
}

// skip counts a bad row. It returns an error if there are too many, unless how.Bad receives all.
func (f *reading) skip(bad *BadRow, err error) error {
	all := f.fields.how.Bad
	switch {
	case all != nil:
		if f.first == nil {
			f.first = err
		}
		if err := all.Take(bad); err != nil {
			return err
		}
	case f.skipped.Rows >= f.most:
		return f.tooMany(err)
	}
	f.skipped.Rows++
	if len(f.skipped.First) < firstBad {
		f.skipped.First = append(f.skipped.First, err.Error())
	}
	return nil
}
