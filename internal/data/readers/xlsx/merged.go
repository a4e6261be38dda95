package xlsx

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"

	"choir.example/internal/data/readers/grid"
)

// merged handles the merged cells of a sheet. It copies the value of a vertically merged cell to
// each row that the cell spans. For example, a customer's name that is merged across three rows
// belongs to all three.
//
// Values are never copied horizontally. Otherwise a title merged across the table would look like a
// header, and a number merged across two columns would be counted twice.
type merged struct {
	ahead []span   // ranges not yet reached, sorted by first row
	open  []filler // ranges that have started and may cover the next row
}

// span describes a merged range that covers several rows: its first row, its last row and its
// leftmost column.
type span struct{ top, bottom, column int32 }

type filler struct {
	span
	cell grid.Cell
}

var mergeCell = regexp.MustCompile(
	`<(?:[\w.-]+:)?mergeCell\s[^<>]*?ref\s*=\s*["']\$?([A-Z]+)\$?(\d+):\$?[A-Z]+\$?(\d+)["']`)

// readMerged finds a sheet's merged ranges. They are stored after the rows, so this needs a
// separate pass. The pass searches the raw bytes, because parsing the XML again would double the
// import time.
func (r *Reader) readMerged(name string) error {
	const window, spanBytes = 1 << 16, 12
	// Open the sheet directly, because r.open has already counted its size against the
	// decompression limit.
	in, err := r.parts[name].Open()
	if err != nil {
		return damaged(err)
	}
	limit := r.file.Room.Bytes() / 4 / spanBytes
	for text := bufio.NewReaderSize(in, window); err == nil; {
		var tags []byte
		if tags, err = text.Peek(window); err == nil {
			if cut := bytes.LastIndexByte(tags, '<'); cut > 0 {
				tags = tags[:cut]
			}
		}
		if bytes.Contains(tags, []byte("mergeCell")) {
			r.merged.add(tags)
		}
		if int64(len(r.merged.ahead)) > limit {
			return fmt.Errorf("the sheet's merged cells need more memory than the reader's limit of %d "+
				"MiB; export it without merged cells, for example with merge_cells=False in pandas",
				r.file.Room.Bytes()>>20)
		}
		_, _ = text.Discard(len(tags)) // cannot fail, because these bytes are buffered
	}
	if !errors.Is(err, io.EOF) {
		return damaged(err)
	}
	slices.SortFunc(r.merged.ahead, func(a, b span) int { return cmp.Compare(a.top, b.top) })
	return nil
}

func (m *merged) add(tags []byte) {
	for _, ref := range mergeCell.FindAllSubmatch(tags, -1) {
		// The errors can be ignored. The pattern matches only digits, and on overflow ParseInt
		// returns the maximum value.
		top, _ := strconv.ParseInt(string(ref[2]), 10, 32)
		bottom, _ := strconv.ParseInt(string(ref[3]), 10, 32)
		if bottom > top {
			m.ahead = append(m.ahead, span{int32(top), int32(bottom), int32(columnOf(string(ref[1]), 0))})
		}
	}
}

// fill copies the values of merged ranges into a row. It is called only for rows that have values
// of their own. A row that contains nothing but merged cells from the row above is just a visual
// continuation of that row.
func (m *merged) fill(line int, cells []grid.Cell) ([]grid.Cell, error) {
	m.open = slices.DeleteFunc(m.open, func(f filler) bool { return int(f.bottom) < line })
	held := 0
	for _, f := range m.open {
		cells = append(cells, make([]grid.Cell, max(0, int(f.column)+1-len(cells)))...)
		held += len(f.cell.Text)
		if cells[f.column] == (grid.Cell{}) {
			cells[f.column] = f.cell
		}
	}
	for ; len(m.ahead) > 0 && int(m.ahead[0].top) <= line; m.ahead = m.ahead[1:] {
		if s := m.ahead[0]; int(s.top) == line && int(s.column) < len(cells) {
			m.open = append(m.open, filler{s, cells[s.column]})
		}
	}
	switch {
	case held > grid.MaxRow:
		return nil, grid.ErrLongRow
	// There can be more merged ranges than columns only if the ranges overlap, which is invalid.
	case len(m.open) > maxColumns:
		return nil, grid.ErrDamaged
	}
	return cells, nil
}
