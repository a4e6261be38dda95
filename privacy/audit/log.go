package audit

import (
	"encoding/json"
	"fmt"
	"math/bits"

	"golang.org/x/mod/sumdb/tlog"
)

// Log is an append-only list of records with an RFC 6962 Merkle tree over them. It is immutable:
// Append returns a longer log and leaves the original unchanged, even if it is called twice on the
// same log. Logs with a common prefix share the memory for that prefix. The zero Log is empty.
type Log struct {
	records leaves
	hashes  chunked[tlog.Hash] // hashes of the Merkle tree, in package tlog's storage order
}

// chunkLen is the number of elements in each chunk of a chunked vector. An append copies only the
// last chunk, so it copies at most this many elements.
const chunkLen = 256

// chunked is an immutable vector that is stored in chunks. Appending returns a new vector, which
// shares the full chunks with the original and has its own copy of the last chunk.
type chunked[T any] struct {
	full [][]T
	last []T
}

func (c chunked[T]) len() int { return len(c.full)*chunkLen + len(c.last) }

func (c chunked[T]) at(i int) T {
	if k := i / chunkLen; k < len(c.full) {
		return c.full[k][i%chunkLen]
	}
	return c.last[i%chunkLen]
}

func (c chunked[T]) append(x T) chunked[T] {
	last := make([]T, len(c.last)+1)
	copy(last, c.last)
	last[len(c.last)] = x
	if len(last) < chunkLen {
		return chunked[T]{c.full, last}
	}
	full := make([][]T, len(c.full)+1)
	copy(full, c.full)
	full[len(c.full)] = last
	return chunked[T]{full: full}
}

// add appends x by modifying the vector in place. No copy of the vector may be in use.
func (c *chunked[T]) add(x T) {
	if c.last == nil {
		c.last = make([]T, 0, chunkLen)
	}
	if c.last = append(c.last, x); len(c.last) == chunkLen {
		c.full, c.last = append(c.full, c.last), nil
	}
}

// Builder builds a Log from many records. It gives the same result as repeated calls to Log.Append,
// but is faster.
type Builder struct{ log Log }

// Add appends a record. The caller must not modify record afterwards.
func (b *Builder) Add(record []byte) {
	for _, h := range b.log.stored(record) {
		b.log.hashes.add(h)
	}
	b.log.records.add(record)
}

// Log returns the finished log. No records can be added to it through the builder afterwards.
func (b *Builder) Log() Log {
	l := b.log
	b.log = Log{}
	return l
}

// NewLog returns a log that contains the records. The caller must not modify them afterwards.
func NewLog(records [][]byte) Log {
	var b Builder
	for _, r := range records {
		b.Add(r)
	}
	return b.Log()
}

// rootOf is equivalent to NewLog(records).Root(), but does not build a Log.
func rootOf(records [][]byte) [32]byte {
	switch n := uint(len(records)); n {
	case 0:
		return Log{}.Root()
	case 1:
		return tlog.RecordHash(records[0])
	default:
		left := 1 << (bits.Len(n-1) - 1) // the largest power of two below n
		return tlog.NodeHash(rootOf(records[:left]), rootOf(records[left:]))
	}
}

// Append returns a new log with record added at the end. The log retains record, so the caller must
// not modify it afterwards.
func (l Log) Append(record []byte) Log {
	for _, h := range l.stored(record) {
		l.hashes = l.hashes.append(h)
	}
	l.records = l.records.append(record)
	return l
}

// stored returns the hashes that would be added to the Merkle tree if `record` were appended to the
// log.
func (l Log) stored(record []byte) []tlog.Hash {
	n := int64(l.records.len())
	stored, err := tlog.StoredHashes(n, record, l)
	if err != nil {
		panic(fmt.Sprintf("audit log of %d records: %v", n, err)) // unreachable: all hashes are in memory
	}
	return stored
}

// ReadHashes implements tlog.HashReader.
func (l Log) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	out := make([]tlog.Hash, len(indexes))
	for i, x := range indexes {
		if x < 0 || x >= int64(l.hashes.len()) {
			return nil, fmt.Errorf("hash index %d is out of range for %d hashes", x, l.hashes.len())
		}
		out[i] = l.hashes.at(int(x))
	}
	return out, nil
}

// Size returns the number of records.
func (l Log) Size() uint64 { return uint64(l.records.len()) }

// Record returns the i-th record. The slice must not be changed.
func (l Log) Record(i uint64) []byte { return l.records.at(int(i)) }

// Root returns the Merkle root of the whole log.
func (l Log) Root() [32]byte {
	root, err := l.RootAt(l.Size())
	if err != nil {
		panic(err) // unreachable: the size is valid
	}
	return root
}

// RootAt returns the Merkle root that the log had when it contained `size` records.
func (l Log) RootAt(size uint64) ([32]byte, error) {
	if size > l.Size() {
		return [32]byte{}, fmt.Errorf("cannot compute the root of %d records: the log has only %d",
			size, l.Size())
	}
	h, err := tlog.TreeHash(int64(size), l)
	return h, err
}

// snapshot is the JSON representation of a Log. Root is the Merkle root of the records, and serves
// as a checksum.
type snapshot struct {
	Records [][]byte
	Root    []byte
}

// MarshalJSON encodes the records and the Merkle root.
func (l Log) MarshalJSON() ([]byte, error) {
	root := l.Root()
	s := snapshot{Root: root[:]}
	for i := range l.Size() {
		s.Records = append(s.Records, l.Record(i))
	}
	return json.Marshal(s)
}

// UnmarshalJSON decodes the output of MarshalJSON, rebuilds the tree and checks that the root
// matches.
func (l *Log) UnmarshalJSON(b []byte) error {
	var s snapshot
	if err := json.Unmarshal(b, &s); err != nil {
		return fmt.Errorf("decode log: %w", err)
	}
	built := NewLog(s.Records)
	if root := built.Root(); string(root[:]) != string(s.Root) {
		return fmt.Errorf("decode log: the Merkle root of the %d records does not match the stored root",
			len(s.Records))
	}
	*l = built
	return nil
}
