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

// Table reads the rows of a file, or of all parts of a Folder. It holds one part at a time.
type Table struct {
	// Columns are those of all parts, with those that only their paths name, as in shop=a/.
	// Where a part lacks one, its cells are empty.
	Columns []grid.Column
	Folder  bool // whether it is one

	file   grid.File
	zones  Zones
	same   func(name string) string
	parts  []part
	exact  map[string]int // columns by name
	folded map[string]int // and by what same makes of it

	next   int // part
	reader *reader
	cells  []grid.Cell
}

type part struct {
	entry
	at      int64 // its place in the file
	before  int   // rows of the parts before it
	columns []int // for each of its columns, the table's
}

// OpenTable reads the descriptions of all parts. Columns of different parts are one if same gives
// their names one text.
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

// readList finds the parts. A single file is one part without a name.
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
		return errors.New("the list of its parts needs more memory than the reader may use; " +
			"write fewer and larger parts")
	}
	list, at := json.NewDecoder(io.NewSectionReader(t.file, size-8-length, length)), int64(len(head))
	_, err := list.Token() // [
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

// describe finds the columns. Parts without rows count only if no part has any: writers give them
// other types, or no columns.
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
			return fmt.Errorf("it has more than %d rows; give them in several files", maxRows)
		}
		if p.columns, err = t.take(r, p); err != nil {
			return err
		}
		if n := len(filled); n > 0 && slices.Equal(p.columns, filled[n-1].columns) {
			p.columns = filled[n-1].columns // saves their memory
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
		return errors.New("it has no columns")
	}
	return nil
}

// maxRows keeps lines within 32 bits.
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

// take adds the columns of a part, and returns their places in the table.
func (t *Table) take(r *reader, p part) ([]int, error) {
	own, _ := p.withPartitions(r.Columns)
	places := t.match(own)
	if len(t.Columns) > maxFields {
		return nil, fmt.Errorf("its parts have more than %d columns; export fewer", maxFields)
	}
	for i, k := range places {
		c := &t.Columns[k]
		c.List = c.List || own[i].List
		c.Unreadable, c.Zone = cmp.Or(c.Unreadable, own[i].Unreadable), cmp.Or(c.Zone, own[i].Zone)
	}
	return places, nil
}

// match returns the table's column for each of a part's, and adds those that are new.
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

// withPartitions adds the columns that Hive's folders name to those of the part, and returns their
// cells. Polars writes such a column into the part as well; then the part's values count.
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

// unescape reads %2F and the like. fastparquet escapes nothing, and writes 5% as it is.
func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil {
		return plain
	}
	return text
}

// Next returns the next row, or io.EOF. The first has line 2, as in a CSV file, and lines count on
// through all parts. The cells are valid until the next call. Errors are final.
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
		for i, cell := range cells {
			t.cells[p.columns[i]] = cell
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
		return p.wrapError(grid.ErrDamaged) // it has changed since it was described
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

// Place returns the part that holds a line, and the line in it. The name is empty for a single
// file, and for the header.
func (t *Table) Place(line int) (name string, own int) {
	p := t.partOf(line)
	return p.Name, line - p.before
}

// ColumnsAt returns the indexes of the Columns that the part with a line has. They must not be
// changed.
func (t *Table) ColumnsAt(line int) []int { return t.partOf(line).columns }

// FirstLines returns the line on which each part with rows begins.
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
