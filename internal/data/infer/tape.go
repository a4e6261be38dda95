package infer

import (
	"encoding/binary"
	"slices"

	"choir.example/internal/data/schemas"
)

// maxLogBytes limits the values that the draft of a single file records. Decisions that need whole
// columns then rest on the file's first rows.
const maxLogBytes = 64 << 20

// valueLog stores all values of a column compactly, in about as many bytes as they take in the
// file.
type valueLog struct {
	bytes []byte // the values, each prefixed with its length as a uvarint
	rows  int
	full  bool // whether later values are dropped
}

// add appends the value of the given row. Any skipped rows get empty values.
func (t *valueLog) add(row int, text string) {
	if t.full {
		return
	}
	for ; t.rows < row; t.rows++ {
		t.bytes = append(t.bytes, 0)
	}
	if t.rows == row {
		t.bytes = append(binary.AppendUvarint(t.bytes, uint64(len(text))), text...)
		t.rows++
	}
}

// reader returns a function that yields the values row by row. A missing value is "".
func (t *valueLog) reader() func() string {
	rest := t.bytes
	return func() string {
		size, n := binary.Uvarint(rest)
		text := string(rest[n:][:size])
		rest = rest[n+len(text):]
		return text
	}
}

// finishRow counts the current row, and stops recording values once they take too much memory.
func (d *drafter) finishRow() {
	const rowsPerCheck = 256
	if d.afterRow != nil {
		d.afterRow()
	}
	if d.rows++; !d.keepsValues || d.logged < d.rows-1 {
		return
	}
	if d.joint || d.rows%rowsPerCheck != 0 || d.loggedBytes() <= maxLogBytes {
		d.logged, d.lines = d.rows, append(d.lines, d.line)
		return
	}
	for _, p := range d.columns {
		p.recorded.full = true
	}
}

func (d *drafter) loggedBytes() (n int) {
	for _, p := range d.columns {
		n += len(p.recorded.bytes)
	}
	return n
}

// cells returns the column's recorded values, or its sample if values are not recorded. The rows
// are the same for all columns. Markers such as NA become "".
func (d *drafter) cells(p *profile) []string {
	cells := slices.Clone(p.sample)
	if p.recorded != nil {
		cells = make([]string, d.logged)
		next := p.recorded.reader()
		for i := range cells {
			cells[i] = next()
		}
	}
	for i, text := range cells {
		if schemas.IsBlank(text) {
			cells[i] = ""
		}
	}
	return cells
}
