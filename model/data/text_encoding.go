package data

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"choir.example/internal/leaf/kind"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/unicode"
)

// Encodings of CSV.Encoding.
const (
	EncodingUTF8    = "utf-8"
	EncodingUTF16   = "utf-16"
	EncodingWindows = "windows-1252" // Western European; what Excel's plain "CSV" uses there
	EncodingGBK     = "gbk"          // what Chinese Excel saves; also GB 2312 and GB 18030
)

// ErrEncoding is wrapped by errors about text that is not UTF-8 and whose encoding cannot be
// detected.
var ErrEncoding = errors.New("the text is not UTF-8")

// ErrOtherFile is wrapped by errors about files that are not text, or tables that cannot be read as
// rows. They say what to do.
var ErrOtherFile = errors.New("the file is of another kind")

// plain returns a file's text as UTF-8, without gzip and byte-order mark, and with line feeds at
// the ends of lines.
func (c CSV) plain(r io.Reader, name string) (*bufio.Reader, error) {
	if err := c.Check(); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	unzipped, err := Decompress(r)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	text := bufio.NewReaderSize(unzipped, readAhead)
	head, _ := text.Peek(readAhead) // an error recurs when the text is read
	if len(head) == 0 {
		if _, err := text.Peek(1); !errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
		return nil, fmt.Errorf("%s:1: the file is empty", name)
	}
	if err := otherFile(head); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if from := c.decoder(head); from != nil {
		text = bufio.NewReaderSize(from.Reader(text), readAhead)
		head, _ = text.Peek(readAhead)
	}
	if bytes.HasPrefix(head, mark) {
		_, _ = text.Discard(len(mark)) // just seen
	}
	if bytes.ContainsRune(head, '\r') && !bytes.ContainsRune(head, '\n') {
		return bufio.NewReaderSize(lineFeeds{text}, readAhead), nil
	}
	return text, nil
}

// beginning returns the first characters of a file, and a reader for the whole file.
func beginning(r io.Reader) (string, io.Reader) {
	whole := bufio.NewReaderSize(r, readAhead)
	head, _ := whole.Peek(readAhead)
	text, err := CSV{}.plain(bytes.NewReader(head), "")
	if err != nil {
		return "", whole // the error recurs when the file is read
	}
	start, _ := text.Peek(100)
	return string(start), whole
}

var mark = []byte("\ufeff")

// otherFile returns an error for file types that are not text, detected by their first bytes. It
// says what to do.
func otherFile(head []byte) error {
	for start, is := range map[string]string{
		"PK\x03\x04":       "an Excel workbook or another zip file; open it, and save the table as CSV UTF-8",
		"\xd0\xcf\x11\xe0": "an old Excel workbook; open it, and save the table as CSV UTF-8",
		"%PDF":             "a PDF; export the table as CSV from the program that made it",
		"SQLite format 3":  "an SQLite database; export the table, as with sqlite3 -csv -header FILE 'select * from TABLE'",
		"PAR1":             "a Parquet file; save the table as CSV, as with duckdb -c \"copy 'FILE' to 'FILE.csv'\"",
		"BZh":              "compressed with bzip2; decompress it first, or compress it with gzip",
		"\x28\xb5\x2f\xfd": "compressed with zstd; decompress it first, or compress it with gzip",
		"\xfd7zXZ":         "compressed with xz; decompress it first, or compress it with gzip",
	} {
		if bytes.HasPrefix(head, []byte(start)) {
			return kind.Of(fmt.Errorf("the file is %s", is), ErrOtherFile)
		}
	}
	return nil
}

// decoder returns the decoder for the text, or nil for UTF-8. A byte-order mark decides first, then
// the setting, then the first bytes if they are unambiguous.
func (c CSV) decoder(head []byte) *encoding.Decoder {
	zero := func(at int) bool { return len(head) > at+2 && head[at] == 0 && head[at+2] == 0 }
	switch {
	case bytes.HasPrefix(head, mark):
		return nil
	case bytes.HasPrefix(head, []byte{0xff, 0xfe}), bytes.HasPrefix(head, []byte{0xfe, 0xff}),
		c.Encoding == EncodingUTF16, c.Encoding != EncodingWindows && (zero(0) || zero(1)):
		return unicode.UTF16(byteOrder(head), unicode.UseBOM).NewDecoder()
	case c.Encoding == EncodingWindows:
		return charmap.Windows1252.NewDecoder()
	case c.Encoding == EncodingGBK, c.Encoding == "" && looksLikeGBK(head):
		return simplifiedchinese.GB18030.NewDecoder()
	}
	return nil
}

// looksLikeGBK reports whether a text is not UTF-8, and nearly all of its bytes outside ASCII pair
// up to common Chinese characters that stand in words. Those of European code pages do not pair up,
// Big5 and Shift JIS use other ranges, and Korean has no first byte above 0xC8.
func looksLikeGBK(text []byte) bool {
	text = text[:bytes.LastIndexAny(text, "\r\n")+1] // the last character may be cut
	var all, common, late, neighbours int
	for i, end := 0, -1; i < len(text); i++ {
		first := text[i]
		if first < utf8.RuneSelf {
			continue
		}
		if i++; text[i] < '0' { // the text ends in a line's end, so there is a next byte
			return false
		}
		if all++; first >= 0xa1 && first <= 0xf7 && text[i] >= 0xa1 {
			common++
		}
		if first > 0xc8 && first <= 0xd7 {
			late++
		}
		if end == i-1 {
			neighbours++
		}
		end = i + 1
	}
	return all >= 4 && 10*common >= 9*all && 20*late >= all && 5*neighbours >= all && !utf8.Valid(text)
}

// guessEncoding reads on to a file's first lines outside ASCII, and returns the encoding that they
// suggest. It returns an empty one if they are in none that choir knows, or partly in UTF-8.
func guessEncoding(r io.Reader) string {
	text, err := CSV{Encoding: EncodingUTF8}.plain(r, "")
	if err != nil {
		return ""
	}
	var found []byte
	lines := bufio.NewScanner(text)
	for lines.Buffer(nil, maxRow); len(found) < readAhead && lines.Scan(); {
		switch line := lines.Bytes(); {
		case utf8.RuneCount(line) == len(line) && utf8.Valid(line):
		case utf8.Valid(line) && len(found) == 0:
			return ""
		default:
			found = append(append(found, line...), '\n')
		}
	}
	if looksLikeGBK(found) {
		return EncodingGBK
	}
	// In Western European words, few letters with accents follow each other.
	high, runs := 0, 0
	for i, b := range found {
		if b >= utf8.RuneSelf {
			if high++; found[i+1] < utf8.RuneSelf {
				runs++
			}
		}
	}
	if high > 0 && 3*runs >= 2*high {
		return EncodingWindows
	}
	return ""
}

// byteOrder detects the order of UTF-16 by the zero bytes of digits, separators and line ends.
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

// lineFeeds reads a file whose lines end with only a carriage return.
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
