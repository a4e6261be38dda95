package dialer

import (
	"net"
	"sync/atomic"

	"choir.example/internal/platform/memory"
)

// maxRecordBytes is the maximum payload of one TLS record.
const maxRecordBytes = 16 << 10

// RecordBatcher is a net.Conn that sits below a TLS connection. TLS splits a large write into
// several records, and RecordBatcher sends them all in one write. Without it, package tls makes a
// system call for each record, and each call wakes the receiver.
type RecordBatcher struct {
	net.Conn
	// pendingBytes is the size of the plaintext that is being written to the TLS connection. The
	// encrypted records add up to slightly more.
	pendingBytes atomic.Int64
	// buffered holds the TLS records that have not been sent yet. It needs no lock, because the TLS
	// connection writes one record at a time.
	buffered []byte
}

// Over wraps the TLS connection that runs on top of r. The wrapper tells r the size of each write,
// so callers must write to the wrapper and not directly to the TLS connection.
func (r *RecordBatcher) Over(secure net.Conn) net.Conn { return sizeReportingConn{secure, r} }

// Write adds a TLS record to the buffer. It flushes the buffer once the buffer holds at least as
// many bytes as the plaintext that is being written. From that point on, any record could be the
// last one.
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

// sizeReportingConn wraps a TLS connection. Before each large write, it tells the RecordBatcher how
// many bytes to expect. Writes must not be concurrent.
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
