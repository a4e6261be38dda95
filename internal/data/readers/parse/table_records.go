package parse

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/csv"
	"errors"
	"io"
	"math/bits"
	"strings"
	"unicode/utf8"
)

// recordReader reads CSV records exactly as encoding/csv does. It splits simple lines itself, which
// is several times as fast, and leaves all others to that package. Both read from one buffer.
type recordReader struct {
	in     *bufio.Reader
	csv    *csv.Reader
	fields []string
	line   int // the line on which the last record starts

	// These count the input that encoding/csv has not seen.
	ownLines int
	ownBytes int64
	csvLines int // number of lines that it has read
}

func newRecords(r io.Reader, comma rune) *recordReader {
	in := bufio.NewReader(r)
	records := &recordReader{in: in, csv: csv.NewReader(in)}
	records.csv.Comma = comma
	records.csv.ReuseRecord = true
	records.csv.FieldsPerRecord = -1
	return records
}

// offset returns the number of bytes up to the end of the last record.
func (r *recordReader) offset() int64 { return r.ownBytes + r.csv.InputOffset() }

// read returns the next record. The slice is valid until the next call.
func (r *recordReader) read() ([]string, error) {
	if r.readSimple() {
		return r.fields, nil
	}
	fields, err := r.csv.Read()
	if bad, ok := errors.AsType[*csv.ParseError](err); ok {
		r.csvLines = bad.Line
		bad.StartLine += r.ownLines
		bad.Line += r.ownLines
	}
	if err != nil {
		return nil, err
	}
	first, _ := r.csv.FieldPos(0)
	last, _ := r.csv.FieldPos(len(fields) - 1)
	r.line = r.ownLines + first
	r.csvLines = last + strings.Count(fields[len(fields)-1], "\n")
	return fields, nil
}

// readSimple reads the next line if it is in the buffer, is not empty, and has no field with a
// quotation mark or a line break in its value.
func (r *recordReader) readSimple() bool {
	buffered, _ := r.in.Peek(r.in.Buffered())
	size := bytes.IndexByte(buffered, '\n') + 1
	if size == 0 || r.csv.Comma >= utf8.RuneSelf {
		return false
	}
	line := bytes.TrimSuffix(buffered[:size-1], []byte{'\r'})
	comma := byte(r.csv.Comma)
	switch {
	case len(line) == 0:
		return false
	case bytes.IndexByte(line, '"') < 0:
		r.fields = splitUnquoted(r.fields[:0], line, comma)
	case !r.splitQuoted(string(line), comma):
		return false
	}
	_, _ = r.in.Discard(size) // cannot fail, because these bytes are buffered
	r.ownBytes += int64(size)
	r.ownLines++
	r.line = r.ownLines + r.csvLines
	return true
}

// splitUnquoted appends the fields of a line. It searches eight bytes at a time, because most
// fields are too short to repay a call of bytes.IndexByte.
func splitUnquoted(fields []string, line []byte, comma byte) []string {
	const ones, low = 0x0101010101010101, 0x7f7f7f7f7f7f7f7f
	text := string(line)
	start, at := 0, 0
	for ; at+8 <= len(line); at += 8 {
		word := binary.LittleEndian.Uint64(line[at:]) ^ ones*uint64(comma)
		// `found` has the top bit of each byte that is zero in `word`.
		for found := ^((word&low + low) | word | low); found != 0; found &= found - 1 {
			end := at + bits.TrailingZeros64(found)/8
			fields = append(fields, text[start:end])
			start = end + 1
		}
	}
	for ; at < len(line); at++ {
		if line[at] == comma {
			fields = append(fields, text[start:at])
			start = at + 1
		}
	}
	return append(fields, text[start:])
}

// splitQuoted splits a line into r.fields. It returns false if a quotation mark does anything but
// enclose a whole field.
func (r *recordReader) splitQuoted(rest string, comma byte) bool {
	r.fields = r.fields[:0]
	for {
		var field string
		if strings.HasPrefix(rest, `"`) {
			end := strings.IndexByte(rest[1:], '"') + 1
			if end == 0 {
				return false
			}
			field, rest = rest[1:end], rest[end+1:]
		} else {
			end := 0
			for end < len(rest) && rest[end] != comma && rest[end] != '"' {
				end++
			}
			field, rest = rest[:end], rest[end:]
		}
		r.fields = append(r.fields, field)
		if rest == "" || rest[0] != comma {
			return rest == ""
		}
		rest = rest[1:]
	}
}
