package parquet

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path"
	"slices"
	"sort"
	"strconv"
	"strings"

	"choir.example/internal/data/readers/grid"
)

// Table reads the rows of a single Parquet file, or of all the files (parts) in a Folder. Only one
// part is open at a time.
type Table struct {
	// Columns is the union of the columns of all parts, including partition columns that appear
	// only in paths such as shop=a/. If a part lacks a column, the cells are empty in that part's
	// rows.
	Columns []grid.Column
	Folder  bool // true if the input is a directory of parts

	file   grid.File
	zones  Zones
	same   func(name string) string
	parts  []part
	exact  map[string]int // column indexes by exact name
	folded map[string]int // column indexes by normalised name; see OpenTable

	next   int // index of the next part
	reader *reader
	cells  []grid.Cell
}

type part struct {
	entry
	at      int64 // offset of the part in the virtual file
	before  int   // total number of rows in the preceding parts
	columns []int // maps each of the part's columns to an index in Table.Columns
}

// OpenTable reads the metadata of a Parquet file, or of all files in a Folder. The callback
// normalises column names. Columns of different files are merged if their normalised names are
// equal.
func OpenTable(file grid.File, zones Zones, same func(name string) string) (_ *Table, err error) {
	defer grid.Contain(&err)
	t := &Table{file: file, zones: zones, same: same,
		exact: map[string]int{}, folded: map[string]int{}}
	if err := t.readList(); err != nil {
		return nil, err
	}
	if err := t.describe(); err != nil {
		return nil, err
	}
	t.cells = make([]grid.Cell, len(t.Columns))
	return t, nil
}

// readList reads the list of parts. A plain Parquet file is treated as a single unnamed part.
func (t *Table) readList() error {
	var head, end [8]byte
	size := t.file.Size()
	if err := readAt(t.file, head[:], 0); err != nil || string(head[:]) != folderHead {
		t.parts = []part{{entry: entry{Size: size}}}
		return nil
	}
	t.Folder = true
	if err := readAt(t.file, end[:], size-8); err != nil {
		return err
	}
	length := int64(binary.LittleEndian.Uint32(end[:]))
	if string(end[4:]) != folderEnd || length > size-16 {
		return grid.ErrDamaged
	}
	if length > t.file.Room.Bytes()/8 {
		return errors.New("the list of Parquet files needs more memory than the reader's limit; export " +
			"fewer, larger files")
	}
	list, at := json.NewDecoder(io.NewSectionReader(t.file, size-8-length, length)), int64(len(head))
	_, err := list.Token() // consume the opening bracket
	for err == nil && list.More() {
		p := part{at: at}
		err = list.Decode(&p.entry)
		if p.Name == "" || p.Size < 1 || p.Size > size-at {
			return grid.ErrDamaged
		}
		t.parts, at = append(t.parts, p), at+p.Size
	}
	if err != nil || len(t.parts) == 0 || at != size-8-length {
		return grid.ErrDamaged
	}
	return nil
}

// describe determines the table's columns. Parts without rows are ignored unless all parts are
// empty, because writers give empty parts different column types or no columns at all.
func (t *Table) describe() error {
	var filled []part
	var rows int64
	for _, p := range t.parts {
		r, err := t.open(p)
		if err != nil {
			return err
		}
		if r.footer.Rows == 0 {
			continue
		}
		if p.before, rows = int(rows), rows+r.footer.Rows; r.footer.Rows > maxRows || rows > maxRows {
			return fmt.Errorf("the Parquet data has more than %d rows; split it and pass the files one "+
				"at a time", maxRows)
		}
		if p.columns, err = t.take(r, p); err != nil {
			return err
		}
		if n := len(filled); n > 0 && slices.Equal(p.columns, filled[n-1].columns) {
			// This file has the same columns as the previous one, so share the slice to save
			// memory.
			p.columns = filled[n-1].columns
		}
		filled = append(filled, p)
	}
	for i := 0; i < len(t.parts) && len(t.Columns) == 0; i++ {
		r, err := t.open(t.parts[i])
		if err == nil && len(r.Columns) > 0 {
			_, err = t.take(r, t.parts[i])
		}
		if err != nil {
			return err
		}
	}
	t.parts = filled
	if len(t.Columns) == 0 {
		return errors.New("the Parquet data has no columns")
	}
	return nil
}

// maxRows ensures that line numbers fit in 32 bits.
const maxRows = 1<<31 - 2

func (t *Table) open(p part) (*reader, error) {
	file := t.file
	file.SectionReader = io.NewSectionReader(t.file, p.at, p.Size)
	r, err := open(file, t.zones)
	return r, p.wrapError(err)
}

func (p part) wrapError(err error) error {
	if err == nil || p.Name == "" {
		return err
	}
	return fmt.Errorf("part %.200q: %w", p.Name, err)
}

// take merges the columns of a part into the table and returns their indexes in t.Columns.
func (t *Table) take(r *reader, p part) ([]int, error) {
	own, _ := p.withPartitions(r.Columns)
	places := t.match(own)
	if len(t.Columns) > maxFields {
		return nil, fmt.Errorf("the Parquet files have more than %d columns in total; export "+
			"fewer columns", maxFields)
	}
	for i, k := range places {
		c := &t.Columns[k]
		c.List = c.List || own[i].List
		c.Unreadable, c.Zone = cmp.Or(c.Unreadable, own[i].Unreadable), cmp.Or(c.Zone, own[i].Zone)
	}
	return places, nil
}

// match looks up the given columns of one Parquet file in t.Columns, and returns their indexes.
// Columns that are not found are appended to t.Columns.
func (t *Table) match(own []grid.Column) []int {
	places, taken := make([]int, len(own)), map[int]bool{}
	for i, c := range own {
		k, found := t.exact[c.Name]
		places[i] = -1
		if found && !taken[k] {
			places[i], taken[k] = k, true
		}
	}
	for i, c := range own {
		if places[i] >= 0 {
			continue
		}
		k, found := t.folded[t.same(c.Name)]
		if !found || taken[k] {
			k, t.Columns = len(t.Columns), append(t.Columns, grid.Column{Name: c.Name})
			t.exact[c.Name], t.folded[t.same(c.Name)] = k, k
		}
		places[i], taken[k] = k, true
	}
	return places
}

// withPartitions returns the given columns followed by the Hive partition columns, which come from
// name=value directories in the file's path. It also returns the values of the partition columns.
// It skips a partition column that the file itself contains, as files written by Polars do.
func (p part) withPartitions(own []grid.Column) (all []grid.Column, cells []grid.Cell) {
	all = slices.Clip(own)
	for folder := range strings.SplitSeq(path.Dir(p.Name), "/") {
		name, value, found := strings.Cut(folder, "=")
		name, value = unescape(name), unescape(value)
		same := func(c grid.Column) bool { return strings.EqualFold(c.Name, name) }
		if !found || name == "" || len(all) > maxFields || slices.ContainsFunc(all, same) {
			continue
		}
		if value == "__HIVE_DEFAULT_PARTITION__" {
			value = ""
		}
		_, err := strconv.ParseFloat(value, 64)
		all = append(all, grid.Column{Name: name})
		cells = append(cells, grid.Cell{Text: value, Number: err == nil})
	}
	return all, cells
}

// unescape decodes percent-escapes such as %2F. Text with an invalid escape is returned unchanged,
// because the fastparquet library writes values such as "5%" without escaping them.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// Next returns the next row, or io.EOF. The first row has line number 2, as in a CSV file, and
// numbering continues across parts. The cells are valid until the next call. Reading cannot
// continue after an error.
func (t *Table) Next() (line int, cells []grid.Cell, err error) {
	defer grid.Contain(&err)
	for {
		if t.reader == nil {
			if err := t.nextPart(); err != nil {
				return 0, nil, err
			}
		}
		p := &t.parts[t.next-1]
		line, cells, err := t.reader.next()
		if errors.Is(err, io.EOF) {
			t.file.Allowance, t.reader = t.reader.file.Allowance, nil
			continue
		}
		if err != nil {
			return 0, nil, p.wrapError(err)
		}
		if !t.Folder { // the table's columns are those of its only part
			return line, cells, nil
		}
		for i := range cells {
			t.cells[p.columns[i]] = cells[i]
		}
		return p.before + line, t.cells, nil
	}
}

func (t *Table) nextPart() (err error) {
	if t.next == len(t.parts) {
		return io.EOF
	}
	p := t.parts[t.next]
	r, err := t.open(p)
	if err != nil {
		return err
	}
	own, fixed := p.withPartitions(r.Columns)
	if len(own) != len(p.columns) {
		// The number of columns differs, so the file has changed since OpenTable read its metadata.
		return p.wrapError(grid.ErrDamaged)
	}
	clear(t.cells)
	for i, k := range p.columns {
		if i < len(r.Columns) {
			r.Columns[i].Skip = t.Columns[k].Skip || t.Columns[k].Unreadable != ""
		} else {
			t.cells[k] = fixed[i-len(r.Columns)]
		}
	}
	t.reader, t.next = r, t.next+1
	return nil
}

// Place returns the name of the part that contains a line, and the line number within that part.
// The name is empty for a single file and for the header line.
func (t *Table) Place(line int) (name string, own int) {
	p := t.partOf(line)
	return p.Name, line - p.before
}

// ColumnsAt returns the indexes in Columns of the columns that are present in the part containing
// line. The caller must not modify the slice.
func (t *Table) ColumnsAt(line int) []int { return t.partOf(line).columns }

// FirstLines returns the first line number of each non-empty part.
func (t *Table) FirstLines() (lines []int) {
	for _, p := range t.parts {
		lines = append(lines, p.before+2)
	}
	return lines
}

func (t *Table) partOf(line int) part {
	i := sort.Search(len(t.parts), func(i int) bool { return t.parts[i].before+2 > line })
	if i == 0 {
		return part{}
	}
	return t.parts[i-1]
}
