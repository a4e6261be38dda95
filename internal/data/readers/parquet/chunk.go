package parquet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/readers/grid"

	"github.com/parquet-go/parquet-go/format"
)

// chunk reads one column of a Parquet row group. The column is a sequence of entries, each of which
// is a value or a null.
type chunk struct {
	r     *reader
	field *field
	codec format.CompressionCodec
	at    int64 // file offset of the next page
	left  int64 // number of entries in the pages not yet read

	page    []byte
	entries int  // number of entries left in the current page
	lists   runs // Parquet repetition levels; an entry with level 0 starts a new row
	defined runs // Parquet definition levels, which distinguish values from nulls
	values  values

	dictionary []byte   // the decompressed dictionary page
	words      int      // number of values in the dictionary
	starts     []uint32 // offsets of the dictionary values, if they vary in length
}

func (c *chunk) open(r *reader, f *field, in *columnChunk) error {
	if in.Path != "" {
		return errors.New("the file only refers to other Parquet files; pass those files one at a time")
	}
	*c = chunk{r: r, field: f, codec: in.Meta.Codec, at: in.Meta.Data, left: in.Meta.Values}
	if d := in.Meta.Dictionary; d > 0 && d < c.at {
		c.at = d
	}
	return nil
}

// read reads the column's cell in the next row.
func (c *chunk) read(cell *grid.Cell) (err error) {
	if c.field.lists > 0 {
		*cell, err = c.list()
		return err
	}
	if c.entries == 0 {
		if err := c.fill(); err != nil {
			return err
		}
	}
	return c.entry(cell)
}

// list returns the elements of the next row's list, separated by spaces.
func (c *chunk) list() (grid.Cell, error) {
	var all strings.Builder
	for first := true; first || c.entries > 0 || c.left > 0; first = false {
		if err := c.fill(); err != nil {
			return grid.Cell{}, err
		}
		before := c.lists
		level, err := c.lists.next()
		if err != nil || first && level != 0 {
			return grid.Cell{}, grid.ErrDamaged
		}
		if !first && level == 0 {
			c.lists = before
			break
		}
		var cell grid.Cell
		if err := c.entry(&cell); err != nil {
			return grid.Cell{}, err
		}
		item := cell.String()
		if all.Len() > 0 && item != "" {
			all.WriteByte(' ')
		}
		all.WriteString(item)
		if all.Len() > grid.MaxRow {
			return grid.Cell{}, grid.ErrLongRow
		}
	}
	return text(all.String()), nil
}

func (c *chunk) entry(cell *grid.Cell) error {
	*cell = grid.Cell{}
	c.entries--
	f := c.field
	if f.defined > 0 {
		if level, err := c.defined.next(); err != nil || int(level) < f.defined {
			return err
		}
	}
	v, err := c.values()
	switch {
	case err != nil:
		return err
	case f.raw:
		cell.Text = string(v.b)
		return nil
	case len(v.b) > grid.MaxRow:
		return grid.ErrLongRow
	case f.numbers != noNumbers:
		if x := f.numbers.valueOf(v); grid.IsPlain(x) {
			cell.Value = x
			cell.Unprinted = true
			cell.Number = f.numbers == doubles
			return nil
		}
	}
	*cell = f.cell(v)
	if !utf8.ValidString(cell.Text) {
		return errors.New("the column contains bytes that are not valid UTF-8; export the file " +
			"without this column")
	}
	return nil
}

// fill reads pages until the current page has entries left.
func (c *chunk) fill() error {
	for c.entries == 0 {
		if c.left == 0 || c.at < 4 || c.at >= c.r.file.Size() {
			return grid.ErrDamaged
		}
		var h format.PageHeader
		memory := c.r.memory
		length, err := c.r.decode(c.at, &h)
		c.r.memory = memory
		if err != nil {
			return err
		}
		packed, size := int64(h.CompressedPageSize), int64(h.UncompressedPageSize)
		if packed < 0 || size < 0 || packed > c.r.file.Size()-c.at-length {
			return grid.ErrDamaged
		}
		if err := c.r.file.Allowance.Spend(length + max(packed, size)); err != nil {
			return err
		}
		if err := c.r.resize(&c.r.packed, int(packed)); err != nil {
			return err
		}
		if err := readAt(c.r.file, c.r.packed, c.at+length); err != nil {
			return err
		}
		c.at += length + packed
		if h.CRC != 0 && uint32(h.CRC) != crc32.ChecksumIEEE(c.r.packed) {
			return grid.ErrDamaged
		}
		if err := c.take(&h, c.r.packed); err != nil {
			return err
		}
	}
	return nil
}

// take decompresses a page and prepares it for reading.
func (c *chunk) take(h *format.PageHeader, packed []byte) error {
	size := int(h.UncompressedPageSize)
	if h.Type == format.DictionaryPage {
		return c.takeDictionary(packed, size, int(h.DictionaryPageHeader.V.NumValues))
	}
	if err := c.r.resize(&c.page, size); err != nil {
		return err
	}
	switch {
	case h.Type == format.DataPage && h.DataPageHeader.Valid:
		return c.takeV1(&h.DataPageHeader.V, packed)
	case h.Type == format.DataPageV2 && h.DataPageHeaderV2.Valid:
		return c.takeV2(&h.DataPageHeaderV2.V, packed)
	}
	return nil // other page types contain no values
}

func (c *chunk) takeV1(h *format.DataPageHeader, packed []byte) (err error) {
	if err := c.r.decompress(c.codec, packed, c.page); err != nil {
		return err
	}
	rest := c.page
	if c.lists, rest, err = levels(rest, c.field.lists, h.RepetitionLevelEncoding); err != nil {
		return err
	}
	if c.defined, rest, err = levels(rest, c.field.defined, h.DefinitionLevelEncoding); err != nil {
		return err
	}
	return c.begin(h.NumValues, h.Encoding, rest)
}

// levels splits the length-prefixed repetition or definition levels off the start of a version 1
// data page. limit is the maximum level.
func levels(page []byte, limit int, encoding format.Encoding) (runs, []byte, error) {
	if limit == 0 {
		return runs{}, page, nil
	}
	if encoding != format.RLE {
		return runs{}, nil, unknownEncoding(encoding)
	}
	src, rest, err := cutSized(page)
	return runs{src: src, width: bits.Len(uint(limit))}, rest, err
}

// takeV2 decompresses a version 2 data page, in which the levels are stored uncompressed.
func (c *chunk) takeV2(h *format.DataPageHeaderV2, packed []byte) error {
	lists, defined := int64(h.RepetitionLevelsByteLength), int64(h.DefinitionLevelsByteLength)
	end := lists + defined
	if lists < 0 || defined < 0 || end > int64(min(len(packed), len(c.page))) {
		return grid.ErrDamaged
	}
	copy(c.page, packed[:end])
	c.lists = runs{src: c.page[:lists], width: bits.Len(uint(c.field.lists))}
	c.defined = runs{src: c.page[lists:end], width: bits.Len(uint(c.field.defined))}
	codec := c.codec
	if h.IsCompressed.Valid && !h.IsCompressed.V {
		codec = format.Uncompressed
	}
	if err := c.r.decompress(codec, packed[end:], c.page[end:]); err != nil {
		return err
	}
	return c.begin(h.NumValues, h.Encoding, c.page[end:])
}

// begin sets up the decoder for the values of a page.
func (c *chunk) begin(entries int32, encoding format.Encoding, page []byte) (err error) {
	if entries < 0 || int64(entries) > c.left {
		return grid.ErrDamaged
	}
	c.entries, c.left = int(entries), c.left-int64(entries)
	//lint:ignore SA1019 files of format version 1 have this encoding
	if encoding == format.PlainDictionary || encoding == format.RLEDictionary {
		c.values = c.lookUp(page)
		return nil
	}
	c.values, err = c.field.values(encoding, page, c.entries)
	return err
}

func (c *chunk) takeDictionary(packed []byte, size, words int) error {
	c.dropDictionary()
	if err := c.r.resize(&c.dictionary, size); err != nil {
		return err
	}
	if err := c.r.decompress(c.codec, packed, c.dictionary); err != nil {
		return err
	}
	c.words = words
	if words < 0 || words > size/max(c.field.width, 1) {
		return grid.ErrDamaged
	}
	if c.field.width > 0 {
		return nil
	}
	if err := c.r.take(4 * int64(words)); err != nil {
		return err
	}
	c.starts = make([]uint32, words)
	rest := c.dictionary
	for i := range c.starts {
		c.starts[i] = uint32(size - len(rest))
		var err error
		if _, rest, err = cutSized(rest); err != nil {
			return err
		}
	}
	return nil
}

func (c *chunk) dropDictionary() {
	if c.r != nil {
		c.r.memory += int64(cap(c.dictionary)) + 4*int64(len(c.starts))
	}
	c.dictionary, c.starts, c.words = nil, nil, 0
}

// lookUp returns an iterator over a dictionary-encoded page.
func (c *chunk) lookUp(page []byte) values {
	var indexes runs
	if len(page) > 0 {
		indexes = runs{src: page[1:], width: int(page[0])}
	}
	return func() (value, error) {
		i, err := indexes.next()
		if err != nil || int64(i) >= int64(c.words) {
			return value{}, grid.ErrDamaged
		}
		if width := c.field.width; width > 0 {
			return c.field.fixed(c.dictionary[int(i)*width:][:width]), nil
		}
		word, _, err := cutSized(c.dictionary[c.starts[i]:])
		return value{b: word}, err
	}
}

// cutSized splits a byte string with a 4-byte length prefix off the start of b.
func cutSized(b []byte) (first, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, grid.ErrDamaged
	}
	return cut(b[4:], int64(binary.LittleEndian.Uint32(b)))
}

func cut(b []byte, n int64) (first, rest []byte, err error) {
	if n < 0 || n > int64(len(b)) {
		return nil, nil, grid.ErrDamaged
	}
	return b[:n], b[n:], nil
}

func unknownEncoding(e format.Encoding) error {
	return fmt.Errorf("the encoding %s is not supported; write the file again with pandas or DuckDB",
		e)
}
