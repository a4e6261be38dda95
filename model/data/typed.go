package data

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/readers/parquet"
	"choir.example/internal/data/readers/xlsx"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Room says where Parquet files and workbooks may put what they must hold while they are read: Dir
// for temporary files, which are encrypted and have no name; Reserve, which may refuse more bytes
// on the disk; and the most Memory. The zero value is valid.
type Room = grid.Room

// typedRows are the rows of a Parquet file or a workbook, whose cells have types.
type typedRows struct {
	name string
	from interface {
		Next() (line int, cells []grid.Cell, err error)
	}
	parts     *parquet.Table   // nil for a workbook
	columns   []parquet.Column // of the parts
	allowance grid.Allowance
	comma     bool  // whether texts have a decimal comma, which numbers then get too
	commaIn   []int // or only the numbers of these fields
	ahead     []typedRow
	whole     bool // whether ahead had all rows
	last      typedRow
	closers   []func()
	marks     []marks // by field, of the rows below the header
}

type typedRow struct {
	line   int
	fields []string
	number []bool       // by cell: whether it is a number, and not a text
	marked []markedCell // its long numbers and formulas
}

func isTyped(head []byte) bool { return parquet.Is(head) || xlsx.Is(head) }

// typedFile returns r if it is a whole Parquet file or workbook that can be read at any place.
func typedFile(r io.Reader) *io.SectionReader {
	file, ok := r.(interface {
		io.Seeker
		io.ReaderAt
	})
	if !ok {
		return nil
	}
	start, err := file.Seek(0, io.SeekCurrent) // fails for a pipe
	if err != nil {
		return nil
	}
	head := make([]byte, 8)
	if n, _ := file.ReadAt(head, start); !isTyped(head[:n]) {
		return nil
	}
	end, err := file.Seek(0, io.SeekEnd)
	if _, back := file.Seek(start, io.SeekStart); err != nil || back != nil {
		return nil
	}
	return io.NewSectionReader(file, start, end-start)
}

// spoolTyped is openTyped for a stream. Both formats have their directory at the end.
func (c CSV) spoolTyped(in *unpacked, name string, s *Schema) (*table, error) {
	spool := grid.NewSpool(c.room(), min(4<<20, c.room().Bytes()/8))
	size, err := io.Copy(spool, in)
	if err != nil {
		spool.Close()
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	packed := size
	if in.gzip != nil {
		packed = in.gzip.Packed()
	}
	t, err := c.openTyped(io.NewSectionReader(spool, 0, size), packed, name, s)
	if err != nil {
		spool.Close()
		return nil, err
	}
	t.typed.closers = append(t.typed.closers, spool.Close)
	return t, nil
}

func (c CSV) room() Room { return *cmp.Or(c.Room, &Room{}) }

// openTyped is openTable for a Parquet file or a workbook. packed is its size as it was given.
func (c CSV) openTyped(in *io.SectionReader, packed int64, name string, s *Schema) (*table, error) {
	file := grid.File{SectionReader: in, Allowance: grid.Allow(packed), Room: c.room()}
	if c.Own {
		file.Allowance = grid.Unlimited
	}
	t := &table{name: name, last: 1, typed: &typedRows{name: name, allowance: file.Allowance,
		comma: c.DecimalComma || hasDecimalComma(cmp.Or(c.Numbers, c.usualNumbers("")))}}
	head := make([]byte, 8)
	_, _ = in.ReadAt(head, 0) // it was read before
	open := c.openParquet
	if xlsx.Is(head) {
		open = c.openSheet
	}
	if err := open(t, file, s); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (c CSV) openParquet(t *table, file grid.File, s *Schema) error {
	name := c.Zone
	if s != nil {
		name = cmp.Or(name, s.Zone())
	}
	zone, _ := parseZone(name) // Check reports the error
	zones := parquet.Zones{In: zone, Arrow: s == nil || c.SetsZone || c.earlier().ArrowZones}
	r, err := parquet.OpenTable(file, zones, sameColumn(s))
	if err != nil {
		return t.typed.wrong(err)
	}
	t.typed.from, t.typed.parts, t.typed.columns = r, r, r.Columns
	if c.Place != nil && r.Folder {
		*c.Place = r.Place
	}
	var header []string
	for _, column := range r.Columns {
		header = append(header, column.Name)
	}
	t.setHeader(header)
	if s == nil {
		if err := checkWidth(t.header); err != nil { // a row needs a page of each column
			return fmt.Errorf("%s: %w", t.name, err)
		}
		return t.typed.readAhead()
	}
	respell(t.header, s)
	for i, name := range t.header {
		switch column, k := &r.Columns[i], schemas.FieldIndex(s, name); {
		case c.asking != nil && (k < 0 || c.asking.skips(k)):
			column.Skip = column.Unreadable != ""
		case slices.Contains(s.Ignore, name):
			column.Skip = !strings.EqualFold(name, schemas.Composed(c.wanted))
		case k < 0 && s.Grow: // a further column
		case column.Unreadable != "":
			return t.typed.wrong(fmt.Errorf("column %s holds %s; list it under ignore in the schema, "+
				"or export the file without it", schemas.Quoted(name), column.Unreadable))
		}
	}
	return t.typed.readAhead()
}

func (c CSV) openSheet(t *table, file grid.File, s *Schema) error {
	r, err := xlsx.Open(file, c.Sheet)
	if err != nil {
		return t.typed.wrong(err)
	}
	if c.Review != nil {
		c.Review.Sheet, c.Review.OnlySheet = r.Sheet()
	}
	rows := t.typed
	rows.from, rows.closers = r, []func(){r.Close}
	if err := rows.readAhead(); err != nil {
		return err
	}
	if len(rows.ahead) == 0 {
		return fmt.Errorf("%s:1: the sheet is empty", t.name)
	}
	var lines [][]string
	var scores []int
	for _, row := range rows.ahead {
		lines, scores = append(lines, row.fields), append(scores, likeHeader(row.fields, s))
	}
	at := slices.Index(scores, slices.Max(scores[:min(len(scores), maxAbove+1)]))
	if s == nil {
		at = validate.HeaderAt(lines, scores)
	}
	t.setHeader(rows.ahead[at].fields)
	t.last, rows.ahead = rows.ahead[at].line, rows.ahead[at+1:]
	return nil
}

// readAhead reads the first rows: about as many as are looked at in a CSV file.
func (r *typedRows) readAhead() error {
	const mostRows = 1000
	for start := r.allowance; len(r.ahead) < mostRows; {
		if bytes := start - r.allowance; bytes > maxRow || bytes > readAhead && len(r.ahead) > maxAbove {
			break
		}
		var row typedRow
		if err := r.read(&row); errors.Is(err, io.EOF) {
			r.whole = true
			break
		} else if err != nil {
			return err
		}
		r.ahead = append(r.ahead, row)
	}
	return nil
}

// next returns a row of at least so many fields, which are valid until the next call.
func (r *typedRows) next(width int) (line int, fields []string, err error) {
	if len(r.ahead) > 0 {
		r.last, r.ahead = r.ahead[0], r.ahead[1:]
	} else if err := r.read(&r.last); err != nil {
		return 0, nil, err
	}
	if err := r.allowance.Spend(int64(max(0, width-len(r.last.fields)))); err != nil {
		return 0, nil, r.wrong(err)
	}
	for _, i := range r.commaIn {
		if r.last.isNumber(i) {
			r.last.fields[i] = strings.Replace(r.last.fields[i], ".", ",", 1)
		}
	}
	r.last.pad(width)
	r.mark(&r.last)
	return r.last.line, r.last.fields, nil
}

func (r *typedRow) isNumber(field int) bool { return field < len(r.number) && r.number[field] }

func (r *typedRow) pad(width int) {
	r.fields = append(r.fields, make([]string, max(0, width-len(r.fields)))...)
}

func (r *typedRows) read(row *typedRow) error {
	line, cells, err := r.from.Next()
	if errors.Is(err, io.EOF) {
		return io.EOF
	}
	*row = typedRow{line, row.fields[:0], row.number[:0], row.marked[:0]}
	bytes := len(cells)
	for i, cell := range cells {
		if cell.Number && r.comma {
			cell.Text = strings.Replace(cell.Text, ".", ",", 1)
		}
		if cell.LostAt != 0 || cell.Shows != 0 || cell.Formula != 0 {
			row.marked = append(row.marked, markedCell{i, cell})
		}
		row.number = append(row.number, cell.Number)
		row.fields, bytes = append(row.fields, cell.Text), bytes+len(cell.Text)
	}
	if err = cmp.Or(err, r.allowance.Spend(int64(bytes))); err != nil {
		return r.wrong(err)
	}
	return nil
}

func (r *typedRows) wrong(err error) error {
	return usererr.WithKind(fmt.Errorf("%s: %w", r.name, err), ErrOtherFile)
}

// zoneOf returns the time zone that the file notes for a field; empty for none, and for UTC.
func (t *table) zoneOf(field int) string {
	if t.typed == nil || field >= len(t.typed.columns) {
		return ""
	}
	return t.typed.columns[field].Zone
}

// describe tells a draft what the file itself says about its columns.
func (t *table) describe(columns []*observed) {
	for i := 0; t.typed != nil && i < len(t.typed.columns); i++ {
		c := t.typed.columns[i]
		columns[i].lists = c.List
		if c.Unreadable != "" {
			columns[i].mixed = "it holds " + c.Unreadable
		}
	}
}

// close frees temporary files.
func (t *table) close() {
	for i := 0; t.typed != nil && i < len(t.typed.closers); i++ {
		t.typed.closers[i]()
	}
}
