package leakage

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
)

// table holds the rows to compare. It has only the first row of each group, because an order's
// lines are not independent evidence, and later lines may leave the order's fields empty.
type table struct {
	// The columns that are read. The last three are nil if there is no such column.
	inputs            []*column
	label             *column
	time, group, shop *column
	all               []*column
	dates             []*column // the columns that are measured from the time column

	labelled []*row // in time order, or in file order if there are no times
	byShop   []*row // the labelled rows of one shop after another, in file order
	open     []*row

	openIsUnlabelled bool // the open rows are the rows without a label, and not those of a file
}

// column is a column of the files. Its distinct values are numbered, and `empty` is the first.
type column struct {
	schemas.Column
	at        int      // index in a row's values
	values    []string // canonical texts
	spellings []string // the first cell with each value
	numbers   map[string]int32
	absent    bool // true if no file of open rows has the column
}

const empty = 0

type row struct {
	values []int32
	// offsets holds the seconds from the row's time to each of table.dates, or NaN.
	offsets []float64
	time    float64 // NaN if unknown
	shop    string  // empty if unknown
}

// readTable reads the labelled and the open rows.
func readTable(s *schemas.Schema, inputs []schemas.Column, c Config) (*table, error) {
	t := &table{openIsUnlabelled: len(c.Open) == 0}
	for _, input := range inputs {
		t.inputs = append(t.inputs, t.add(input))
	}
	t.label = t.add(*s.LabelColumn())
	for _, own := range s.Columns {
		switch {
		case own.Kind == schemas.Time:
			t.time = t.add(own)
		case own.Group:
			t.group = t.add(own)
		}
	}
	if c.NodesBy != "" {
		t.shop = t.add(schemas.Column{Name: c.NodesBy, Kind: schemas.Category})
	}
	for _, file := range c.Files {
		rows, _, err := t.read(file, s)
		if err != nil {
			return nil, err
		}
		t.addShop(file.Path, rows, s)
	}
	if len(c.Open) > 0 {
		t.open = nil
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
	t.byShop = slices.Clone(t.labelled)
	slices.SortStableFunc(t.byShop, func(a, b *row) int { return cmp.Compare(a.shop, b.shop) })
	slices.SortStableFunc(t.labelled, func(a, b *row) int { return cmp.Compare(a.time, b.time) })
	return t, nil
}

func (t *table) add(c schemas.Column) *column {
	added := &column{Column: c, at: len(t.all), values: []string{""}, spellings: []string{""},
		numbers: map[string]int32{"": empty}}
	t.all = append(t.all, added)
	if c.Since != "" {
		t.dates = append(t.dates, added)
	}
	return added
}

// addShop divides a shop's rows into labelled and open ones. A labelled row that is younger than
// the label delay is neither, because it may or may not have its outcome.
func (t *table) addShop(name string, rows []*row, s *schemas.Schema) {
	immature := schemas.Immature(s, rows, func(r *row) float64 { return r.time })
	for _, r := range rows {
		r.shop = cmp.Or(r.shop, name)
		if !t.label.Filled && r.values[t.label.at] == empty {
			t.open = append(t.open, r)
		} else if !immature(r) {
			t.labelled = append(t.labelled, r)
		}
	}
}

// read returns the first row of every group in a file. See readCells for `absent`.
func (t *table) read(file File, s *schemas.Schema) (rows []*row, absent []bool, err error) {
	probes := make([]*parse.Probe, len(t.all))
	for k := range probes {
		probes[k] = readers.NewParser(file.How).NewProbe(false)
	}
	seen := map[[2]string]bool{}
	absent, err = readCells(file, s, t.all, func(cells []string) {
		r := &row{values: make([]int32, len(cells)), time: math.NaN()}
		if t.time != nil {
			r.time = timeOf(probes[t.time.at], cells[t.time.at])
		}
		for k, c := range t.all {
			offset := math.NaN()
			if c.Since != "" {
				offset = secondsBetween(r.time, timeOf(probes[k], cells[k]))
				r.offsets = append(r.offsets, offset)
			}
			r.values[k] = c.number(c.canonical(probes[k], cells[k], offset), cells[k])
		}
		if t.shop != nil {
			r.shop = t.shop.values[r.values[t.shop.at]]
		}
		if t.group != nil && r.values[t.group.at] != empty {
			key := [2]string{t.group.values[r.values[t.group.at]]}
			if t.group.Owner && t.time != nil { // a customer can have both closed and open orders
				key[1] = strings.Clone(cells[t.time.at])
			}
			if seen[key] {
				return
			}
			seen[key] = true
		}
		rows = append(rows, r)
	})
	return rows, absent, err
}

// Dates are reduced to these values. A date before the row's time is a placeholder such as
// 1970-01-01, unless labelled rows have such dates too.
const anyDate, earlierDate = "a date", "an earlier date"

// canonical returns the same text for cells that mean the same, also in files of different formats.
// `offset` is the seconds from the row's time to the cell's date, or NaN.
func (c *column) canonical(p *parse.Probe, text string, offset float64) string {
	const day = 24 * 60 * 60
	var x [1]float64
	switch isDate := c.Kind == schemas.Time || c.Since != ""; {
	case p.IsMissing(text), schemas.IsEmptyCell(&c.Column, text),
		schemas.IsMissingWord(text) && c.Kind == schemas.Category &&
			!slices.Contains(c.Categories, text):
		return ""
	case offset < -day:
		return earlierDate
	case isDate && strings.ContainsFunc(text, unicode.IsDigit):
		return anyDate
	case c.Kind == schemas.Boolean && schemas.FromText(&c.Column, text, x[:]) == nil:
		return strconv.FormatFloat(x[0], 'f', -1, 64)
	case c.Kind == schemas.Numeric:
		if number, err := p.Number(text); err == nil && schemas.ParseNumber(number, &x[0]) == nil {
			return strconv.FormatFloat(x[0], 'f', -1, 64)
		}
	}
	return schemas.WithoutPoint(schemas.Folded(text))
}

func (c *column) number(value, cell string) int32 {
	n, known := c.numbers[value]
	if !known {
		n, value = int32(len(c.values)), strings.Clone(value)
		c.values, c.numbers[value] = append(c.values, value), n
		c.spellings = append(c.spellings, strings.Clone(cell))
	}
	return n
}

var timeSchema = &schemas.Schema{Columns: []schemas.Column{{Kind: schemas.Time}}, Label: "-"}

// timeOf parses a time. It returns NaN if the text is not one.
func timeOf(p *parse.Probe, text string) float64 {
	var x [1]float64
	if p.Read(timeSchema, text, x[:]) != nil {
		return math.NaN()
	}
	return x[0]
}
