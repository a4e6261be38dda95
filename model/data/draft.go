package data

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	core "choir.example/model/internal/data"
)

// Draft is a schema that the rows of a file fit, with notes about what only a person can decide.
type Draft struct {
	Schema  *Schema
	Rows    int               // rows that were read
	Skipped Skipped           // bad rows that were left out
	Labels  []string          // other columns that could be predicted
	Notes   map[string]string // what a person should check, by column
	Ignored []Ignored         // the columns in the schema's Ignore, with reasons
	Parts   []Column          // columns that could be derived from the time column

	How      CSV      // how the file must be read: the caller's settings, and those that were found
	Warnings []string // what a person must know before using the schema
}

// DraftOptions say what the caller knows about the columns of a file.
type DraftOptions struct {
	Label   string // the column to predict; empty to guess it
	NodesBy string // a column that only says which node holds the row; the schema ignores it
	// Assume also chooses settings without which the file can be read, but less well, such as the
	// word for true in a label of two words. It is for callers that read the file by Draft.How.
	Assume bool
}

// Ignored is a column of the file that the draft leaves out.
type Ignored struct {
	Name string
	Why  string
	As   *Column // how it could be included; nil if it cannot
}

// Draft reads a whole file and drafts a schema for it. The file can then be read with this schema
// and the same how. A value with two possible readings is an error here as well. Memory is bounded
// for files of any length.
func (f Format) Draft(r io.Reader, name string, how CSV) (*Draft, error) {
	return f.draft(r, name, how, DraftOptions{})
}

// DraftFor is Draft with options. The file must be read with the draft's How.
func (f Format) DraftFor(r io.ReadSeeker, name string, how CSV, want DraftOptions) (*Draft, error) {
	return f.draft(r, name, how, want)
}

func (f Format) draft(r io.Reader, name string, how CSV, want DraftOptions) (*Draft, error) {
	f, r = f.detected(r)
	d := &drafting{name: name, how: how, want: want, byName: map[string]int{}}
	var err error
	switch f {
	case FormatCSV:
		err = d.readTable(r)
	case FormatJSONL:
		err = d.readObjects(r)
	default:
		err = fmt.Errorf("draft a schema of %s: format %q has no names of columns, want csv or jsonl",
			name, f)
	}
	if err != nil {
		return nil, err
	}
	if d.rows == 0 {
		return nil, fmt.Errorf("%s has no rows", name)
	}
	var doubts []error
	for _, o := range d.columns {
		if err := o.settled(); err != nil {
			doubts = append(doubts, fmt.Errorf("%s: column %s: %w", name, o.name, err))
		}
	}
	if len(doubts) > 0 {
		return nil, errors.Join(doubts...)
	}
	return d.draft()
}

// drafting holds what is known about a file.
type drafting struct {
	name    string
	how     CSV
	want    DraftOptions
	columns []*observed
	byName  map[string]int
	rows    int
	skipped Skipped
}

// draft turns this into a schema.
func (d *drafting) draft() (*Draft, error) {
	for _, o := range d.columns {
		o.decide(d.rows)
	}
	nodes, err := d.named(d.want.NodesBy)
	if err != nil {
		return nil, err
	}
	if nodes != nil {
		nodes.ignored = "it says which node holds the row"
	}
	label, err := d.named(d.want.Label)
	if label == nil {
		label = d.label()
	}
	switch {
	case err != nil:
		return nil, err
	case label == nil && d.how.Positive != "":
		return nil, fmt.Errorf("%s: no column has two words, one of them %s, which is to count as true",
			d.name, core.Quoted(d.how.Positive))
	case label == nil:
		return nil, fmt.Errorf("%s: no column can be the label: want one with a value in each row, and two or more values that repeat", d.name)
	}
	out := &Draft{Schema: &Schema{Name: d.title(), Unit: "row", Label: label.name}, Rows: d.rows,
		Skipped: d.skipped, How: d.how, Notes: map[string]string{}}
	label.predicted(d.rows, out)
	plain := label.column.Kind != ID &&
		slices.ContainsFunc(d.columns, func(o *observed) bool { return o != label && o.plain() })
	for _, o := range d.columns {
		switch {
		case o == label:
		case o.ignored != "":
			out.ignore(Ignored{o.name, o.ignored, nil})
			continue
		case plain && !o.plain() && o.column.Kind != Time:
			o.shorten()
			out.ignore(Ignored{o.name, "a model with an embedding can learn from it", &o.column})
			continue
		case o.column.Kind == Time && timed(out.Schema):
			out.ignore(Ignored{o.name, "a schema has one time column", &o.column})
			continue
		}
		out.take(o)
		if o != label && o.couldBePredicted(d.rows) {
			out.Labels = append(out.Labels, o.name)
		}
	}
	if out.Schema.Features() == 0 { // nothing but a time
		out.Schema.Columns, out.Parts = append(out.Schema.Columns, out.Parts...), nil
		out.Schema.Complete()
	}
	if err := out.Schema.Validate(); err != nil {
		return nil, fmt.Errorf("%s: cannot draft a schema: %w", d.name, err)
	}
	return out, nil
}

// named returns the column that an option names; nil for an empty name.
func (d *drafting) named(name string) (*observed, error) {
	if name == "" {
		return nil, nil
	}
	for _, o := range d.columns {
		if o.name == core.Composed(name) {
			return o, nil
		}
	}
	return nil, fmt.Errorf("%s has no column %s", d.name, core.Quoted(name))
}

// title returns the file's name without its extension, as a name for the schema.
func (d *drafting) title() string {
	title, _, _ := strings.Cut(core.Composed(d.name[strings.LastIndexAny(d.name, `/\`)+1:]), ".")
	if title = strings.TrimSpace(title); !core.Readable(title) {
		return "rows"
	}
	return title
}

func (d *Draft) ignore(column Ignored) {
	d.Ignored = append(d.Ignored, column)
	d.Schema.Ignore = append(d.Schema.Ignore, column.Name)
}

func (d *Draft) take(o *observed) {
	d.Schema.Columns = append(d.Schema.Columns, o.column)
	if o.note != "" {
		d.Notes[o.name] = o.note
	}
	if o.column.Kind != Time {
		return
	}
	parts := []string{PartWeekday, PartMonth}
	if o.hours {
		parts = []string{PartHour, PartWeekday, PartMonth}
	}
	for _, part := range parts {
		d.Parts = append(d.Parts, Column{Name: o.name + "_" + part, Part: part, Of: o.name})
	}
}

// timed reports whether the schema has a time column.
func timed(s *Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Kind == Time })
}

// label returns the most likely label: the last boolean column, or else the last with classes, or
// else the last with ids. Columns without missing values come first, and so do those with more than
// one distinct value.
func (d *drafting) label() *observed {
	if d.how.Positive != "" {
		for _, o := range slices.Backward(d.columns) {
			if o.answers(core.Composed(d.how.Positive)) {
				return o
			}
		}
		return nil
	}
	for _, fits := range []func(o *observed) bool{
		func(o *observed) bool { return o.column.Kind == Boolean && o.couldBePredicted(d.rows) },
		func(o *observed) bool { return o.column.Kind == Boolean && o.missing(d.rows) == 0 },
		func(o *observed) bool { return o.column.Kind == Category && o.couldBePredicted(d.rows) },
		func(o *observed) bool { return o.classes() && o.missing(d.rows) == 0 },
		func(o *observed) bool { return o.column.Kind == ID && o.couldBePredicted(d.rows) },
		func(o *observed) bool { return o.column.Kind == Boolean },
	} {
		for _, o := range slices.Backward(d.columns) {
			if o.ignored == "" && fits(o) {
				return o
			}
		}
	}
	return nil
}

// add adds a new column.
func (d *drafting) add(name string, among int) *observed {
	d.byName[name] = len(d.columns)
	o := newObserved(name, d.how, among)
	d.columns = append(d.columns, o)
	return o
}

// readTable observes a CSV file.
func (d *drafting) readTable(r io.Reader) error {
	t, err := d.how.openTable(r, d.name, nil)
	if err != nil {
		return err
	}
	for _, name := range t.header {
		if _, twice := d.byName[name]; twice && name != "" {
			return fmt.Errorf("%s:%d: column %s appears twice", d.name, t.last, core.Quoted(name))
		}
		if err := checkName(name); err != nil {
			return fmt.Errorf("%s:%d: %w", d.name, t.last, err)
		}
		d.add(name, len(t.header)).fields.doubting = t.comma == ';'
	}
	columns := d.columns
	// columns without a name are not read
	d.columns = slices.DeleteFunc(slices.Clone(columns),
		func(o *observed) bool { return o.name == "" })
	return d.each(func() (int, Row, error) {
		line, fields, err := t.next()
		if err != nil {
			return line, nil, err
		}
		for i, text := range fields {
			if err := columns[i].see(text); err != nil {
				return line, nil, fmt.Errorf("%s:%d: column %s: %w", d.name, line, columns[i].name, err)
			}
		}
		return line, nil, nil
	})
}

// each reads all rows and leaves out as many bad ones as allowed.
func (d *drafting) each(next func() (int, Row, error)) error {
	f := reading{name: d.name, schema: &Schema{}, most: d.how.SkipBad}
	for {
		_, _, err := next()
		if errors.Is(err, io.EOF) {
			d.skipped = f.skipped
			return nil
		}
		if bad := (*BadRow)(nil); errors.As(err, &bad) {
			if err = f.skip(bad, err); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		d.rows++
	}
}
