// Package infer drafts a schema from the rows of files: the kind and range of each column, the
// label, the key and the owner.
//
// It reads a file as an import would, and keeps a profile of each column (profile.go). From these it
// chooses kinds (kind.go), the label (label.go) and features (features.go). The files named joint
// draft one schema for the files of several nodes.
//
// A schema reaches every node, so a draft lists no value that may be personal (personal.go).
package infer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// Draft is a schema that the rows of a file fit, with notes about what only a person can decide.
type Draft struct {
	Schema  *schemas.Schema
	Rows    int               // rows that were read
	Skipped validate.Skipped  // bad rows that were left out
	Labels  []string          // other columns that could be predicted
	Notes   map[string]string // what a person should check, by column
	Ignored []Ignored         // the columns in the schema's Ignore, with reasons
	Parts   []schemas.Column  // more columns that could be derived from the time column

	How      readers.CSV // how the file must be read: the caller's settings, and those that were found
	Warnings []string    // what a person must know before using the schema

	// Suggestions that the schema does not follow: the columns that seem to identify a row, and an
	// ignored one that seems to say whose it is. Either may be empty.
	Key   []string
	Owner string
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
	As   *schemas.Column // how it could be included; nil if it cannot
}

// FromReader reads a whole file and drafts a schema for it. The file can then be read with this schema
// and the same how. A value with two possible readings is an error here as well. Memory is bounded
// for files of any length. The schema lists no values that look personal, and rare ones only of
// the label.
func FromReader(f readers.Format, r io.Reader, name string, how readers.CSV) (*Draft, error) {
	d := &drafting{name: name, how: how, byName: map[string]int{}}
	if err := d.read(f, r); err != nil {
		return nil, err
	}
	return d.draft()
}

// FromFile is FromReader with options. Where the whole file shows its encoding, or how it writes numbers
// and dates, it reads it again with that setting, if r can seek. The file must be read with
// the draft's How.
func FromFile(
	f readers.Format, r io.ReadSeeker, name string, how readers.CSV, want DraftOptions,
) (*Draft, error) {
	d, err := observe(f, r, drafting{name: name, how: how, want: want})
	if err != nil {
		return nil, err
	}
	return d.draft()
}

// observe reads a file until its settings are complete. blank has seen no rows.
func observe(f readers.Format, r io.ReadSeeker, blank drafting) (*drafting, error) {
	how := blank.how
	start, stuck := r.Seek(0, io.SeekCurrent)
	rewind := func() bool {
		if stuck == nil {
			_, stuck = r.Seek(start, io.SeekStart)
		}
		return stuck == nil
	}
	for { // each turn fills a setting that was empty
		d := blank
		d.how, d.byName = how, map[string]int{}
		err := d.read(f, r)
		if errors.Is(err, validate.ErrEncoding) && how.Encoding == "" && rewind() {
			if how.Encoding = parse.DetectEncoding(r); how.Encoding != "" && rewind() {
				continue
			}
		}
		if err != nil {
			return nil, err
		}
		var changed bool
		if how, changed = d.settings(); !changed || !rewind() {
			return &d, nil
		}
	}
}

// drafting holds what is known about a file.
type drafting struct {
	name    string
	how     readers.CSV
	want    DraftOptions
	comma   rune // 0 for JSON
	columns []*observed
	byName  map[string]int
	rows    int
	line    int // of the present row
	sampler sampler
	skipped validate.Skipped
	taped   bool // whether its columns keep all their values
	objects bool // whether it is JSON

	// In the file of a chain: where each row stands, and the cells that are not looked at.
	lines  []int
	folder parse.Locator
	hidden []*strays
	spoilt int // rows that an import leaves out for such cells
}

// read observes all rows.
func (d *drafting) read(f readers.Format, r io.Reader) (err error) {
	p := readers.NewParser(d.how)
	p.Clues = &parse.EncodingSample{}
	defer func() { err = p.Clues.Explain(err) }()
	switch f, r = f.Detect(r); f {
	case readers.FormatCSV:
		err = d.readTable(p, r)
	case readers.FormatJSONL:
		d.objects = true
		err = d.readObjects(p, r)
	default:
		err = fmt.Errorf("draft a schema of %s: format %q has no names of columns, want csv or jsonl",
			d.name, f)
	}
	if err == nil && d.rows == 0 {
		return fmt.Errorf("%s has no rows", d.name)
	}
	for _, o := range d.columns {
		o.resize(min(d.rows, d.sampleRoom()))
	}
	return err
}

// draft turns this into a schema.
func (d *drafting) draft() (*Draft, error) {
	if err := d.decide(); err != nil {
		return nil, err
	}
	label, err := d.label()
	if err != nil {
		return nil, err
	}
	out := &Draft{Schema: &schemas.Schema{Name: d.title(), Unit: "row", Label: label.name, Grow: true},
		Rows: d.rows, Skipped: d.skipped, How: d.how, Notes: map[string]string{}}
	for _, o := range d.columns {
		if o != label && d.want.Label == "" && o.couldBePredicted(d.rows) {
			out.Labels = append(out.Labels, o.name)
		}
	}
	if len(label.column.Categories) > 0 && !label.saysItem() && (label.withheld || label.suspect()) {
		const doubt = "a label lists all its values; make sure that none is a person's name or id"
		label.note = join("warning: "+doubt, label.note)
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", label.name, doubt))
	}
	if !d.recommender(label, out) {
		d.features(label, out)
	}
	d.giveZone(out)
	out.Schema.Complete()
	if out.Schema.Features() == 0 {
		return nil, fmt.Errorf("%s: no column is left to predict %s from%s", d.name, label.name,
			out.reasons())
	}
	if err := out.Schema.Validate(); err != nil {
		return nil, fmt.Errorf("%s: cannot draft a schema: %w", d.name, err)
	}
	out.Key, out.Owner = d.key(out.Schema), d.owner(out.Schema)
	if err := d.review(out); err != nil {
		return nil, err
	}
	return out, nil
}

// decide chooses the kinds of the columns, and what of them is personal.
func (d *drafting) decide() error {
	if err := d.decideEach(); err != nil {
		return err
	}
	d.protectPeople()
	return nil
}

// decideEach chooses the kind of each column by its own values.
func (d *drafting) decideEach() error {
	nodes, err := d.named(d.want.NodesBy)
	if err != nil {
		return err
	}
	var doubts []error
	for _, o := range d.columns {
		if o.owner || o == nodes && d.taped && o.aboutPeople() {
			o.nodes, o.column = o == nodes, schemas.Column{Name: o.name}
			o.withhold(cmp.Or(o.personalValues(), "ids of people"))
			continue
		}
		if o == nodes {
			o.nodes, o.ignored = true, "it says which node holds the row"
			continue
		}
		if err := o.settled(); err != nil {
			doubts = append(doubts, fmt.Errorf("%s: column %s: %w", d.name, o.name, err))
		}
		o.decide(d.rows)
		o.heed()
		if o.headless() {
			return fmt.Errorf("%s begins with a row of data, which holds %s; "+
				"put a line with the columns' names above it", d.name, o.personal)
		}
	}
	return errors.Join(doubts...)
}

// reasons says why the first columns are ignored.
func (d *Draft) reasons() (text string) {
	const maxListed = 5
	for _, c := range d.Ignored[:min(len(d.Ignored), maxListed)] {
		text += fmt.Sprintf("; %s: %s", c.Name, c.Why)
	}
	return text
}

// named returns the column that an option names; nil for an empty name.
func (d *drafting) named(name string) (*observed, error) {
	if name == "" {
		return nil, nil
	}
	var names []string
	for _, o := range d.columns {
		names = append(names, o.name)
	}
	at := slices.Index(names, schemas.Composed(name))
	if at < 0 {
		at = slices.IndexFunc(names, func(own string) bool { return strings.EqualFold(own, name) })
	}
	if at < 0 {
		return nil, fmt.Errorf("%s has no column %s among %.500s", d.name, schemas.Quoted(name),
			strings.Join(names, ", "))
	}
	return d.columns[at], nil
}

// unused returns a name like this one that no column of the file has.
func (d *drafting) unused(name string) string {
	for slices.ContainsFunc(d.columns, func(o *observed) bool { return o.name == name }) {
		name += "_"
	}
	return name
}

// title returns the file's name without its extension, as a name for the schema.
func (d *drafting) title() string {
	title, _, _ := strings.Cut(schemas.Composed(d.name[strings.LastIndexAny(d.name, `/\`)+1:]), ".")
	if title = strings.TrimSpace(title); !schemas.Readable(title) {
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
}

// add adds a new column.
func (d *drafting) add(name string, among int) *observed {
	d.byName[name] = len(d.columns)
	o := newObserved(name, readers.NewParser(d.how).NewProbe(d.comma == ';'), among, &d.sampler)
	d.columns, o.line = append(d.columns, o), &d.line
	if d.taped {
		o.tape, o.row = &tape{}, &d.rows
		o.probe.AddMissing(d.hiddenIn(name))
	}
	return o
}

// readTable observes a CSV file, a Parquet file or a workbook.
func (d *drafting) readTable(p parse.Parser, r io.Reader) error {
	t, err := p.OpenTable(r, d.name, nil)
	if err != nil {
		return err
	}
	defer t.Close()
	if err := parse.CheckWidth(t.Header); err != nil {
		return fmt.Errorf("%s:%d: %w", d.name, t.Line, err)
	}
	if err := t.CheckHeader(d.how.SkipBad > 0); err != nil {
		return err
	}
	d.comma, d.folder = t.Separator, t.Locator()
	for _, name := range t.Header {
		if _, twice := d.byName[name]; twice && name != "" {
			return fmt.Errorf("%s:%d: column %s appears twice", d.name, t.Line, schemas.Quoted(name))
		}
		if err := parse.CheckName(name); err != nil {
			return fmt.Errorf("%s:%d: %w", d.name, t.Line, err)
		}
		d.add(name, len(t.Header))
	}
	columns := d.columns
	for i, o := range columns {
		declared := t.Declared(i)
		o.zone, o.lists = declared.Zone, declared.List
		if declared.Unreadable != "" {
			o.mixed = "it holds " + declared.Unreadable
		}
	}
	defer takeWarnings(t, columns)
	defer func() { d.skipped.Warnings = append(d.skipped.Warnings, t.NoteWarnings()...) }()
	t.LookAhead(func(row []string) {
		for i, o := range columns {
			o.probe.LearnDateOrder(strings.TrimSpace(row[i]))
		}
	})
	// columns without a name are not read
	d.columns = slices.DeleteFunc(slices.Clone(columns),
		func(o *observed) bool { return o.name == "" })
	return d.each(func() (int, schemas.Row, error) {
		line, fields, err := t.Next()
		if errors.Is(err, io.EOF) {
			markUnreadable(t, columns)
		}
		if err != nil {
			return line, nil, err
		}
		d.line = line
		for i, text := range fields {
			if columns[i].name == "" {
				continue
			}
			if err := columns[i].see(text); err != nil {
				name, own := t.Place(line)
				return line, nil, fmt.Errorf("%s:%d: column %s: %w", name, own, columns[i].name, err)
			}
		}
		return line, nil, nil
	})
}

// each reads all rows and leaves out as many bad ones as allowed.
func (d *drafting) each(next func() (int, schemas.Row, error)) error {
	limit := validate.BadRowLimit{Max: d.how.SkipBad}
	var skipped validate.Skipped
	for {
		d.draw()
		_, _, err := next()
		if errors.Is(err, io.EOF) {
			d.skipped = skipped
			return nil
		}
		if bad := (*validate.BadRow)(nil); errors.As(err, &bad) {
			if err = limit.Skip(bad, err, &skipped); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if d.taped {
			d.lines = append(d.lines, d.line)
		}
		d.rows++
	}
}
