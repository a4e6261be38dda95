package dialer

import (
	"bytes"
	"net"
	"slices"
	"testing"
)

// written is a connection that records its writes.
type written struct {
	net.Conn
	all    []byte
	writes int
}

func (w *written) Write(b []byte) (int, error) {
	w.all, w.writes = append(w.all, b...), w.writes+1
	return len(b), nil
}

// framing writes records as package tls does, each a little longer than its content.
type framing struct{ net.Conn }

func (f framing) Write(b []byte) (int, error) {
	for part := range slices.Chunk(b, maxRecordBytes) {
		if _, err := f.Conn.Write(slices.Concat(part, make([]byte, 22))); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

func TestRecordsOfAWriteLeaveTogether(t *testing.T) {
	var got, want written
	records := &RecordBatcher{Conn: &got}
	conn := records.Over(framing{records})
	for size, writes := range map[int]int{1: 1, 2 * maxRecordBytes: 2, 4 * maxRecordBytes: 1,
		8*maxRecordBytes - 1: 1, 8*maxRecordBytes + 1: 2, 8*maxRecordBytes + 1000: 1} {
		body, before := bytes.Repeat([]byte{byte(size), 7, 9}, size)[:size], got.writes
		if n, err := conn.Write(body); n != size || err != nil {
			t.Fatalf("%d of %d bytes written: %v", n, size, err)
		}
		_, _ = framing{&want}.Write(body)
		if !bytes.Equal(got.all, want.all) || got.writes-before != writes {
			t.Fatalf("%d bytes: %d of %d have left, in %d writes, want %d writes", size, len(got.all),
				len(want.all), got.writes-before, writes)
		}
	}
}
