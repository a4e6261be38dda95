// Package parquet reads the rows of a Parquet file, or of a directory of Parquet files, as cells
// with a number, or with a text such as true and 2026-03-04. OpenTable is the entry point. Only one
// page and the dictionary of each column are held in memory. Lists of numbers are joined with
// spaces; other nested columns are not supported. OpenImages reads files that contain images.
//
// Metadata is decoded by parquet-go, and pages are decompressed by the usual libraries. Page
// decoding is implemented here, because parquet-go's reader allocates whatever size a page declares
// and expands runs in full, which lets a small file exhaust the process's memory.
package parquet

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/timezone"

	"github.com/klauspost/compress/zstd"
)

// Is reports whether a file that starts with head is a Parquet file, rather than a text file that
// happens to start with the same letters.
func Is(head []byte) bool {
	return len(head) > 4 && (string(head[:4]) == "PAR1" || string(head[:4]) == "PARE") &&
		head[4] != '\t' && head[4] != '\n' && head[4] != '\r' && (head[4] < ' ' || head[4] > '~')
}

// reader reads the rows of one file.
type reader struct {
	Columns []grid.Column

	file    grid.File
	memory  int64 // remaining memory budget in bytes
	footer  footer
	fields  []field
	chunks  []chunk // the column chunks of the current row group, indexed by field
	group   int     // index of the next row group
	left    int64   // number of rows left in the current row group
	row     int64   // number of rows read so far
	cells   []grid.Cell
	headers *bufio.Reader
	packed  []byte // buffer for the current compressed page
	zstd    *zstd.Decoder
}

// open reads a file's metadata and returns a reader for its rows.
func open(file grid.File, show Zones) (_ *reader, err error) {
	r := &reader{file: file, memory: file.Room.Bytes(), headers: bufio.NewReader(nil)}
	if err := r.readFooter(); err != nil {
		return nil, err
	}
	if r.footer.Rows == 0 && len(r.footer.Schema) == 1 { // the file has neither rows nor columns
		return r, nil
	}
	if r.fields, err = fieldsOf(r.footer.Schema); err != nil {
		return nil, err
	}
	r.footer.noteDurations(r.fields)
	pandas, arrow := r.footer.zones(r.fields)
	for i := range r.fields {
		f := &r.fields[i]
		shown := pandas[f.name]
		noted := cmp.Or(shown, arrow[f.name])
		if show.Arrow {
			shown = noted
		}
		c := grid.Column{Name: f.name, List: f.lists > 0, Unreadable: f.choose(show.In, shown)}
		if !timezone.IsUTC(noted) {
			c.Zone = noted
		}
		r.Columns = append(r.Columns, c)
	}
	r.chunks, r.cells = make([]chunk, len(r.fields)), make([]grid.Cell, len(r.fields))
	return r, r.checkClaims()
}

// checkClaims rejects a file if its metadata declares more data than the decompression limit
// allows. Each value is counted as two bytes, which is its minimum size in CSV.
func (r *reader) checkClaims() error {
	pages, values, cells, rows := r.file.Allowance, r.file.Allowance/2, r.file.Allowance/2, int64(0)
	for _, g := range r.footer.Groups {
		if g.Rows < 0 || len(g.Columns) != r.fields[len(r.fields)-1].end() {
			return grid.ErrDamaged
		}
		rows += g.Rows
		for _, c := range g.Columns {
			if c.Meta.Unpacked < 0 || c.Meta.Values < 0 {
				return grid.ErrDamaged
			}
			if pages.Spend(c.Meta.Unpacked) != nil || values.Spend(c.Meta.Values) != nil ||
				cells.Spend(g.Rows) != nil {
				return grid.ErrUnpacks
			}
		}
	}
	if rows != r.footer.Rows {
		return grid.ErrDamaged
	}
	return nil
}

// next returns the next row, or io.EOF. The first row has line number 2, as in a CSV file. The
// cells are valid until the next call. Reading cannot continue after an error.
func (r *reader) next() (line int, cells []grid.Cell, err error) {
	for r.left == 0 {
		if err := r.nextGroup(); err != nil {
			return 0, nil, err
		}
	}
	r.left, r.row = r.left-1, r.row+1
	bytes := 0
	for i := range r.chunks {
		c := &r.chunks[i]
		if c.field == nil {
			continue
		}
		if err := c.read(&r.cells[i]); err != nil {
			return 0, nil, fmt.Errorf("row %d, column %.80q: %w", r.row, c.field.name, err)
		}
		if c.field.raw {
			continue
		}
		if bytes += len(r.cells[i].Text); bytes > grid.MaxRow {
			return 0, nil, fmt.Errorf("row %d: %w", r.row, grid.ErrLongRow)
		}
	}
	return int(r.row) + 1, r.cells, nil
}

func (r *reader) nextGroup() error {
	for i := range r.chunks {
		c := &r.chunks[i]
		if c.left > 0 || c.entries > 0 {
			return grid.ErrDamaged
		}
		r.memory += int64(cap(c.page))
		c.dropDictionary()
		*c = chunk{}
	}
	if r.group == len(r.footer.Groups) {
		return io.EOF
	}
	g := &r.footer.Groups[r.group]
	r.group, r.left = r.group+1, g.Rows
	for i, c := range r.Columns {
		if c.Skip || c.Unreadable != "" || g.Rows == 0 {
			continue
		}
		if err := r.chunks[i].open(r, &r.fields[i], &g.Columns[r.fields[i].leaf]); err != nil {
			return err
		}
	}
	return nil
}

var errMemory = errors.New("reading the file's data pages needs more memory than the " +
	"reader's limit")

// take deducts bytes from the memory budget, or returns an error if the budget is too small.
func (r *reader) take(bytes int64) error {
	if bytes > r.memory {
		return fmt.Errorf("%w of %d MiB; write the file with smaller row groups, such as "+
			"row_group_size=10000, or as CSV", errMemory, r.file.Room.Bytes()>>20)
	}
	r.memory -= bytes
	return nil
}

// resize sets the length of a buffer and charges any growth to the memory budget. It does not
// preserve the contents.
func (r *reader) resize(b *[]byte, size int) error {
	if size <= cap(*b) {
		*b = (*b)[:size]
		return nil
	}
	if err := r.take(int64(size - cap(*b))); err != nil {
		return err
	}
	*b = nil // lets the old buffer be garbage-collected during the allocation
	*b = make([]byte, size)
	return nil
}

// readAt fills b from the given offset. A short read means that the file is damaged.
func readAt(file grid.File, b []byte, at int64) error {
	if at < 0 || at > file.Size()-int64(len(b)) {
		return grid.ErrDamaged
	}
	if n, err := file.ReadAt(b, at); n < len(b) {
		// The cause is formatted with %v rather than wrapped, so that callers cannot mistake the
		// error for io.EOF.
		return fmt.Errorf("%w: %v", grid.ErrDamaged, err)
	}
	return nil
}
