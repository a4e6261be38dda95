package xlsx

import (
	"fmt"
	"strconv"
	"strings"

	"choir.example/internal/data/readers/grid"
)

// maxColumns is the maximum number of columns in an Excel sheet.
const maxColumns = 1 << 14

// Next returns the next row that has a value or a formula, and its row number in the sheet.
// Trailing empty cells are omitted. It returns io.EOF after the last row. The cells are valid until
// the next call. Reading cannot continue after an error.
func (r *Reader) Next() (line int, cells []grid.Cell, err error) {
	defer grid.Contain(&err)
	for r.cells = r.cells[:0]; len(r.cells) == 0; {
		if err := r.sheet.next(); err != nil {
			return 0, nil, err
		}
		if r.sheet.start != "row" {
			continue
		}
		number, _ := strconv.Atoi(r.sheet.attr("r")) // 0 if the row has no number attribute
		r.line = max(number, r.line+1)
		err := r.readRow()
		if err == nil && len(r.cells) > 0 {
			r.cells, err = r.merged.fill(r.line, r.cells)
		}
		if err != nil {
			return 0, nil, fmt.Errorf("row %d: %w", r.line, err)
		}
	}
	return r.line, r.cells, nil
}

func (r *Reader) readRow() error {
	p := r.sheet
	for depth, column, bytes := p.depth, -1, 0; p.depth >= depth; {
		if err := p.next(); err != nil {
			return err
		}
		if p.start != "c" {
			continue
		}
		if column = columnOf(p.attr("r"), column+1); column < len(r.cells) || column >= maxColumns {
			return grid.ErrDamaged
		}
		cell, err := r.readCell()
		if err != nil {
			return fmt.Errorf("column %d: %w", column+1, err)
		}
		if bytes += len(cell.Text); bytes > grid.MaxRow {
			return grid.ErrLongRow
		}
		if cell.Text != "" || cell.Formula == grid.NoResult {
			r.cells = append(append(r.cells, make([]grid.Cell, column-len(r.cells))...), cell)
		}
	}
	return nil
}

// columnOf returns the column index of a cell reference such as AB12. If the reference is empty, it
// returns the second argument.
func columnOf(reference string, otherwise int) int {
	n := 0
	for _, letter := range reference {
		if letter < 'A' || letter > 'Z' || n > maxColumns {
			break
		}
		n = 26*n + int(letter-'A') + 1
	}
	if n == 0 {
		return otherwise
	}
	return n - 1
}

func (r *Reader) readCell() (grid.Cell, error) {
	kind, style := r.sheet.attr("t"), r.sheet.attr("s")
	text, formula, err := r.sheet.content()
	if err != nil {
		return grid.Cell{}, err
	}
	cell, err := r.cellOf(text, kind, style)
	switch {
	case !formula:
	case text == "" && kind != "str":
		cell.Formula = grid.NoResult
	case text == "0" && r.uncalculated && (kind == "" || kind == "n"):
		cell.Formula = grid.Placeholder
	default:
		cell.Formula = grid.Calculated
	}
	return cell, err
}

func (r *Reader) cellOf(text, kind, style string) (_ grid.Cell, err error) {
	switch {
	case text == "":
		return grid.Cell{}, nil
	case kind == "s":
		text, err = r.shared.get(strings.TrimSpace(text))
	case kind == "b":
		text = strconv.FormatBool(text == "1" || text == "true")
	case kind == "n", kind == "":
		var format numberFormat
		if i, _ := strconv.Atoi(style); i >= 0 && i < len(r.formats) {
			format = r.formats[i]
		}
		return format.cell(strings.TrimSpace(text), r.from1904), nil
	}
	// All other cells are returned as text, including ISO 8601 dates. The parser treats error values
	// such as #N/A as missing, as it does in a CSV export.
	return grid.Cell{Text: text}, err
}
