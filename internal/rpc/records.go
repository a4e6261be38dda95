package rpc

import (
	"net"
	"sync/atomic"

	"choir.example/internal/platform/memory"
)

// recordBytes is the most that one TLS record carries.
const recordBytes = 16 << 10

// Records lies under a TLS connection, and passes the records of one write on together. Package tls
// makes a system call for each, and each call wakes the reader.
type Records struct {
	net.Conn
	awaited atomic.Int64 // plain bytes of the write under way; the records are longer
	held    []byte       // guarded by the TLS connection, which writes one record at a time
}

// Over returns the connection to write to, given the TLS connection on top of r.
func (r *Records) Over(secure net.Conn) net.Conn { return announcing{secure, r} }

// Write holds a record back unless it may be the last of its write.
func (r *Records) Write(record []byte) (int, error) {
	awaited := int(r.awaited.Load())
	last := len(r.held)+len(record) >= awaited
	if r.held == nil && last {
		r.awaited.Store(0)
		return r.Conn.Write(record)
	}
	if r.held == nil {
		r.held = memory.Buffer(awaited + recordBytes)
	}
	r.held = append(r.held, record...)
	if !last {
		return len(record), nil
	}
	r.awaited.Store(0)
	_, err := r.Conn.Write(r.held)
	memory.Reuse(r.held)
	r.held = nil
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// announcing tells Records how long each write is. It takes one write at a time.
type announcing struct {
	net.Conn
	records *Records
}

func (c announcing) Write(b []byte) (int, error) {
	if len(b) >= 4*recordBytes {
		c.records.awaited.Store(int64(len(b)))
	}
	return c.Conn.Write(b)
}
