package infer

import (
	"cmp"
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
	// Each value is prefixed with its length as a uvarint. Full chunks are strings, so that reading
	// a value allocates nothing.
	chunks []string
	last   []byte
	bytes  int // the size of the full chunks
	rows   int
	full   bool // whether later values are dropped
}

// add appends the value of the given row. Any skipped rows get empty values.
func (t *valueLog) add(row int, text string) {
	const chunkBytes = 8000
	if t.full {
		return
	}
	for ; t.rows < row; t.rows++ {
		t.last = append(t.last, 0)
	}
	if t.rows == row {
		t.last = append(binary.AppendUvarint(t.last, uint64(len(text))), text...)
		t.rows++
	}
	if len(t.last) >= chunkBytes {
		t.chunks = append(t.chunks, string(t.last))
		t.bytes += len(t.last)
		t.last = t.last[:0]
	}
}

// reader returns a function that yields the values row by row. A missing value is "".
func (t *valueLog) reader() func() string {
	chunks := append(slices.Clip(t.chunks), string(t.last))
	var rest string
	return func() string {
		if rest == "" && len(chunks) > 0 {
			rest, chunks = chunks[0], chunks[1:]
		}
		size, n := binary.Uvarint([]byte(rest[:min(len(rest), binary.MaxVarintLen32)]))
		text := rest[n:][:size]
		rest = rest[n+len(text):]
		return text
	}
}

// finishRow counts the current row, and stops recording values once they take too much memory.
func (d *drafter) finishRow() {
	const rowsPerCheck = 256
	records := d.keepsValues && !d.logIsFull
	d.unrecorded.finishRow(d.rows, !records)
	d.rows++
	if !records {
		return
	}
	d.logged = d.rows
	d.lines = append(d.lines, d.line)
	if d.joint || d.rows%rowsPerCheck != 0 || d.loggedBytes() <= cmp.Or(d.logLimit, maxLogBytes) {
		return
	}
	d.logIsFull = true
	for _, p := range d.columns {
		p.recorded.full = true
	}
}

func (d *drafter) loggedBytes() (n int) {
	for _, p := range d.columns {
		n += p.recorded.bytes + len(p.recorded.last)
	}
	return n
}

// cells returns the column's recorded values, or its sample if values are not recorded. The rows
// are the same for all columns. Markers such as NA become "".
func (d *drafter) cells(p *profile) []string { return d.appendCells(nil, p) }

func (d *drafter) appendCells(cells []string, p *profile) []string {
	start := len(cells)
	if p.recorded == nil {
		cells = append(cells, p.sample...)
	} else {
		cells = slices.Grow(cells, d.logged)
		next := p.recorded.reader()
		for range d.logged {
			cells = append(cells, next())
		}
	}
	for i := start; i < len(cells); i++ {
		cells[i] = withoutMarker(cells[i])
	}
	return cells
}

// withoutMarker returns "" for a marker such as NA, and any other cell unchanged.
func withoutMarker(text string) string {
	if schemas.IsBlank(text) {
		return ""
	}
	return text
}
