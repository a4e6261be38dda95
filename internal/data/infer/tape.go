package infer

import "encoding/binary"

// valueLog holds the values of a column in all rows, in about as many bytes as the file has for
// them.
type valueLog struct {
	bytes []byte // each value after its length
	rows  int
}

// add adds the value of a row. Rows that were passed over have none.
func (t *valueLog) add(row int, text string) {
	for ; t.rows < row; t.rows++ {
		t.bytes = append(t.bytes, 0)
	}
	if t.rows == row {
		t.bytes = append(binary.AppendUvarint(t.bytes, uint64(len(text))), text...)
		t.rows++
	}
}

// reader returns a function that returns the value of one row after the other; empty for none.
func (t *valueLog) reader() func() string {
	rest := t.bytes
	return func() string {
		size, n := binary.Uvarint(rest)
		text := string(rest[n:][:size])
		rest = rest[n+len(text):]
		return text
	}
}
