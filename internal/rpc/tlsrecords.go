package rpc

import (
	"net"
	"sync/atomic"

	"choir.example/internal/platform/memory"
)

// maxRecordBytes is the most that one TLS record carries.
const maxRecordBytes = 16 << 10

// RecordBatcher lies under a TLS connection, and passes the records of one write on together.
// Package tls makes a system call for each, and each call wakes the reader.
type RecordBatcher struct {
	net.Conn
	pendingBytes atomic.Int64 // plain bytes of the write under way; the records are longer
	buffered     []byte       // guarded by the TLS connection, which writes one record at a time
}

// Over returns the connection to write to, given the TLS connection on top of r.
func (r *RecordBatcher) Over(secure net.Conn) net.Conn { return sizeReportingConn{secure, r} }

// Write holds a record back unless it may be the last of its write.
func (r *RecordBatcher) Write(record []byte) (int, error) {
	awaited := int(r.pendingBytes.Load())
	last := len(r.buffered)+len(record) >= awaited
	if r.buffered == nil && last {
		r.pendingBytes.Store(0)
		return r.Conn.Write(record)
	}
	if r.buffered == nil {
		r.buffered = memory.Buffer(awaited + maxRecordBytes)
	}
	r.buffered = append(r.buffered, record...)
	if !last {
		return len(record), nil
	}
	r.pendingBytes.Store(0)
	_, err := r.Conn.Write(r.buffered)
	memory.Reuse(r.buffered)
	r.buffered = nil
	if err != nil {
		return 0, err
	}
	return len(record), nil
}

// sizeReportingConn tells RecordBatcher how long each write is. It takes one write at a time.
type sizeReportingConn struct {
	net.Conn
	records *RecordBatcher
}

func (c sizeReportingConn) Write(b []byte) (int, error) {
	if len(b) >= 4*maxRecordBytes {
		c.records.pendingBytes.Store(int64(len(b)))
	}
	return c.Conn.Write(b)
}
