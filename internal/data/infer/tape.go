package infer

import "encoding/binary"

// valueLog stores all values of a column compactly, in about as many bytes as they take in the
// file.
type valueLog struct {
	bytes []byte // the values, each prefixed with its length as a uvarint
	rows  int
}

// add appends the value of the given row. Any skipped rows get empty values.
func (t *valueLog) add(row int, text string) {
	for ; t.rows < row; t.rows++ {
		t.bytes = append(t.bytes, 0)
	}
	if t.rows == row {
		t.bytes = append(binary.AppendUvarint(t.bytes, uint64(len(text))), text...)
		t.rows++
	}
}

// reader returns a function that yields the values row by row. A missing value is "".
func (t *valueLog) reader() func() string {
	rest := t.bytes
	return func() string {
		size, n := binary.Uvarint(rest)
		text := string(rest[n:][:size])
		rest = rest[n+len(text):]
		return text
	}
}
