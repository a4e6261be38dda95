package parse

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/timezone"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// minOneLabelRows is the minimum number of rows for the warning that all rows have the same label.
const minOneLabelRows = 50

// rowReader holds the state that the readers of all formats share. It builds rows for a schema and
// keeps track of invalid ones.
type rowReader struct {
	name        string
	schema      *schemas.Schema
	places      []int
	table       *Table // nil for JSON and labelled texts
	columns     []int  // schema column index of each field in the table; -1 if ignored
	locator     Locator
	label       int // index of the label's column
	badRows     validate.BadRowLimit
	fields      fieldParser
	checker     validate.Checker
	faults      []validate.CellError // errors in the current row, collected if Config.Bad is set
	labelCounts [2]int               // counts of false and true values of a boolean label
	labelErr    error                // error for the first label that is neither false nor true
	skipped     validate.Skipped
	// absent lists the schema columns that the current row lacks. Only a schema that sets Grow
	// allows this.
	absent []int
	// lacksOwner is true if the current row must be skipped because its required owner column is
	// a marker such as NA, or is empty in a schema that sets Grow.
	lacksOwner bool
	lacksKey   string // the first key column that is empty in the current row; see finishRow
	pending    pendingRows

	spare    schemas.Row  // the memory of every row; nil unless rows are reused
	ends     []endCell    // cells of the current row that are parsed last
	inherits *inheritance // nil if no column inherits

	source    rawLine
	omissions *omissions      // see omitted
	aliases   records.Aliases // of the current row's customer

	identifiers *identifierReader    // may be nil
	events      *schemas.EventLayout // nil unless the rows are events
}

func newRowReader(name string, s *schemas.Schema, config Parser) rowReader {
	f := rowReader{name: name, schema: s, places: schemas.Places(s), label: schemas.LabelIndex(s),
		badRows: validate.BadRowLimit{Max: config.SkipBad, Handler: config.Bad},
		fields:  newFieldParser(config, s),
		checker: validate.NewChecker(s, config.Review, config.AsIs)}
	f.pending.unlisted = map[string]int{}
	f.inherits, f.events = newInheritance(s, &f.fields), eventLayout(s, config)
	f.checker.NoIDs = f.events != nil && config.Batch
	return f
}

// readAll calls `next` to read rows until io.EOF, and passes every row to the callback `each`. If
// the schema derives sequences from earlier rows, readAll reads all rows before it passes on any.
// Rows with a validate.BadRow error are skipped, up to the configured limit.
func (f *rowReader) readAll(
	next func() (line int, row schemas.Row, err error), each func(line int, row schemas.Row) error,
) (validate.Skipped, error) {
	if err := f.useDerivedLabel(); err != nil {
		return f.skipped, err
	}
	// If rows are buffered until the end of the file, this map keeps their metadata, keyed by the
	// address of each row's first value. Rows without metadata have no entry.
	held := map[*float64]rowInfo{}
	emit := func(line int, row schemas.Row) error {
		if err := each(line, row); err != nil {
			name, line := f.locator.Place(f.name, line)
			return fmt.Errorf("%s:%d: %w", name, line, err)
		}
		return nil
	}
	take, g := emit, schemas.NewGathering(f.schema)
	if f.fields.config.scoring != nil {
		g, f.badRows.Max = nil, math.MaxInt
	}
	if f.fields.config.streamBaskets && f.schema.Problem().UsesLog() {
		g = nil
	}
	if g != nil {
		take = func(line int, row schemas.Row) error {
			if n := f.rowInfo(); n.zoneless || len(n.absent) > 0 || n.aliases != "" {
				held[&row[0]] = n
			}
			return g.Add(line, row)
		}
	} else if f.fields.config.reuseRows {
		f.spare = make(schemas.Row, f.places[len(f.schema.Columns)])
	}
	for {
		line, row, err := next()
		if err := f.fields.config.scoring.afterRow(f); err != nil {
			return f.skipped, err
		}
		if errors.Is(err, io.EOF) {
			break
		}
		switch {
		case err != nil:
			f.rollBack()
			if err = f.skipBad(err); err == nil {
				err = f.omitBad()
			}
		case f.countRow(row):
			f.commit()
			err = f.skipBad(take(line, row))
		default:
			err = f.omitOpen(row)
			f.rollBack()
		}
		if err != nil {
			return f.skipped, err
		}
	}
	if err := cmp.Or(f.finishDialect(), f.checkTimeNumbers()); err != nil {
		return f.skipped, err
	}
	if err := f.badRows.Check(&f.skipped); err != nil {
		return f.skipped, err
	}
	if err := cmp.Or(f.checkLabelsAndNumbers(), f.validateFile()); err != nil || g == nil {
		return f.skipped, err
	}
	return f.skipped, g.Each(func(line int, row schemas.Row) error {
		f.publish(held[&row[0]])
		return emit(line, row)
	})
}

// skipBad counts a validate.BadRow, and returns nil if the limit allows skipping it. It returns any
// other error unchanged.
func (f *rowReader) skipBad(err error) error {
	if bad, ok := errors.AsType[*validate.BadRow](err); ok {
		return f.badRows.Add(bad, err, &f.skipped)
	}
	return err
}

// countRow reports whether a valid row should be delivered to the caller, and counts the open ones.
func (f *rowReader) countRow(row schemas.Row) bool {
	counts := true
	if f.events != nil {
		counts = f.countEvent(row)
	} else if (f.allowsOpenRows() || f.pending.cell != "") &&
		!f.fields.config.Unlabelled && math.IsNaN(row[f.places[f.label]]) {
		f.pending.count(&f.schema.Columns[f.label])
		if f.keepsPending() {
			f.pending.kept++
		} else {
			f.skipped.NoOutcome++
			counts = f.fields.config.keepWaiting && f.schema.LabelDelay != ""
		}
	}
	if counts && f.lacksOwner {
		f.skipped.NoOwner++
		return false
	}
	return counts
}

// commit keeps the schema extensions that were made for the current row, and prepares its delivery.
func (f *rowReader) commit() {
	if g := f.fields.config.Growth; g != nil {
		growth.Commit(g)
	}
	f.publish(f.rowInfo())
}

// rollBack undoes the schema extensions that were made for the current row.
func (f *rowReader) rollBack() {
	if g := f.fields.config.Growth; g != nil {
		growth.Rollback(g)
	}
}

// allowsOpenRows reports whether an empty label means that the outcome is not known yet. Otherwise
// it is an error.
func (f *rowReader) allowsOpenRows() bool { return f.schema.Grow || f.schema.LabelDelay != "" }

// keepsPending reports whether the current row is pending, and is delivered nevertheless.
func (f *rowReader) keepsPending() bool {
	return f.pending.cell != "" && f.lacksKey == "" && f.fields.config.keepPending
}

// rowInfo is the metadata that the caller receives with a row.
type rowInfo struct {
	zoneless bool  // true if the time zone of the row's time is uncertain
	absent   []int // indexes of the schema columns that the row lacks
	aliases  records.Aliases
}

func (f *rowReader) rowInfo() rowInfo {
	zoneless := f.fields.config.Zoneless
	return rowInfo{zoneless != nil && *zoneless, f.absent, f.aliases}
}

func (f *rowReader) publish(n rowInfo) {
	config := &f.fields.config
	if config.Zoneless != nil {
		*config.Zoneless = n.zoneless
	}
	if config.Aliases != nil {
		*config.Aliases = n.aliases
	}
	if config.Growth != nil {
		growth.SetAbsent(config.Growth, n.absent)
	}
}

// newRow returns a row without values.
func (f *rowReader) newRow() schemas.Row {
	if texts := f.fields.config.Texts; texts != nil {
		clear(*texts)
	}
	f.checker.NextRow()
	f.ends, f.lacksKey, f.pending.cell = f.ends[:0], "", ""
	f.lacksOwner = false
	f.aliases = ""
	row := f.spare
	clear(row)
	if row == nil {
		row = make(schemas.Row, f.places[len(f.schema.Columns)])
	}
	if f.fields.config.Unlabelled {
		row[f.places[f.label]] = math.NaN()
	}
	if sc := f.fields.config.scoring; sc != nil {
		sc.clear(row, f.places)
	}
	return row
}

// set fills column k of a row by calling the given function, and validates the result. Errors
// include the column's name.
func (f *rowReader) set(
	row schemas.Row, k int, read func(c *schemas.Column, into []float64) error,
) error {
	c, into := &f.schema.Columns[k], row[f.places[k]:f.places[k+1]]
	f.fields.lastEmpty, f.fields.lastGuest = false, false
	err := read(c, into)
	if err == nil {
		f.checker.Value(c, k, into[0])
	}
	if f.eventMayOmit(c) && (err == nil || f.fields.lastEmpty) && (!c.Key || c.Kind == schemas.Time) {
		if err != nil {
			into[0] = math.NaN()
		}
		return nil
	}
	if err == nil && k == f.label && math.IsNaN(into[0]) {
		err = errNoLabel
	}
	if k == f.label && err != nil && (err == errNoLabel || f.fields.lastEmpty) {
		if f.allowsOpenRows() {
			into[0] = math.NaN()
			return nil
		}
		err = growth.MarkStrict(f.fields.config.Growth, err)
	}
	guest := f.fields.lastGuest || f.fields.lastEmpty && f.schema.Grow
	if err != nil && c.Owner && guest && !f.fields.config.Unlabelled {
		f.lacksOwner = true
		into[0] = math.NaN()
		return nil
	}
	if err == nil && c.Key && math.IsNaN(into[0]) {
		if f.skipsOpenRows() {
			f.lacksKey = cmp.Or(f.lacksKey, c.Name)
			return nil
		}
		err = errNoKey
	}
	if k == f.label && c.Kind == schemas.Boolean {
		err = f.countLabel(into[0], err)
	}
	return f.columnError(c.Name, err)
}

var (
	errNoLabel = errors.New("the label is missing")
	errNoKey   = errors.New("the key is missing")
)

// finishRow does the work that needs all cells of a row.
func (f *rowReader) finishRow(row schemas.Row) error {
	err := f.setEnds(row)
	if err == nil && f.events != nil {
		return f.checkEvent(row)
	}
	// A row that is skipped for lack of a label needs no key.
	if err == nil && f.lacksKey != "" && !math.IsNaN(row[f.places[f.label]]) {
		return f.columnError(f.lacksKey, errNoKey)
	}
	return err
}

// skipsOpenRows reports whether rows without a label are left out.
func (f *rowReader) skipsOpenRows() bool {
	return f.schema.Grow && f.schema.LabelDelay == "" && !f.fields.config.Unlabelled
}

// columnError prefixes an error with the column's name. If Config.Bad is set, it records the error
// and returns nil instead, so that the rest of the row is checked too.
func (f *rowReader) columnError(column string, err error) error {
	if err == nil {
		return nil
	}
	err = hideCells(f.schema, err)
	if f.fields.config.Bad != nil {
		f.faults = append(f.faults, validate.CellError{Column: column, Err: err})
		return nil
	}
	return fmt.Errorf("column %s: %w", column, err)
}

// countLabel adds one row's boolean label to the counts of false and true labels. If the label was
// not a valid boolean, it saves the error instead. Only the first such error is kept.
func (f *rowReader) countLabel(value float64, err error) error {
	if err == nil {
		f.labelCounts[int(value)]++
	} else if errors.Is(err, schemas.ErrNotBoolean) {
		err = usererr.WithKind(err, validate.ErrLabelWords)
		f.labelErr = cmp.Or(f.labelErr, err)
	}
	return err
}

// setText reads one column of a row from the text of a field.
func (f *rowReader) setText(row schemas.Row, k int, text string) error {
	if f.isCount(k) && strings.TrimSpace(text) == "" {
		row[f.places[k]] = 1
		return nil
	}
	if k == f.label && f.fields.config.Unlabelled && strings.TrimSpace(text) == "" &&
		!f.schema.Columns[k].Filled || f.fields.config.scoring.skips(k) {
		return nil
	}
	if c := &f.schema.Columns[k]; schemas.HasPending(c) && f.fields.isPending(c, fieldText(text)) {
		row[f.places[k]], f.pending.cell = math.NaN(), fieldText(text)
		return nil
	}
	if f.schema.Columns[k].Since != "" {
		text = strings.TrimSpace(text)
		f.fields.times.learn(text)
		f.ends = append(f.ends, endCell{k, text})
		return nil
	}
	faults := len(f.faults)
	err := f.set(row, k, func(c *schemas.Column, into []float64) error {
		if err := f.fields.parse(f.schema, k, text, into); err != nil {
			return err
		}
		if err := f.fields.config.scoring.checkPercent(c, k, text, into[0]); err != nil {
			return err
		}
		return f.checker.Text(c, k, text, into[0])
	})
	if f.fields.config.Aliases != nil && f.schema.Columns[k].Owner &&
		!math.IsNaN(row[f.places[k]]) {
		if alias, ok := records.EmailAlias(text); ok {
			f.aliases = f.aliases.With(alias)
		}
	}
	if err != nil || len(f.faults) > faults || f.schema.Columns[k].Kind != schemas.Time {
		return err
	}
	row[f.places[k]], err = f.fields.times.observe(&f.schema.Columns[k], row[f.places[k]])
	if err != nil {
		return f.columnError(f.schema.Columns[k].Name, err)
	}
	if math.IsNaN(row[f.places[k]]) {
		text = ""
	}
	text = strings.TrimSpace(text)
	numbers := &f.fields.times.numbers
	numbers.observe(&f.schema.Columns[k], text, row[f.places[k]])
	text = f.fields.times.yearFirst(numbers.date(&f.schema.Columns[k], text))
	if zoneless := f.fields.config.Zoneless; zoneless != nil {
		zone := f.fields.config.Zone
		*zoneless = isDateInDigits(text) ||
			(zone == "" || f.fields.times.earlierZone != "") && schemas.Zoneless(text) ||
			timezone.IsUTC(zone) && schemas.ZoneAbbreviation(text) != ""
	}
	if texts := f.fields.config.Texts; texts != nil {
		(*texts)[k] = f.fields.times.inZone(text)
	}
	f.fields.times.checkZone(text)
	f.fields.observeClock(text)
	f.fields.times.abbreviations.observe(*f.checker.Line, text, f.fields.times.zones,
		f.fields.config.scoring == nil && f.fields.config.Zone == "")
	return schemas.SetParts(f.schema, row, f.places, text, f.fields.times.zones)
}

// checkLabelsAndNumbers runs the checks that are possible only after the whole file has been read.
// For example, it returns an error if every decimal separator in a column could also be a thousands
// separator. If Config.DecimalComma is set, that case only adds a warning to f.skipped.
func (f *rowReader) checkLabelsAndNumbers() error {
	config := f.fields.config
	if config.Positive != "" && !f.fields.sawPositive {
		return fmt.Errorf("%s: no row has the label %s, which was specified as the positive label",
			f.name, schemas.Quoted(config.Positive))
	}
	no, yes := f.labelCounts[0], f.labelCounts[1]
	oneLabel := (no == 0) != (yes == 0)
	if oneLabel && no+yes >= minOneLabelRows {
		f.skipped.OneLabel = fmt.Sprintf("%s: label %s is %v in all %d rows", f.name, f.schema.Label,
			yes > 0, no+yes)
	}
	// Some labels were invalid, and all valid labels have the same value. Skipping the invalid rows
	// would drop a whole class, so reject the file.
	if f.labelErr != nil && oneLabel {
		return fmt.Errorf("%s: column %s: %w; rows with this error cannot be skipped, because the "+
			"remaining rows would all have the same label",
			f.name, f.schema.Label, f.labelErr)
	}
	if config.Numbers != "" || !f.fields.pointsMayGroup && !config.DecimalComma {
		return nil
	}
	warnings := f.fields.thousandsWarnings(f.schema)
	if config.DecimalComma {
		f.skipped.SeparatorWarnings = warnings
		return nil
	}
	if len(warnings) > 0 {
		return usererr.WithKind(fmt.Errorf("%s: %s", f.name, warnings[0]), validate.ErrThousands)
	}
	return nil
}

// badRow returns a validate.BadRow that combines err with the column errors collected for the
// current row. It returns nil if there are no errors.
func (f *rowReader) badRow(line int, err error) error {
	faults := f.faults
	f.faults = nil
	if err != nil {
		faults = append(faults, validate.CellError{Err: err})
	}
	if len(faults) == 0 {
		return nil
	}
	return f.locator.badRow(f.name, line, faults)
}
