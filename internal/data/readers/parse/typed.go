package parse

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// typedRows reads the rows of a Parquet file or an Excel workbook. Cells in these formats have
// types, such as number or date, and typedRows converts them to text fields like those of a CSV
// file.
type typedRows struct {
	name string
	*TypedFile
	allowance grid.Allowance
	// comma is true if the numbers in the file's text cells use a decimal comma. Numeric cells are
	// then converted to text with a decimal comma too, so that both kinds are parsed alike.
	comma bool
	// commaIn lists the columns in which numeric cells are always converted to text with a decimal
	// comma, regardless of the file-wide setting (r.comma).
	commaIn []int
	// durationsIn lists the columns that the schema reads as durations. Their typed durations are
	// converted to text with a unit. Other columns read the stored number.
	durationsIn []int
	// datesIn lists the columns in which the schema reads a number as a serial date.
	datesIn []int
	// keepsTyped is true for the columns whose typed numbers become validate.Unprinted. `values` has
	// those numbers for the last row read, and NaN for its other cells.
	keepsTyped []bool
	values     []float64

	ahead []typedRow
	whole bool // true if readAhead reached the end of the file
	last  typedRow
	spool *grid.Spool // holds a copy of a stream; nil if the file allows random access
	// `flags` records which of the file's columns seem to contain rounded numbers, or formulas that
	// were never calculated.
	flags []cellFlags
}

type typedRow struct {
	line   int
	fields []string
	number []bool // per cell, true for a typed number and false for text
	// `flagged` lists the row's cells that hold a formula, a duration or a very long number.
	flagged []flaggedCell
}

// IsTyped reports whether r is a Parquet file or workbook that allows random access.
func (p Parser) IsTyped(r io.Reader) bool { return p.typedFile(r) != nil }

func (p Parser) isTyped(head []byte) bool { return p.Decoder != nil && p.Decoder.Detects(head) }

// typedFile returns a random-access reader for the rest of r, if r is a Parquet file or a workbook.
// It returns nil for other formats, and for a stream such as a pipe.
func (p Parser) typedFile(r io.Reader) *io.SectionReader {
	file, ok := r.(interface {
		io.Seeker
		io.ReaderAt
	})
	if !ok {
		return nil
	}
	start, err := file.Seek(0, io.SeekCurrent) // Seek fails if the file is a pipe
	if err != nil {
		return nil
	}
	head := make([]byte, 8)
	if n, _ := file.ReadAt(head, start); !p.isTyped(head[:n]) {
		return nil
	}
	end, err := file.Seek(0, io.SeekEnd)
	if _, back := file.Seek(start, io.SeekStart); err != nil || back != nil {
		return nil
	}
	return io.NewSectionReader(file, start, end-start)
}

// spoolTyped opens a Parquet file or a workbook that arrives as a stream. Both formats store their
// index at the end of the file, so it first copies the stream to a Spool, which allows random
// access.
func (p Parser) spoolTyped(in *Stream, name string, s *schemas.Schema) (*Table, error) {
	spool := grid.NewSpool(p.room(), min(4<<20, p.room().Bytes()/8))
	size, err := io.Copy(spool, in)
	if err != nil {
		spool.Close()
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	packed := size
	if in.gzip != nil {
		packed = in.gzip.Packed()
	}
	t, err := p.openTyped(io.NewSectionReader(spool, 0, size), packed, name, s)
	if err != nil {
		spool.Close()
		return nil, err
	}
	t.typed.spool = spool
	return t, nil
}

func (p Parser) room() grid.Room { return *cmp.Or(p.Room, &grid.Room{}) }

// openTyped opens a Parquet file or a workbook as a Table and reads its header. `packed` is the
// file's size before any gzip decompression.
func (p Parser) openTyped(
	in *io.SectionReader, packed int64, name string, s *schemas.Schema,
) (*Table, error) {
	file := grid.File{SectionReader: in, Allowance: grid.Allow(packed), Room: p.room()}
	if p.Own {
		file.Allowance = grid.Unlimited
	}
	t := &Table{name: name, Line: 1, typed: &typedRows{name: name, allowance: file.Allowance,
		comma: p.DecimalComma || dialects.HasDecimalComma(cmp.Or(p.Numbers, p.earlierNumbers("")))}}
	var err error
	if t.typed.TypedFile, err = p.Decoder.Open(file, p.decodeOptions(s)); err != nil {
		return nil, t.typed.wrapError(err)
	}
	readHeader := p.readParquetHeader
	if t.typed.Workbook {
		readHeader = p.readSheetHeader
	}
	if err := readHeader(t, s); err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

func (p Parser) decodeOptions(s *schemas.Schema) DecodeOptions {
	name := p.Zone
	if s != nil {
		name = cmp.Or(name, s.Zone())
	}
	zone, _ := LoadZone(name) // an invalid zone is reported by Config.Check
	return DecodeOptions{Sheet: p.Sheet, Zone: zone, ColumnKey: sameColumn(s),
		ArrowZones: s == nil || p.SetsZone || p.earlier().ArrowZones}
}

func (p Parser) readParquetHeader(t *Table, s *schemas.Schema) error {
	r := t.typed
	if p.Place != nil && r.Folder != nil {
		*p.Place = r.Folder.Place
	}
	var header []string
	for _, column := range r.Columns {
		header = append(header, column.Name)
	}
	t.setHeader(header)
	if s == nil {
		// Check the number of columns first, because reading a row loads a page of every column.
		if err := CheckWidth(t.Header); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
		return t.typed.readAhead()
	}
	normalizeCase(t.Header, s)
	for i, name := range t.Header {
		switch column, k := &r.Columns[i], schemas.FieldIndex(s, name); {
		case p.scoring != nil && (k < 0 || p.scoring.skips(k)):
			column.Skip = column.Unreadable != ""
		case slices.Contains(s.Ignore, name):
			column.Skip = !strings.EqualFold(name, schemas.Composed(p.extraColumn)) &&
				!schemas.IsTimeOfDay(s, name)
		// Accept a column that the schema does not list, if the schema has the setting `grow:
		// true`.
		case k < 0 && s.Grow:
		case column.Unreadable != "":
			return t.typed.wrapError(fmt.Errorf("column %s contains %s; list it under ignore in the "+
				"schema, or export the file without it", schemas.Quoted(name), column.Unreadable))
		}
	}
	return t.typed.readAhead()
}

func (p Parser) readSheetHeader(t *Table, s *schemas.Schema) error {
	rows := t.typed
	if p.Review != nil {
		p.Review.Sheet, p.Review.OnlySheet = rows.Sheet, rows.OnlySheet
	}
	if err := rows.readAhead(); err != nil {
		return err
	}
	if len(rows.ahead) == 0 {
		return fmt.Errorf("%s:1: the sheet is empty", t.name)
	}
	var lines [][]string
	var scores []int
	for _, row := range rows.ahead {
		lines, scores = append(lines, row.fields), append(scores, headerScore(row.fields, s))
	}
	at := slices.Index(scores, slices.Max(scores[:min(len(scores), maxAbove+1)]))
	if s == nil {
		at = validate.FindHeader(lines, scores)
	}
	t.setHeader(rows.ahead[at].fields)
	t.Line, rows.ahead = rows.ahead[at].line, rows.ahead[at+1:]
	return nil
}

// readAhead buffers the file's first rows, which are used to detect its format. It reads about as
// many rows as format detection reads from a CSV file.
func (r *typedRows) readAhead() error {
	const maxRows = 1000
	for start := r.allowance; len(r.ahead) < maxRows; {
		if bytes := start - r.allowance; bytes > maxRow ||
			bytes > BufferSize && len(r.ahead) > maxAbove {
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

// next returns the next row, padded to at least width fields. The fields are valid until the next
// call.
func (r *typedRows) next(width int) (line int, fields []string, err error) {
	if len(r.ahead) > 0 {
		r.last, r.ahead = r.ahead[0], r.ahead[1:]
	} else if err := r.read(&r.last); err != nil {
		return 0, nil, err
	}
	if err := r.allowance.Spend(int64(max(0, width-len(r.last.fields)))); err != nil {
		return 0, nil, r.wrapError(err)
	}
	for _, i := range r.commaIn {
		if r.last.isNumber(i) {
			r.last.fields[i] = strings.Replace(r.last.fields[i], ".", ",", 1)
		}
	}
	for _, cell := range r.last.flagged {
		if cell.Duration != 0 && slices.Contains(r.durationsIn, cell.field) {
			r.last.fields[cell.field] = strconv.FormatFloat(cell.Duration.Seconds(), 'f', -1, 64) + " secs"
			r.last.number[cell.field] = false
		}
		if cell.From1904 && slices.Contains(r.datesIn, cell.field) {
			r.last.fields[cell.field] = schemas.SerialFrom1904(r.last.fields[cell.field])
		}
	}
	r.last.pad(width)
	r.noteFlags(&r.last)
	return r.last.line, r.last.fields, nil
}

func (r *typedRows) isKeptTyped(field int) bool {
	return field < len(r.values) && !math.IsNaN(r.values[field])
}

func (r *typedRow) isNumber(field int) bool { return field < len(r.number) && r.number[field] }

func (r *typedRow) pad(width int) {
	r.fields = append(r.fields, make([]string, max(0, width-len(r.fields)))...)
}

func (r *typedRows) read(row *typedRow) error {
	line, cells, err := r.Next()
	if errors.Is(err, io.EOF) {
		return io.EOF
	}
	n := len(cells)
	*row = typedRow{line, slices.Grow(row.fields[:0], n)[:n], slices.Grow(row.number[:0], n)[:n],
		row.flagged[:0]}
	r.values = slices.Grow(r.values[:0], n)[:n]
	bytes := n
	for i := range cells {
		cell := &cells[i]
		row.number[i] = cell.Number
		if cell.Unprinted && i < len(r.keepsTyped) && r.keepsTyped[i] {
			row.fields[i] = validate.Unprinted
			r.values[i] = cell.Value
			bytes++
			continue
		}
		text := cell.String()
		if cell.Number && r.comma {
			text = strings.Replace(text, ".", ",", 1)
		}
		if cell.LostAt != 0 || cell.Shows != 0 || cell.Formula != 0 || cell.Duration != 0 ||
			cell.From1904 {
			row.flagged = append(row.flagged, flaggedCell{i, *cell})
		}
		row.fields[i] = text
		r.values[i] = math.NaN()
		bytes += len(text)
	}
	if err = cmp.Or(err, r.allowance.Spend(int64(bytes))); err != nil {
		return r.wrapError(err)
	}
	return nil
}

func (r *typedRows) wrapError(err error) error {
	err = fmt.Errorf("%s: %w", r.name, err)
	if errors.Is(err, validate.ErrSheet) {
		return err
	}
	return usererr.WithKind(err, validate.ErrOtherFile)
}

// Declared returns a field's column metadata in a Parquet file, or the zero value for other
// formats.
func (t *Table) Declared(field int) grid.Column {
	if t.typed == nil || field >= len(t.typed.Columns) {
		return grid.Column{}
	}
	return t.typed.Columns[field]
}

// Close frees temporary files.
func (t *Table) Close() {
	if t.typed == nil {
		return
	}
	t.typed.Close()
	if t.typed.spool != nil {
		t.typed.spool.Close()
	}
}
