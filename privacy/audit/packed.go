package audit

import (
	"bufio"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"sync"
	"weak"
)

// leaves is an immutable vector of log records, stored in chunks. Full chunks are compressed,
// because records are kept permanently but rarely read again.
type leaves struct {
	full []*packedChunk
	last [][]byte
}

func (l leaves) len() int { return len(l.full)*chunkLen + len(l.last) }

func (l leaves) at(i int) []byte {
	if k := i / chunkLen; k < len(l.full) {
		return l.full[k].records()[i%chunkLen]
	}
	return l.last[i%chunkLen]
}

func (l leaves) append(record []byte) leaves {
	last := append(slices.Clip(l.last), record)
	if len(last) < chunkLen {
		return leaves{l.full, last}
	}
	return leaves{full: append(slices.Clip(l.full), pack(last))}
}

// add appends a record by modifying the vector in place. No copy of the vector may be in use.
func (l *leaves) add(record []byte) {
	if l.last = append(l.last, record); len(l.last) == chunkLen {
		l.full, l.last = append(l.full, pack(l.last)), l.last[:0]
	}
}

// packedChunk holds compressed records, each preceded by its length.
type packedChunk struct {
	b  []byte
	mu sync.Mutex // guards the `open` field
	// `open` caches the decompressed records, because neighbouring records are often read together.
	// The garbage collector may free this cache.
	open weak.Pointer[[][]byte]
}

var packers = sync.Pool{New: func() any {
	w, err := flate.NewWriter(nil, flate.BestSpeed)
	if err != nil {
		panic(err) // unreachable: the compression level is valid
	}
	return w
}}

func pack(records [][]byte) *packedChunk {
	var out bytes.Buffer
	w := packers.Get().(*flate.Writer)
	defer packers.Put(w)
	w.Reset(&out)
	for _, r := range records { // writing to a buffer cannot fail
		_, _ = w.Write(binary.AppendUvarint(nil, uint64(len(r))))
		_, _ = w.Write(r)
	}
	_ = w.Close()
	return &packedChunk{b: bytes.Clone(out.Bytes())}
}

func (c *packedChunk) records() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	if open := c.open.Value(); open != nil {
		return *open
	}
	records, err := unpack(c.b)
	if err != nil {
		panic(fmt.Sprintf("audit log: %v", err)) // unreachable: pack produced the data
	}
	c.open = weak.Make(&records)
	return records
}

func unpack(b []byte) ([][]byte, error) {
	r := bufio.NewReader(flate.NewReader(bytes.NewReader(b)))
	records := make([][]byte, chunkLen)
	for i := range records {
		n, err := binary.ReadUvarint(r)
		if err != nil {
			return nil, err
		}
		records[i] = make([]byte, n)
		if _, err := io.ReadFull(r, records[i]); err != nil {
			return nil, err
		}
	}
	return records, nil
}
