// Package infer infers a draft schema from data files: the kind and range of each column, the
// label, the key and the owner column. The CLI uses it in choir data schema --draft and choir try.
//
// [FromReader] and [FromFile] read one file as an import would, and build a profile of each column
// (profile.go). The profiles determine the column kinds (kind.go), the label (label.go) and the
// features (features.go). group.go and inherit.go find the rows that belong together, dates.go
// chooses the time column, and choices.go and overrides.go let the caller decide. [FromFiles]
// infers one schema, called a joint draft, for the files of several nodes (joint*.go). history.go
// chooses the history features, and forecast*.go those of series. recommender.go drafts purchase
// logs, and events*.go event logs. onepass.go profiles and checks a large file in one pass.
//
// A schema is sent to every node, so a draft omits values that may be personal data (personal.go).
// disclosure.go decides which values may leave their owner, and withhold.go applies it to drafts.
package infer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Draft is a schema inferred from a file, with the columns that it omits and warnings for the user.
type Draft struct {
	Schema  *schemas.Schema
	Rows    int               // number of rows read
	Skipped validate.Skipped  // invalid rows that were skipped
	Labels  []string          // other columns that could be the label
	Notes   map[string]string // comments for the schema file, by column name
	Ignored []Ignored         // the columns in Schema.Ignore, with reasons
	Parts   []schemas.Column  // additional columns that could be derived from the time column

	// How holds the format options needed to read the file: the caller's options plus the detected
	// ones.
	How      readers.CSV
	Warnings []string // warnings that the user should read before using the schema
	Remarks  []string // notes for the terminal only; they may quote values that the schema omits

	Questions []Question // what the user must answer before using the schema

	// [FromReader] and [FromFile] only suggest the key and the owner column, and either may be empty.
	// `Key` lists the columns that seem to identify a row. `Owner` is an ignored column that seems to
	// identify the row's customer.
	Key   []string
	Owner string

	allLabels []string // see WithAllLabels
	inherited []string // see inherits
	numbers   []string // the candidates for History.Number, best first
}

// DraftOptions holds the caller's options for inferring a schema.
type DraftOptions struct {
	Label   string // the column to predict; if empty, the label is guessed
	NodesBy string // a column that only assigns rows to nodes; the schema ignores it
	// The `Assume` option lets inference also guess optional format settings, such as the positive
	// class of a label with two values. Set it only if the file will later be read with the
	// returned settings (Draft.How).
	Assume bool
}

// Ignored describes a column of the file that the draft schema excludes.
type Ignored struct {
	Name string
	Why  string
	// As is a suggested column definition. The user can add it to the schema to stop ignoring the
	// column. It is nil if there is no suggestion.
	As *schemas.Column
}

// FromReader reads a whole file and infers a schema for it. The file can then be read with this
// schema and the same format options. As in an import, an ambiguous value is an error. Memory use
// is bounded regardless of the file's length. The schema lists no values that look like personal
// data. It is for local use, so it lists all classes and items, however rare.
func FromReader(f readers.Format, r io.Reader, name string, how readers.CSV) (*Draft, error) {
	c := newCollection(f, []File{{name, stream{r}, how}}, JointOptions{Choices: Choices{Group: None}})
	c.suggests = true
	return c.draftOne()
}

// stream is a file that can be read only once.
type stream struct{ io.Reader }

func (stream) Seek(int64, int) (int64, error) { return 0, errors.ErrUnsupported }

// FromFile is like [FromReader] but accepts options. It also tries to detect the file's encoding,
// number format, date format, invalid cells and groups of rows. After a detection it rereads the
// file, provided that r can seek. Later reads must use the returned options (Draft.How).
func FromFile(
	f readers.Format, r io.ReadSeeker, name string, how readers.CSV, want DraftOptions,
) (*Draft, error) {
	c := newCollection(f, []File{{name, r, how}}, JointOptions{DraftOptions: want})
	c.suggests = true
	return c.draftOne()
}

// profileFile builds the column profiles of a file. Whenever it detects a format option, such as
// the date order, it rereads the file with that option. Each pass starts from a copy of the given
// drafter, which must not have read any rows.
func profileFile(f readers.Format, r io.ReadSeeker, blank drafter) (*drafter, error) {
	how := blank.how
	blank.counted = map[string]bool{}
	start, stuck := r.Seek(0, io.SeekCurrent)
	rewind := func() bool {
		if stuck == nil {
			_, stuck = r.Seek(start, io.SeekStart)
		}
		return stuck == nil
	}
	// The loop terminates, because the file is reread only after another format option has been
	// detected, or another column has been contradicted.
	for {
		d := blank
		d.how, d.byName = how, map[string]int{}
		d.unrecorded = newSupportCounter(d.plan)
		err := d.read(f, r)
		blank.along = nil
		d.inherits.firsts = nil
		if err != nil {
			return nil, err
		}
		var changed bool
		how, changed = d.settings()
		contradicted := d.recountContradicted()
		if !changed && !contradicted || !rewind() {
			return &d, nil
		}
	}
}

// drafter holds the column profiles of a file and the state for reading it.
type drafter struct {
	name        string
	how         readers.CSV
	decoding    parse.Decoding
	options     DraftOptions
	choices     Choices
	anyTime     bool  // see JointOptions.AnyTime
	joint       bool  // whether the schema is for several nodes
	partial     bool  // whether the rows are those of one of several files
	fileEnds    []int // for pooled rows, the number of rows up to the end of each file
	inherits    inheritance
	remarked    []string   // see collection.remarked
	unjoined    []string   // see collection.unjoined
	hasKinds    bool       // whether inferEachKind has succeeded
	questions   []Question // questions about the label
	separator   rune       // 0 for JSON
	columns     []*profile
	byName      map[string]int
	rows        int
	line        int // line number of the current row
	sampler     sampler
	skipped     validate.Skipped
	keepsValues bool     // whether the profiles record their values
	logged      int      // number of rows whose values are recorded
	logIsFull   bool     // whether later rows are not recorded
	logLimit    int      // replaces maxLogBytes unless it is 0
	person      *profile // the column that seems to say whom a row is about, or nil
	isJSON      bool     // whether the file is in JSON Lines format

	onlyHead bool            // whether only the first rows are read; see headRows
	large    bool            // whether a file of the draft is large, and all can be read again
	counted  map[string]bool // the columns that only seemed to be measurements
	// along, if not nil, may read the rows of a CSV file as they are profiled.
	along      func(parse.SharedRows) error
	plan       *supportPlan
	unrecorded *supportCounter // follows the plan in the rows after the recorded ones; may be nil
	badRows    validate.BadRowLimit
	end        error // the error that ended the rows, usually io.EOF

	// These fields record each row's position in the file, and the invalid cells that were skipped.
	// They are used only if keepsValues is true.
	lines       []int
	locator     parse.Locator
	outliers    []*outliers
	outlierRows int // number of rows that an import skips because of outliers
}

// read adds all rows of the file to the column profiles.
func (d *drafter) read(f readers.Format, r io.Reader) (err error) {
	parser := readers.NewParser(d.how)
	parser.Decoding = &d.decoding
	d.badRows = validate.BadRowLimit{Max: d.how.SkipBad}
	defer func() { err = parser.Decoding.Explain(err) }()
	switch f, r = f.Detect(r); f {
	case readers.FormatCSV:
		err = d.readTable(parser, r)
	case readers.FormatJSONL:
		d.isJSON = true
		err = d.readObjects(parser, r)
	default:
		err = fmt.Errorf("draft a schema for %s: format %q has no column names; expected csv or jsonl",
			d.name, f)
	}
	if err == nil && d.rows == 0 {
		return fmt.Errorf("%s has no rows", d.name)
	}
	for _, p := range d.columns {
		p.finish(min(d.rows, d.sampleSize()))
	}
	return err
}

// draft builds a schema from the column profiles.
func (d *drafter) draft() (*Draft, error) {
	if err := d.inferKinds(); err != nil {
		return nil, err
	}
	if err := d.checkTimeChoice(); err != nil {
		return nil, err
	}
	label, err := d.chooseLabel()
	if err != nil {
		return nil, err
	}
	if err := d.checkGroupCount(); err != nil {
		return nil, err
	}
	out := &Draft{Schema: &schemas.Schema{Name: d.schemaName(), Unit: "row", Label: label.name,
		Grow: true, FoldIDs: true}, Rows: d.rows, Skipped: d.skipped, How: d.how,
		Notes: map[string]string{}, Questions: d.questions}
	for _, p := range d.columns {
		if p != label && d.options.Label == "" && label.event == 0 && p.canBeLabel(d.rows) {
			out.Labels = append(out.Labels, p.name)
		}
	}
	if len(label.column.Categories) > 0 && !label.namesItems() &&
		(label.withheld || label.mayBePersonal()) {
		out.Warnings = append(out.Warnings, fmt.Sprintf("column %s: the schema lists values of the "+
			"label; make sure that none is a person's name or id", label.name))
	}
	if err := d.setLabelDelay(out.Schema); err != nil {
		return nil, err
	}
	switch recommends := label.event != itemRole && d.choices.Horizon == "" &&
		d.draftRecommender(label, out); {
	case label.event == itemRole:
		err = d.draftEvents(label, out)
	case !recommends && d.choices.Baskets:
		err = usererr.WithHint(fmt.Errorf("--baskets: column %s does not hold the names or ids of items",
			label.name), "name the item column with --label COLUMN")
	case !recommends:
		err = d.chooseFeatures(label, out)
	case d.choices.Keep != nil:
		err = errors.New("--keep: a recommender has no input other than the customer's history")
	}
	if err != nil {
		return nil, err
	}
	d.askAboutTime(out)
	d.markInherited(out)
	d.markTimesOfDay(out)
	d.setZone(out)
	out.Schema.Complete()
	foldWidth(out.Schema)
	if out.Schema.Features() == 0 {
		return nil, usererr.WithHint(fmt.Errorf("%s: no usable column is left for predicting %s%s",
			d.name, label.name, out.reasons()), "to use a column anyway, pass --keep COLUMN")
	}
	if err := out.Schema.Validate(); err != nil {
		return nil, fmt.Errorf("%s: cannot draft a schema: %w", d.name, err)
	}
	if err := d.validateFile(out); err != nil {
		return nil, err
	}
	return out, nil
}

// inferKinds infers the kind of each column and hides values that may identify a person.
func (d *drafter) inferKinds() error {
	if err := d.inferEachKind(); err != nil {
		return err
	}
	d.hashUnsharedColumns()
	return nil
}

// inferEachKind infers the kind of each column independently of the other columns.
func (d *drafter) inferEachKind() error {
	nodes, err := d.findColumn(d.options.NodesBy)
	if err != nil {
		return err
	}
	var ambiguities []error
	for _, p := range d.columns {
		if p.defineEventColumn() {
			p.namesNodes = p == nodes
			continue
		}
		if p.owner || p == nodes && d.joint && p.aboutPeople() {
			p.namesNodes, p.column = p == nodes, schemas.Column{Name: p.name}
			p.ignorePersonal(cmp.Or(p.personalValues(), "ids of people"))
			continue
		}
		if p == nodes {
			p.namesNodes, p.ignored = true, "the column only assigns rows to nodes"
			continue
		}
		leftOut := d.leaveOutUnreadable(p)
		if err := p.checkAmbiguous(); err != nil && !leftOut && p.needsFormat() {
			if errors.Is(err, validate.ErrDecimalComma) {
				err = fmt.Errorf("%w, unless you pass %s", err, dialects.FlagText("ignore", p.name))
			}
			ambiguities = append(ambiguities, fmt.Errorf("%s: column %s: %w", d.name, p.name, err))
		}
		p.inferKind(d.rows)
		p.applyFileEvidence()
		if p.nameIsValue() {
			return fmt.Errorf("%s starts with a data row (containing %s) instead of a header; add a first "+
				"line with the column names", d.name, p.personal)
		}
		// One of several files may lack values, so only their pooled rows must have the kind.
		if p.kind != "" && ambiguities == nil && (p.values > p.nullWords || !d.partial) {
			if err := p.applyKind(d.rows); err != nil {
				return fmt.Errorf("--kind: column %s of %s cannot be %s: %w", p.name, d.name, p.kind, err)
			}
		}
		p.applyRole()
	}
	d.hasKinds = ambiguities == nil
	return errors.Join(ambiguities...)
}

// needsFormat reports whether the draft may read the column's cells as numbers or dates.
func (p *profile) needsFormat() bool {
	return !p.excluded && !p.group && (p.kind == "" || isMeasured(p.kind))
}

// reasons lists the first few ignored columns with their reasons, for appending to an error
// message.
func (d *Draft) reasons() (text string) {
	const maxListed = 5
	for _, c := range d.Ignored[:min(len(d.Ignored), maxListed)] {
		text += fmt.Sprintf("; %s: %s", c.Name, c.Why)
	}
	return text
}

// findColumn returns the column with the given name, ignoring case if there is no exact match. It
// returns nil if name is empty.
func (d *drafter) findColumn(name string) (*profile, error) {
	if name == "" {
		return nil, nil
	}
	names := d.columnNames()
	at := slices.Index(names, schemas.Composed(name))
	if at < 0 {
		at = slices.IndexFunc(names, func(own string) bool { return strings.EqualFold(own, name) })
	}
	if at < 0 {
		return nil, d.noColumn(name)
	}
	return d.columns[at], nil
}

func (d *drafter) columnNames() (names []string) {
	for _, p := range d.columns {
		names = append(names, p.name)
	}
	return names
}

// noColumn returns the error for a name that no column has.
func (d *drafter) noColumn(name string) error {
	err := fmt.Errorf("%s has no column %s; its columns are %.500s", d.name, schemas.Quoted(name),
		strings.Join(d.columnNames(), ", "))
	if near := nearest.Word(name, d.columnNames()); near != "" {
		return usererr.WithHint(err, usererr.DidYouMean(near))
	}
	return err
}

// unusedName appends underscores to name until it differs from every column name in the file.
func (d *drafter) unusedName(name string) string {
	for slices.ContainsFunc(d.columns, func(p *profile) bool { return p.name == name }) {
		name += "_"
	}
	return name
}

// schemaName derives the schema's name from the file name, without directory and extension.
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
	if p.unlisted && p.column.Hashed {
		d.Remarks = append(d.Remarks, fmt.Sprintf("column %s is hashed, because its values are rare or "+
			"look personal; trees can use it only if you declare them public with %s", p.name,
			dialects.FlagText("public-values", p.name)))
	}
	if p.kept && p.personal != "" && !p.public && p.column.Categories != nil {
		d.Warnings = append(d.Warnings, fmt.Sprintf("column %s: the schema lists its frequent values; "+
			"if they name people, add %s", p.name, dialects.FlagText("kind", p.name+"=id")))
	}
	p.column.Remarks = p.hasRemarks && isMeasured(p.column.Kind)
	d.Schema.Columns = append(d.Schema.Columns, p.column)
}

// add adds a profile for a new column. The last argument is the expected total number of columns.
// It is needed because all profiles share one memory budget.
func (d *drafter) add(name string, among int) *profile {
	d.byName[name] = len(d.columns)
	p := newProfile(name, readers.NewParser(d.how).NewProbe(d.separator == ';'), among, &d.sampler)
	d.columns, p.line = append(d.columns, p), &d.line
	p.kind = d.choices.kindOf(name)
	p.namedAsTime = d.namesTime(p)
	p.isLabel = SameName(name, d.options.Label)
	if SameName(name, d.choices.Owner) {
		p.guests = d.choices.guests()
	}
	p.hidesRemarks = isMeasured(p.kind) ||
		slices.ContainsFunc(d.remarked, func(other string) bool { return SameName(other, name) })
	if p.isLabel && !d.choices.Filled { // with Filled, omitted means false
		p.pending, p.pendingRows = d.choices.Pending, map[string]int{}
	}
	if d.keepsValues {
		p.recorded, p.row = &valueLog{full: d.logIsFull}, &d.rows
		p.probe.AddMissing(d.outlierWords(name))
	}
	p.mayBeMeasurement = d.allowsMeasurement(p)
	d.unrecorded.watch(p)
	return p
}

// readTable profiles a CSV file, a Parquet file or a workbook.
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
			p.unusable = "the column contains " + declared.Unreadable
		}
	}
	defer takeWarnings(t, columns)
	defer func() { d.skipped.Warnings = append(d.skipped.Warnings, t.NoteWarnings()...) }()
	t.LookAhead(func(row []string) {
		for i, p := range columns {
			p.probe.LearnDateOrder(strings.TrimSpace(row[i]))
		}
	})
	for i, form := range t.ColumnForms() {
		columns[i].probe.UseOwnForm(form)
	}
	// Skip unnamed columns.
	d.columns = slices.DeleteFunc(slices.Clone(columns),
		func(p *profile) bool { return p.name == "" })
	d.findTimesOfDayIn(t, columns)
	var written, filled []string
	read := func() error {
		line, fields, err := t.Next()
		if errors.Is(err, io.EOF) {
			markUnreadable(t, columns)
		}
		if err != nil {
			return err
		}
		d.line = line
		written = fields
		filled = append(filled[:0], fields...)
		d.observeFields(filled, columns)
		return nil
	}
	if d.along != nil && t.Separator != 0 {
		err := d.along(parse.SharedRows{Table: t, Next: func() (int, []string, error) {
			d.readRow(read)
			if d.skipped.Rows > 0 || d.end != nil && !errors.Is(d.end, io.EOF) {
				return 0, nil, errInvalidRow
			}
			if d.end != nil {
				return 0, nil, io.EOF
			}
			return d.line, written, nil
		}})
		if err != nil {
			return fmt.Errorf("read %s: %w", d.name, err)
		}
	}
	return d.readRows(read)
}

// observeFields completes a table's row in place, and adds it to the profiles of its fields.
func (d *drafter) observeFields(fields []string, columns []*profile) {
	d.joinFields(fields, columns)
	d.inherits.fill(func(name string) (any, bool) {
		at := d.byName[name]
		return fields[at], columns[at].isEmpty(fields[at])
	}, func(name string, v any) { fields[d.byName[name]] = parse.CellText(v) })
	for i, text := range fields {
		if columns[i].name != "" {
			columns[i].observe(text)
		}
	}
}

// readRows reads the remaining rows. `read` adds one row to the profiles.
func (d *drafter) readRows(read func() error) error {
	for d.end == nil {
		d.readRow(read)
	}
	if errors.Is(d.end, io.EOF) {
		return nil
	}
	return d.end
}

// readRow reads one row, which it skips if it is among the first how.SkipBad invalid ones. It sets
// d.end if there is no further row.
func (d *drafter) readRow(read func() error) {
	if d.onlyHead && d.rows >= d.headRows() {
		d.end = io.EOF
		return
	}
	d.sampleRow()
	err := read()
	if err == nil {
		d.finishRow()
	} else if bad, ok := errors.AsType[*validate.BadRow](err); ok {
		d.end = d.badRows.Add(bad, err, &d.skipped)
	} else {
		d.end = err
	}
}
