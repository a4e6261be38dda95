package leakage

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/inputchange"
)

// table holds the rows to compare. A group is one row with the values of its first line, because an
// order's lines are not independent evidence, and later lines may leave the order's fields empty.
type table struct {
	all, inputs, keys        []*column
	label, time, group, shop *column // the last three may be nil
	labelled, open           []*row
	dateOrder                string // of the first file that reveals one
}

type column struct {
	schemas.Column
	at     int               // index in a row's cells
	texts  map[uint32]string // the canonical text of each value
	absent bool              // true if no file of open rows has the column
}

type row struct {
	cells []cell
	time  float64 // Unix seconds, or NaN
	shop  string  // empty if unknown
	// pending says that the label is. If it is merely unlisted or a remark, the row may be closed.
	pending, unlisted bool
}

type cell struct {
	value  uint32  // checksum of the canonical text
	sum    uint32  // of the values of all lines, whose order can differ between files
	number float32 // for a date, the days since the row's time; NaN if there is no number
}

const (
	empty = 0            // the value of an empty cell
	day   = 24 * 60 * 60 // seconds
)

func (c *column) value(r *row) uint32 { return r.cells[c.at].value }

// is returns a test for the rows that hold a value.
func (c *column) is(value uint32) func(*row) bool {
	return func(r *row) bool { return c.value(r) == value }
}

// readTable reads the labelled and the open rows. A row that is younger than the label delay is
// neither, because it may or may not have its outcome.
func readTable(s *schemas.Schema, inputs []schemas.Column, c Config) (*table, error) {
	t := newTable(s, inputs, c.NodesBy)
	for _, file := range c.Files {
		rows, _, err := t.read(file, s)
		if err != nil {
			return nil, err
		}
		immature := schemas.Immature(s, rows, func(r *row) float64 { return r.time })
		for _, r := range rows {
			r.shop = cmp.Or(r.shop, file.Path)
			isOpen := r.pending || !t.label.Filled && t.label.value(r) == empty
			if isOpen && !r.unlisted && len(c.Open) == 0 {
				t.open = append(t.open, r)
			} else if !isOpen && !immature(r) {
				t.labelled = append(t.labelled, r)
			}
		}
	}
	for i, file := range c.Open {
		rows, absent, err := t.read(file, s)
		if err != nil {
			return nil, err
		}
		t.open = append(t.open, rows...)
		for k, own := range t.all {
			own.absent = absent != nil && absent[k] && (i == 0 || own.absent)
		}
	}
	return t, nil
}

func newTable(s *schemas.Schema, inputs []schemas.Column, nodesBy string) *table {
	t := &table{}
	add := func(c schemas.Column) *column {
		t.all = append(t.all, &column{Column: c, at: len(t.all), texts: map[uint32]string{}})
		return t.all[len(t.all)-1]
	}
	for _, c := range s.Columns {
		switch {
		case c.Kind == schemas.Time:
			t.time = add(c)
		case c.Group:
			t.group = add(c)
			t.keys = append(t.keys, t.group)
		case c.Key:
			t.keys = append(t.keys, add(c))
		}
	}
	// The time column comes first, because other dates are measured from it.
	t.label = add(*s.LabelColumn())
	for _, c := range inputs {
		t.inputs = append(t.inputs, add(c))
	}
	if nodesBy != "" {
		t.shop = add(schemas.Column{Name: nodesBy, Kind: schemas.Category})
	}
	return t
}

// read returns the rows of a file. See readCells for `absent`.
func (t *table) read(file File, s *schemas.Schema) (rows []*row, absent []bool, err error) {
	probes := make([]*parse.Probe, len(t.all))
	for k := range probes {
		probes[k] = readers.NewParser(file.How).NewProbe(false)
	}
	groups := map[string]*row{}
	absent, err = readCells(file, s, t.all, func(texts []string) {
		line := t.parseLine(probes, texts)
		first := line
		if t.group != nil && t.group.value(line) != empty {
			name := strings.Clone(texts[t.group.at])
			if t.group.Owner { // a customer can have both closed and open orders
				name += fmt.Sprint(" ", line.time)
			}
			first = cmp.Or(groups[name], line)
			groups[name] = first
		}
		if first == line {
			rows = append(rows, line)
		}
		for k, c := range line.cells {
			if first == line || !t.all[k].Inherit {
				first.cells[k].sum += c.value
			}
		}
	})
	return rows, absent, err
}

func (t *table) parseLine(probes []*parse.Probe, texts []string) *row {
	r := &row{cells: make([]cell, len(texts)), time: math.NaN()}
	for k, c := range t.all {
		text, number := t.canonical(c, probes[k], texts[k])
		switch {
		case c == t.time:
			r.time = number
		case c == t.label && schemas.IsPending(&c.Column, texts[k]) && !probes[k].IsMissing(texts[k]):
			r.pending, r.unlisted = true, !schemas.Declares(&c.Column, texts[k])
		case c == t.label && c.Remarks && !schemas.IsBlank(texts[k]) && schemas.IsRemark(texts[k]),
			c == t.label && schemas.IsUnknown(&c.Column, text):
			r.pending, r.unlisted = true, true
		case c == t.shop:
			r.shop = strings.Clone(text)
		case c.Since != "":
			number = (number - r.time) / day
		}
		value := crc32.ChecksumIEEE([]byte(text))
		if c.texts[value] == "" {
			c.texts[value] = strings.Clone(text)
		}
		r.cells[k] = cell{value: value, number: float32(number)}
	}
	return r
}

var timeSchema = &schemas.Schema{Columns: []schemas.Column{{Kind: schemas.Time}}, Label: "-"}

// canonical returns the same text for cells that mean the same, also in files of different formats.
// It also returns the cell's number or Unix time, or NaN.
func (t *table) canonical(c *column, p *parse.Probe, text string) (string, float64) {
	x := []float64{0}
	switch {
	case p.IsMissing(text), schemas.IsEmptyCell(&c.Column, text),
		schemas.IsMissingWord(text) && c.Kind == schemas.Category &&
			!slices.Contains(c.Categories, text):
		return "", math.NaN()
	case c.Kind == schemas.Time || c.Since != "":
		// A few days of open rows may not reveal the order of day and month.
		if p.Read(timeSchema, text, x) == nil ||
			p.Read(timeSchema, schemas.YearFirst(text, t.dateOrder), x) == nil {
			t.dateOrder = cmp.Or(t.dateOrder, p.DateOrder())
			at := schemas.StoredTime(x[0]).UTC()
			return at.Format(time.DateTime), float64(at.Unix())
		}
	case c.Kind == schemas.Boolean && schemas.FromText(&c.Column, text, x) == nil:
		return strconv.FormatBool(x[0] == 1), x[0]
	case c.Kind == schemas.Numeric:
		number, err := p.Number(text)
		if err == nil && schemas.ParseNumber(number, &x[0]) == nil ||
			schemas.FromText(&c.Column, text, x) == nil { // a duration
			return strconv.FormatFloat(x[0], 'f', -1, 32), x[0]
		}
	}
	return schemas.WithoutFraction(schemas.Folded(text)), math.NaN()
}

// labelsOf returns the labels of some labelled rows.
func (t *table) labelsOf(rows []*row) inputchange.Labels {
	label, values := schemas.Column{Name: t.label.Name, Kind: schemas.Numeric}, []float64{}
	classes := slices.Sorted(maps.Keys(t.label.texts))
	if t.label.Kind != schemas.Numeric {
		label.Kind = schemas.Category
		for _, value := range classes {
			label.Categories = append(label.Categories, t.label.name(value))
		}
	} else if t.label.Since != "" {
		label.Name += " (in days)"
	}
	for i, r := range rows {
		values = append(values, float64(r.cells[t.label.at].number))
		if label.Kind == schemas.Category {
			class, _ := slices.BinarySearch(classes, t.label.value(r))
			values[i] = float64(class)
		}
	}
	return inputchange.NewLabels(&label, values, len(rows))
}

// name returns a value as messages show it.
func (c *column) name(value uint32) string {
	if value == empty {
		return "empty"
	}
	return fmt.Sprintf("%.40q", c.texts[value])
}
