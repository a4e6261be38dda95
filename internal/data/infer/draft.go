// Package infer drafts a schema from the rows of files: the kind and range of each column, the
// label, the key and the owner.
//
// It reads a file as an import would, and keeps a profile of each column (profile.go). From these
// it chooses kinds (kind.go), the label (label.go) and features (features.go). The files named
// joint draft one schema for the files of several nodes.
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

	// how the file must be read: the caller's settings, and those that were found
	How      readers.CSV
	Warnings []string // what a person must know before using the schema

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

// FromReader reads a whole file and drafts a schema for it. The file can then be read with this
// schema and the same how. A value with two possible readings is an error here as well. Memory is
// bounded for files of any length. The schema lists no values that look personal, and rare ones
// only of the label.
func FromReader(f readers.Format, r io.Reader, name string, how readers.CSV) (*Draft, error) {
	d := &drafter{name: name, how: how, byName: map[string]int{}}
	if err := d.read(f, r); err != nil {
		return nil, err
	}
	return d.draft()
}

// FromFile is FromReader with options. Where the whole file shows its encoding, or how it writes
// numbers and dates, it reads it again with that setting, if r can seek. The file must be read with
// the draft's How.
func FromFile(
	f readers.Format, r io.ReadSeeker, name string, how readers.CSV, want DraftOptions,
) (*Draft, error) {
	d, err := profileFile(f, r, drafter{name: name, how: how, options: want})
	if err != nil {
		return nil, err
	}
	return d.draft()
}

// profileFile reads a file until its settings are complete. blank has seen no rows.
func profileFile(f readers.Format, r io.ReadSeeker, blank drafter) (*drafter, error) {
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

// drafter holds what is known about a file.
type drafter struct {
	name        string
	how         readers.CSV
	options     DraftOptions
	separator   rune // 0 for JSON
	columns     []*profile
	byName      map[string]int
	rows        int
	line        int // of the present row
	sampler     sampler
	skipped     validate.Skipped
	keepsValues bool // whether its columns keep all their values
	isJSON      bool // whether it is JSON

	// In a file of a joint draft: where each row stands, and the cells that are not looked at.
	lines       []int
	locator     parse.Locator
	outliers    []*outliers
	outlierRows int // rows that an import leaves out for such cells
}

// read observes all rows.
func (d *drafter) read(f readers.Format, r io.Reader) (err error) {
	parser := readers.NewParser(d.how)
	parser.Sample = &parse.EncodingSample{}
	defer func() { err = parser.Sample.Explain(err) }()
	switch f, r = f.Detect(r); f {
	case readers.FormatCSV:
		err = d.readTable(parser, r)
	case readers.FormatJSONL:
		d.isJSON = true
		err = d.readObjects(parser, r)
	default:
		err = fmt.Errorf("draft a schema of %s: format %q has no names of columns, want csv or jsonl",
			d.name, f)
	}
	if err == nil && d.rows == 0 {
		return fmt.Errorf("%s has no rows", d.name)
	}
	for _, p := range d.columns {
		p.resize(min(d.rows, d.sampleSize()))
	}
	return err
}

// draft turns this into a schema.
func (d *drafter) draft() (*Draft, error) {
	if err := d.inferKinds(); err != nil {
		return nil, err
	}
	label, err := d.chooseLabel()
	if err != nil {
		return nil, err
	}
	out := &Draft{Schema: &schemas.Schema{Name: d.schemaName(), Unit: "row", Label: label.name,
		Grow: true}, Rows: d.rows, Skipped: d.skipped, How: d.how, Notes: map[string]string{}}
	for _, p := range d.columns {
		if p != label && d.options.Label == "" && p.canBeLabel(d.rows) {
			out.Labels = append(out.Labels, p.name)
		}
	}
	if len(label.column.Categories) > 0 && !label.namesItems() &&
		(label.withheld || label.mayBePersonal()) {
		const warning = "a label lists all its values; make sure that none is a person's name or id"
		label.note = joinNotes("warning: "+warning, label.note)
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: %s", label.name, warning))
	}
	if !d.draftRecommender(label, out) {
		d.chooseFeatures(label, out)
	}
	d.setZone(out)
	out.Schema.Complete()
	if out.Schema.Features() == 0 {
		return nil, fmt.Errorf("%s: no column is left to predict %s from%s", d.name, label.name,
			out.reasons())
	}
	if err := out.Schema.Validate(); err != nil {
		return nil, fmt.Errorf("%s: cannot draft a schema: %w", d.name, err)
	}
	out.Key, out.Owner = d.suggestKey(out.Schema), d.suggestOwner(out.Schema)
	if err := d.validateFile(out); err != nil {
		return nil, err
	}
	return out, nil
}

// inferKinds chooses the kinds of the columns, and what of them is personal.
func (d *drafter) inferKinds() error {
	if err := d.inferEachKind(); err != nil {
		return err
	}
	d.hidePrivateValues()
	return nil
}

// inferEachKind chooses the kind of each column by its own values.
func (d *drafter) inferEachKind() error {
	nodes, err := d.findColumn(d.options.NodesBy)
	if err != nil {
		return err
	}
	var ambiguities []error
	for _, p := range d.columns {
		if p.owner || p == nodes && d.keepsValues && p.aboutPeople() {
			p.namesNodes, p.column = p == nodes, schemas.Column{Name: p.name}
			p.ignorePersonal(cmp.Or(p.personalValues(), "ids of people"))
			continue
		}
		if p == nodes {
			p.namesNodes, p.ignored = true, "it says which node holds the row"
			continue
		}
		if err := p.checkAmbiguous(); err != nil {
			ambiguities = append(ambiguities, fmt.Errorf("%s: column %s: %w", d.name, p.name, err))
		}
		p.inferKind(d.rows)
		p.applyFileEvidence()
		if p.nameIsValue() {
			return fmt.Errorf("%s begins with a row of data, which holds %s; "+
				"put a line with the columns' names above it", d.name, p.personal)
		}
	}
	return errors.Join(ambiguities...)
}

// reasons says why the first columns are ignored.
func (d *Draft) reasons() (text string) {
	const maxListed = 5
	for _, c := range d.Ignored[:min(len(d.Ignored), maxListed)] {
		text += fmt.Sprintf("; %s: %s", c.Name, c.Why)
	}
	return text
}

// findColumn returns the column that an option names; nil for an empty name.
func (d *drafter) findColumn(name string) (*profile, error) {
	if name == "" {
		return nil, nil
	}
	var names []string
	for _, p := range d.columns {
		names = append(names, p.name)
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

// unusedName returns a name like this one that no column of the file has.
func (d *drafter) unusedName(name string) string {
	for slices.ContainsFunc(d.columns, func(p *profile) bool { return p.name == name }) {
		name += "_"
	}
	return name
}

// schemaName returns the file's name without its extension, as a name for the schema.
func (d *drafter) schemaName() string {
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

func (d *Draft) take(p *profile) {
	d.Schema.Columns = append(d.Schema.Columns, p.column)
	if p.note != "" {
		d.Notes[p.name] = p.note
	}
}

// add adds a new column.
func (d *drafter) add(name string, among int) *profile {
	d.byName[name] = len(d.columns)
	p := newProfile(name, readers.NewParser(d.how).NewProbe(d.separator == ';'), among, &d.sampler)
	d.columns, p.line = append(d.columns, p), &d.line
	if d.keepsValues {
		p.recorded, p.row = &valueLog{}, &d.rows
		p.probe.AddMissing(d.outlierWords(name))
	}
	return p
}

// readTable observes a CSV file, a Parquet file or a workbook.
func (d *drafter) readTable(parser parse.Parser, r io.Reader) error {
	t, err := parser.OpenTable(r, d.name, nil)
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
	d.separator, d.locator = t.Separator, t.Locator()
	for _, name := range t.Header {
		if _, twice := d.byName[name]; twice && name != "" {
			return fmt.Errorf("%s:%d: column %s appears twice", d.name, t.Line,
				schemas.Quoted(name))
		}
		if err := parse.CheckName(name); err != nil {
			return fmt.Errorf("%s:%d: %w", d.name, t.Line, err)
		}
		d.add(name, len(t.Header))
	}
	columns := d.columns
	for i, p := range columns {
		declared := t.Declared(i)
		p.zone, p.lists = declared.Zone, declared.List
		if declared.Unreadable != "" {
			p.unusable = "it holds " + declared.Unreadable
		}
	}
	defer takeWarnings(t, columns)
	defer func() { d.skipped.Warnings = append(d.skipped.Warnings, t.NoteWarnings()...) }()
	t.LookAhead(func(row []string) {
		for i, p := range columns {
			p.probe.LearnDateOrder(strings.TrimSpace(row[i]))
		}
	})
	// columns without a name are not read
	d.columns = slices.DeleteFunc(slices.Clone(columns),
		func(p *profile) bool { return p.name == "" })
	return d.readRows(func() (int, schemas.Row, error) {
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
			if err := columns[i].observe(text); err != nil {
				name, own := t.Place(line)
				return line, nil, fmt.Errorf("%s:%d: column %s: %w", name, own, columns[i].name, err)
			}
		}
		return line, nil, nil
	})
}

// readRows reads all rows and leaves out as many bad ones as allowed.
func (d *drafter) readRows(next func() (int, schemas.Row, error)) error {
	limit := validate.BadRowLimit{Max: d.how.SkipBad}
	var skipped validate.Skipped
	for {
		d.sampleRow()
		_, _, err := next()
		if errors.Is(err, io.EOF) {
			d.skipped = skipped
			return nil
		}
		if bad := (*validate.BadRow)(nil); errors.As(err, &bad) {
			if err = limit.Add(bad, err, &skipped); err == nil {
				continue
			}
		}
		if err != nil {
			return err
		}
		if d.keepsValues {
			d.lines = append(d.lines, d.line)
		}
		d.rows++
	}
}
