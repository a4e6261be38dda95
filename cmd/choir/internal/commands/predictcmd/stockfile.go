package predictcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// onHandColumn names the quantity in a file of stock on hand, and in the output.
const onHandColumn = "on_hand"

// stockFile reads a file of stock on hand: the items' ids, one quantity, and perhaps the shop.
type stockFile struct {
	io.ReadSeeker
	name        string
	kind        readers.Format
	how         readers.CSV
	release     *schemas.Schema // with the table's options
	shopColumns []string        // the columns that may name a shop
}

// stockRow is one row of a stockFile.
type stockRow struct {
	line     int
	id       []string          // as the table spells it, by id column
	shop     map[string]string // by shop column, without empty cells
	quantity float64           // NaN for an empty cell
}

// idColumns returns the columns that identify a series of totals.
func idColumns(s *schemas.Schema) []string { return schemas.EntityColumns(s, s.History.By[0]) }

// read returns the file's rows, and the name of the column that holds their quantities.
func (f *stockFile) read(warn func(string)) (rows []stockRow, column string, err error) {
	column, others, err := f.findQuantity()
	if err != nil {
		return nil, "", err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, "", err
	}
	s := f.schema(column)
	s.Ignore = others
	file := new(readers.Scoring)
	skipped, err := f.kind.ReadForScoring(f.ReadSeeker, f.name, s, f.how, file,
		func(line int, row schemas.Row) error {
			rows = append(rows, f.parse(s, file, line, row))
			return nil
		})
	for _, text := range slices.Concat(skipped.Warnings, skipped.SeparatorWarnings) {
		warn(text)
	}
	if err == nil && len(skipped.First) > 0 { // a skipped item could pass as out of stock
		err = errors.New(skipped.First[0])
	}
	return rows, column, err
}

func (f *stockFile) parse(
	s *schemas.Schema, file *readers.Scoring, line int, row schemas.Row,
) stockRow {
	at, _ := s.Place(s.Columns[0].Name)
	r := stockRow{line: line, shop: map[string]string{}, quantity: row[at]}
	for _, column := range idColumns(f.release) {
		from, to := s.Place(column)
		r.id = append(r.id, schemas.KeptID(row[from:to]))
	}
	for _, column := range f.shopColumns {
		if text := file.CellText(f.release, column); text != "" {
			r.shop[column] = text
		}
	}
	return r
}

// schema returns a schema whose first column is the quantity, and that reads ids as the table does.
func (f *stockFile) schema(quantity string) *schemas.Schema {
	const limit = 1e12
	s := *f.release
	s.Label = "unread label" // the release's label may have the name of the quantity
	s.Ignore = nil
	s.History = &schemas.History{By: f.release.History.By[:1]}
	s.Columns = []schemas.Column{{Name: quantity, Kind: schemas.Numeric, Min: -limit, Max: limit},
		{Name: s.Label, Kind: schemas.Numeric, Max: 1},
		// The parser looks for the ids only if the file lacks the history features.
		{Name: "absent feature", Kind: schemas.Numeric, Max: 1, FromHistory: true}}
	for _, name := range idColumns(f.release) {
		c := f.release.Columns[schemas.ColumnIndex(f.release, name)]
		c.Keep = true
		s.Columns = append(s.Columns, c)
	}
	return &s
}

// quantityCell matches a number in any format, even with a unit. A quantity that cannot be parsed
// must be an error, and not make a price the file's only number.
var quantityCell = regexp.MustCompile(`^[-+−(]?[.,]?\d[\d.,'’\pZ]*[-)]?\pZ?[\pL.]*$`)

// findQuantity returns the column on_hand, or else the only column of numbers, and the columns to
// ignore.
func (f *stockFile) findQuantity() (column string, others []string, _ error) {
	columns, err := f.survey()
	if err != nil {
		return "", nil, err
	}
	var numeric []string
	joinWords := strings.NewReplacer(" ", "", "_", "", "-", "")
	others = slices.Sorted(maps.Keys(columns))
	others = slices.DeleteFunc(others, f.isOneOf(idColumns(f.release)))
	for _, name := range others {
		if strings.EqualFold(joinWords.Replace(name), "onhand") {
			numeric = []string{name}
			break
		}
		if columns[name].mayBeQuantity() && name != "" && !f.isOneOf(f.shopColumns)(name) {
			numeric = append(numeric, name)
		}
	}
	switch len(numeric) {
	case 0:
		return "", nil, fmt.Errorf("%s has no column of quantities; add the column %s", f.name,
			onHandColumn)
	case 1:
		column = numeric[0]
		others = slices.DeleteFunc(others, func(name string) bool { return name == column })
		return column, others, nil
	}
	return "", nil, fmt.Errorf("%s has several columns of numbers (%.200s); rename the stock on "+
		"hand to %s", f.name, strings.Join(numeric, ", "), onHandColumn)
}

// isOneOf returns a test for whether a name in the header stands for one of the columns.
func (f *stockFile) isOneOf(columns []string) func(name string) bool {
	var known []string
	for _, column := range columns {
		known = append(known, schemas.NamesOf(f.release, column)...)
	}
	return func(name string) bool {
		return slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) })
	}
}

// cellCounts counts a column's cells that are not empty.
type cellCounts struct{ numbers, others int }

// mayBeQuantity is also true for an empty column, as in a count sheet that is not filled in.
func (c cellCounts) mayBeQuantity() bool { return c.numbers > c.others || c == cellCounts{} }

// survey counts the cells of each of the file's columns.
func (f *stockFile) survey() (columns map[string]cellCounts, _ error) {
	columns = map[string]cellCounts{}
	file := new(readers.Scoring)
	skipped, err := f.kind.ReadForScoring(f.ReadSeeker, f.name, f.schema(onHandColumn), f.how, file,
		func(int, schemas.Row) error {
			for name, text := range cellsOf(file) {
				counts := columns[name]
				switch text = strings.TrimSpace(text); {
				case quantityCell.MatchString(text):
					counts.numbers++
				case text != "" && !schemas.IsMissingWord(text):
					counts.others++
				}
				columns[name] = counts
			}
			return nil
		})
	ids := idColumns(f.release)
	lacks := func(id string) bool { return slices.Contains(skipped.Absent, id) }
	switch {
	case errors.Is(err, validate.ErrOtherRows), err == nil && slices.ContainsFunc(ids, lacks):
		return nil, fmt.Errorf("%s needs the columns %s", f.name,
			strings.Join(slices.Concat(ids, []string{onHandColumn}), ", "))
	case err == nil && len(skipped.First) > 0:
		return nil, errors.New(skipped.First[0])
	case err == nil && len(columns) == 0:
		return nil, fmt.Errorf("%s has no rows", f.name)
	}
	return columns, err
}

// cellsOf returns the current row's cells by column.
func cellsOf(file *readers.Scoring) map[string]string {
	cells := map[string]string{}
	if file.JSON {
		var object map[string]json.RawMessage
		_ = json.Unmarshal([]byte(file.Cells[0]), &object) // a valid row is an object
		for name, value := range object {
			cells[name] = strings.Trim(string(value), `"`)
		}
		return cells
	}
	for i, name := range file.Header[:min(len(file.Header), len(file.Cells))] {
		cells[strings.TrimSpace(name)] = file.Cells[i]
	}
	return cells
}
