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

// merged fills merged cells downwards: a customer's cell beside three rows belongs to each of them.
// It never fills sideways. A title across the table would become a header, and a number across two
// columns would count twice.
type merged struct {
	ahead []span   // by their first row
	open  []filler // those that reach beyond the last row
}

// span is the first column of merged cells with several rows.
type span struct{ top, bottom, column int32 }

type filler struct {
	span
	cell grid.Cell
}

var mergeCell = regexp.MustCompile(
	`<(?:[\w.-]+:)?mergeCell\s[^<>]*?ref\s*=\s*["']\$?([A-Z]+)\$?(\d+):\$?[A-Z]+\$?(\d+)["']`)

// readMerged finds the merged cells of a sheet. They follow its rows, so this takes a pass of its
// own. The pass only searches the bytes, because parsing them would double the time of an import.
func (r *Reader) readMerged(name string) error {
	const window, spanBytes = 1 << 16, 12
	in, err := r.parts[name].Open() // open has counted it against the allowance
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
			return fmt.Errorf("its merged cells need more than the %d MiB that the reader may use; "+
				"write it without them, as with merge_cells=False in pandas", r.file.Room.Bytes()>>20)
		}
		_, _ = text.Discard(len(tags)) // just seen
	}
	if !errors.Is(err, io.EOF) {
		return damaged(err)
	}
	slices.SortFunc(r.merged.ahead, func(a, b span) int { return cmp.Compare(a.top, b.top) })
	return nil
}

func (m *merged) add(tags []byte) {
	for _, ref := range mergeCell.FindAllSubmatch(tags, -1) {
		top, _ := strconv.ParseInt(string(ref[2]), 10, 32) // too many digits give the largest row
		bottom, _ := strconv.ParseInt(string(ref[3]), 10, 32)
		if bottom > top {
			m.ahead = append(m.ahead, span{int32(top), int32(bottom), int32(columnOf(string(ref[1]), 0))})
		}
	}
}

// fill completes a row that has values of its own. A row without any is only the lower half of the
// row above it.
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
	case len(m.open) > maxColumns: // they overlap
		return nil, grid.ErrDamaged
	}
	return cells, nil
}
