package parse

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// Omission says why a row of a file is not delivered. An import must not take such a row for
// absent.
type Omission uint8

// The reasons for which Config.Omitted receives a row.
const (
	// OmittedOpen is a valid row that lacks its outcome or a required customer. It has all its
	// values.
	OmittedOpen Omission = iota
	// OmittedBad is a bad row that was skipped, or a line whose group lacks its first line. It has
	// only its key, group and time, as far as they can be read. All other values are missing. Rows
	// of totals, repeated headers and rows without any value are not reported.
	OmittedBad
	// OmittedFiltered is a row that Config.Filter does not select. It has only its time, and is
	// reported only if that can be read. A line of a schema with totals must also have its label.
	OmittedFiltered
)

// omissions reports rows to Config.Omitted. It has its own parser state, so that an omitted row
// never changes a warning or the detected format.
type omissions struct {
	report func(schemas.Row, Omission) error
	schema *schemas.Schema
	places []int
	main   *fieldParser // the parser of the delivered rows
	fields fieldParser
	blank  schemas.Row
	row    schemas.Row
	time   int // index of the time column, or -1

	// The last time of a filtered row, because times repeat. The value is NaN if it is unreadable.
	lastText string
	lastTime float64
	filtered schemas.Row
}

// omitted returns nil if Config.Omitted is nil. Most files omit no row, so the state is created on
// first use.
func (f *rowReader) omitted() *omissions {
	if f.fields.config.Omitted == nil || f.omissions != nil {
		return f.omissions
	}
	config := f.fields.config
	config.Texts = nil
	o := &omissions{report: *config.Omitted, schema: f.schema, places: f.places, main: &f.fields,
		fields: newFieldParser(config, f.schema), time: -1, lastTime: math.NaN()}
	o.fields.noHints = true
	o.blank = make(schemas.Row, f.places[len(f.schema.Columns)])
	for k := range f.schema.Columns {
		switch f.schema.Columns[k].Kind {
		case schemas.Text, schemas.Sequence, schemas.Image:
			continue
		case schemas.Time:
			o.time = k
		}
		for i := f.places[k]; i < f.places[k+1]; i++ {
			o.blank[i] = math.NaN()
		}
	}
	o.row = slices.Clone(o.blank)
	o.filtered = slices.Clone(o.blank)
	f.omissions = o
	return o
}

// omitOpen reports the current row, which is valid. Call it before its growth is rolled back.
func (f *rowReader) omitOpen(row schemas.Row) error {
	report := f.fields.config.Omitted
	if report == nil || f.source.isBlank() {
		return nil
	}
	f.publish(f.rowInfo())
	return (*report)(row, OmittedOpen)
}

// omitBad reports the current line. The schema must have no uncommitted growth.
func (f *rowReader) omitBad() error {
	if f.fields.config.Omitted == nil || f.source.isBlank() {
		return nil
	}
	o := f.omitted()
	copy(o.row, o.blank)
	for k, cell := range f.source.cells() {
		if c := &f.schema.Columns[k]; c.Of == "" && (c.Key || c.Group || k == o.time) {
			o.read(o.row, k, cell)
		}
	}
	f.publish(rowInfo{})
	defer f.rollBack()
	return o.report(o.row, OmittedBad)
}

// wantsTime reports whether to report a filtered row with the given label. Lines that await their
// quantity must not turn a day into one without sales. o may be nil.
func (o *omissions) wantsTime(label string) bool {
	if o == nil || o.time < 0 {
		return false
	}
	label = strings.TrimSpace(label)
	return o.schema.Problem() != schemas.Totals || o.schema.LabelColumn().Count ||
		!schemas.IsBlank(label) && !slices.Contains(o.fields.missing, label)
}

// omitFiltered reports a row that the filter leaves out, given the text of its time.
func (f *rowReader) omitFiltered(text string) error {
	o := f.omissions
	at := o.places[o.time]
	if text != o.lastText {
		o.read(o.filtered, o.time, text)
		f.rollBack()
		o.lastText = text
		o.lastTime = o.filtered[at]
	}
	if math.IsNaN(o.lastTime) {
		return nil
	}
	o.filtered[at] = o.lastTime
	return o.report(o.filtered, OmittedFiltered)
}

// read parses a field or a JSON value as column k. An invalid value becomes a missing one.
func (o *omissions) read(row schemas.Row, k int, cell any) {
	o.fields.times.order = cmp.Or(o.fields.times.order, o.main.times.order)
	o.fields.pointsMayGroup = o.main.pointsMayGroup
	o.fields.numbers[k].form = o.main.numbers[k].form

	into := row[o.places[k]:o.places[k+1]]
	_, isText := cell.(string)
	_, isDigits := cell.(json.Number)
	text := CellText(cell)
	var err error
	if isText || isDigits || cell == nil || k == o.time || slices.Contains(o.fields.missing, text) {
		err = o.fields.parse(o.schema, k, text, into)
	} else {
		err = o.fields.parseValue(o.schema, k, cell, into)
	}
	if err != nil {
		copy(into, o.blank[o.places[k]:])
	}
}

// conflict returns an error if times were reported in the date order of earlier imports, and the
// file then proved to have the other order. The reported period is then wrong. o may be nil.
func (o *omissions) conflict() error {
	if o == nil {
		return nil
	}
	return o.fields.times.contradicted(cmp.Or(o.fields.times.order, o.main.times.order))
}

// rawLine gives access to the cells of the line that a reader has read last.
type rawLine interface {
	// isBlank reports whether the line has no value, or is no row, such as a line of totals.
	isBlank() bool
	// cells returns the fields or JSON values by schema column. It returns none if the line cannot
	// be split into cells.
	cells() map[int]any
}

func (f *tableReader) isBlank() bool {
	return f.table.noRow || f.texts != nil && isBlank(f.texts)
}

func (f *tableReader) cells() map[int]any {
	cells := map[int]any{}
	for i, text := range f.texts {
		if k := f.columns[i]; k >= 0 {
			cells[k] = text
		}
	}
	return cells
}

func (f *LineReader) isBlank() bool {
	members, flat := flatMembers(f.flat[:0], f.text)
	f.flat = members
	return flat && !slices.ContainsFunc(members,
		func(m jsonMember) bool { return strings.TrimSpace(CellText(m.value)) != "" })
}

func (f *LineReader) cells() map[int]any {
	cells := map[int]any{}
	_, object, _ := Members(f.text) // an invalid object has no cells
	for name, value := range object {
		if k := f.column(name); k >= 0 {
			cells[k] = value
		}
	}
	return cells
}
