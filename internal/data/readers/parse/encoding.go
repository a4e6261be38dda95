package parse

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"

	"choir.example/internal/data/charset"
	"choir.example/internal/data/dialects"
	"choir.example/internal/data/readers/grid"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// Stream reads a file's content, decompressing it if it is gzip.
type Stream struct {
	*bufio.Reader
	gzip *grid.Gzip // nil if the file is not compressed
}

func WithoutGzip(r io.Reader, own bool) (*Stream, error) {
	in := &Stream{Reader: bufio.NewReaderSize(r, BufferSize)}
	magic, err := in.Peek(2)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if !bytes.Equal(magic, []byte{0x1F, 0x8B}) {
		return in, nil
	}
	if in.gzip, err = grid.NewGzip(in.Reader, own); err != nil {
		return nil, err
	}
	in.Reader = bufio.NewReaderSize(in.gzip, BufferSize)
	return in, nil
}

// unpack validates the options and returns the decompressed file and its first bytes. It returns an
// error if the file is empty.
func (p Parser) unpack(r io.Reader, name string) (in *Stream, head []byte, err error) {
	if err = p.Check(); err == nil {
		in, err = WithoutGzip(r, p.Own)
	}
	if err == nil {
		// If some bytes were read, an error can be ignored here, because it is returned again when
		// the text is read.
		head, err = in.Peek(BufferSize)
	}
	switch {
	case len(head) > 0:
		return in, head, nil
	case in != nil && errors.Is(err, io.EOF):
		return nil, nil, fmt.Errorf("%s:1: the file is empty", name)
	}
	return nil, nil, fmt.Errorf("read %s: %w", name, err)
}

// OpenText returns a file's text as UTF-8. It decompresses gzip, strips any byte-order mark, and
// converts carriage-return-only line endings to line feeds.
func (p Parser) OpenText(r io.Reader, name string) (*bufio.Reader, error) {
	in, head, err := p.unpack(r, name)
	if err != nil {
		return nil, err
	}
	return p.decodeText(in, head, name)
}

// decodeText returns the text of an already decompressed file as UTF-8, without a byte-order mark.
// The file's first bytes (head) show whether it is UTF-16.
func (p Parser) decodeText(in io.Reader, head []byte, name string) (*bufio.Reader, error) {
	if err := checkIsText(head); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if p.scoring != nil {
		p.scoring.Mark = bytes.HasPrefix(head, utf8BOM) || hasUTF16BOM(head)
	}
	decoding := cmp.Or(p.Decoding, &Decoding{})
	*decoding = Decoding{}
	switch from := p.encodingOf(head); from {
	case dialects.EncodingUTF16:
		// Every UTF-16 line ending contains a zero byte. A file with no zero byte and no byte-order
		// mark is therefore not UTF-16.
		if !hasUTF16BOM(head) && bytes.IndexByte(head, 0) < 0 {
			return nil, usererr.WithKind(fmt.Errorf("%s: the file is not encoded in utf-16", name),
				validate.ErrEncoding)
		}
		if p.scoring != nil {
			p.scoring.Encoding = from
		}
		in = unicode.UTF16(byteOrder(head), unicode.UseBOM).NewDecoder().Reader(in)
	case "", dialects.EncodingUTF8:
	default:
		explicit := p.Encoding != ""
		if explicit {
			decoding.legacy = from
		}
		in = &legacyReader{in: bufio.NewReaderSize(in, BufferSize), name: from, explicit: explicit,
			decoding: decoding}
	}
	size := BufferSize
	if len(head) < BufferSize/16 { // the whole file, such as a posted row; decoding at most triples it
		size /= 4
	}
	text := bufio.NewReaderSize(in, size)
	head, _ = text.Peek(BufferSize)
	if bytes.HasPrefix(head, utf8BOM) {
		_, _ = text.Discard(len(utf8BOM)) // cannot fail, because these bytes are buffered
	}
	if bytes.ContainsRune(head, '\r') && !bytes.ContainsRune(head, '\n') {
		return bufio.NewReaderSize(lineFeeds{text}, BufferSize), nil
	}
	return text, nil
}

// Peek returns the first characters of a file, and a reader for the whole file.
func Peek(r io.Reader) (string, io.Reader) {
	whole := bufio.NewReaderSize(r, BufferSize)
	head, _ := whole.Peek(BufferSize)
	// Short UTF-8 text, such as a posted row, needs no decoder and no further buffers.
	if len(head) < BufferSize && utf8.Valid(head) && !bytes.ContainsAny(head, "\x00\r\ufeff") &&
		checkIsText(head) == nil {
		return string(head[:min(len(head), 100)]), whole
	}
	text, err := Parser{Config: Config{Own: true}}.OpenText(bytes.NewReader(head), "")
	if err != nil {
		// The caller gets the same error when it reads the file, so it need not be reported here.
		return "", whole
	}
	start, _ := text.Peek(100)
	return string(start), whole
}

var utf8BOM = []byte("\ufeff")

// checkIsText returns an error if head starts with the magic number of a known binary format. The
// error explains how to convert the file.
func checkIsText(head []byte) error {
	for start, is := range map[string]string{
		"PK\x03\x04": "an Excel workbook or another zip file; omit the format option so that it is " +
			"detected automatically",
		"\xd0\xcf\x11\xe0": "an old Excel workbook (.xls) or a password-protected one; save it as " +
			".xlsx without a password, or as CSV UTF-8",
		"%PDF": "a PDF; export the table as CSV from the program that created it",
		"SQLite format 3": "an SQLite database; export the table, for example with sqlite3 -csv " +
			"-header FILE 'select * from TABLE'",
		"PAR1\x15":         "a Parquet file; omit the format option so that it is detected automatically",
		"BZh":              "compressed with bzip2; decompress it first, or compress it with gzip",
		"\x28\xb5\x2f\xfd": "compressed with zstd; decompress it first, or compress it with gzip",
		"\xfd7zXZ":         "compressed with xz; decompress it first, or compress it with gzip",
	} {
		if bytes.HasPrefix(head, []byte(start)) {
			return usererr.WithKind(fmt.Errorf("the file is %s", is), validate.ErrOtherFile)
		}
	}
	return nil
}

// encodingOf returns the encoding of a file that starts with the given bytes. A byte-order mark or
// the zero bytes typical of UTF-16 take precedence. Otherwise p.Encoding is used, or else the
// table's saved encoding.
func (p Parser) encodingOf(head []byte) string {
	zero := func(at int) bool { return len(head) > at+2 && head[at] == 0 && head[at+2] == 0 }
	switch {
	case bytes.HasPrefix(head, utf8BOM):
		return dialects.EncodingUTF8
	case hasUTF16BOM(head), zero(0), zero(1):
		return dialects.EncodingUTF16
	case p.Encoding != "":
		return charset.Name(p.Encoding)
	case p.earlier().Encoding == dialects.EncodingUTF16 && bytes.IndexByte(head, 0) < 0:
		return ""
	}
	return charset.Name(p.earlier().Encoding)
}

func hasUTF16BOM(head []byte) bool {
	return bytes.HasPrefix(head, []byte{0xff, 0xfe}) || bytes.HasPrefix(head, []byte{0xfe, 0xff})
}

// byteOrder detects the byte order of UTF-16 text from the positions of the zero bytes in digits,
// separators and line endings.
func byteOrder(head []byte) unicode.Endianness {
	var zeros [2]int
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}
	if zeros[0] > zeros[1] {
		return unicode.BigEndian
	}
	return unicode.LittleEndian
}

// lineFeeds replaces carriage returns with line feeds, for files whose lines end with a carriage
// return only.
type lineFeeds struct{ r io.Reader }

func (l lineFeeds) Read(b []byte) (int, error) {
	n, err := l.r.Read(b)
	for i, x := range b[:n] {
		if x == '\r' {
			b[i] = '\n'
		}
	}
	return n, err
}
