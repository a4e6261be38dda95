package audit

import (
	"encoding/json"
	"fmt"
	"math/bits"

	"golang.org/x/mod/sumdb/tlog"
)

// Log is an append-only list of records with the Merkle tree of RFC 6962 over them. It is an
// immutable value: Append returns a longer log and leaves the old one unchanged, even if two logs
// grow from the same one. Logs with a common beginning share its memory. The zero Log is empty.
type Log struct {
	records leaves
	hashes  chunked[tlog.Hash] // in tlog's storage order
}

// chunkLen is the largest number of elements that are copied to append one.
const chunkLen = 256

// chunked is a persistent vector: full chunks are shared, and the last one is copied on append.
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

// add appends in place, for a vector that nobody shares.
func (c *chunked[T]) add(x T) {
	if c.last == nil {
		c.last = make([]T, 0, chunkLen)
	}
	if c.last = append(c.last, x); len(c.last) == chunkLen {
		c.full, c.last = append(c.full, c.last), nil
	}
}

// Builder makes a log of many records. The result is the same as with Append, but faster.
type Builder struct{ log Log }

// Add appends a record, which must not change.
func (b *Builder) Add(record []byte) {
	for _, h := range b.log.stored(record) {
		b.log.hashes.add(h)
	}
	b.log.records.add(record)
}

// Log returns the log. Nothing can be added afterwards.
func (b *Builder) Log() Log {
	l := b.log
	b.log = Log{}
	return l
}

// NewLog returns the log of the records, which must not change.
func NewLog(records [][]byte) Log {
	var b Builder
	for _, r := range records {
		b.Add(r)
	}
	return b.Log()
}

// rootOf is NewLog(records).Root(), without the work of keeping the records.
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

// Append returns the log with one more leaf. It keeps record, which must not change.
func (l Log) Append(record []byte) Log {
	for _, h := range l.stored(record) {
		l.hashes = l.hashes.append(h)
	}
	l.records = l.records.append(record)
	return l
}

// stored returns the hashes that one more record adds to the tree.
func (l Log) stored(record []byte) []tlog.Hash {
	n := int64(l.records.len())
	stored, err := tlog.StoredHashes(n, record, l)
	if err != nil {
		panic(fmt.Sprintf("audit log of %d records: %v", n, err)) // all hashes are in memory
	}
	return stored
}

// ReadHashes implements tlog.HashReader.
func (l Log) ReadHashes(indexes []int64) ([]tlog.Hash, error) {
	out := make([]tlog.Hash, len(indexes))
	for i, x := range indexes {
		if x < 0 || x >= int64(l.hashes.len()) {
			return nil, fmt.Errorf("hash %d of %d", x, l.hashes.len())
		}
		out[i] = l.hashes.at(int(x))
	}
	return out, nil
}

// Size is the number of records.
func (l Log) Size() uint64 { return uint64(l.records.len()) }

// Record returns the i-th record. The slice must not be changed.
func (l Log) Record(i uint64) []byte { return l.records.at(int(i)) }

// Root is the root of the tree over the whole log.
func (l Log) Root() [32]byte {
	root, err := l.RootAt(l.Size())
	if err != nil {
		panic(err) // the size is valid
	}
	return root
}

// RootAt is the root over the first size records.
func (l Log) RootAt(size uint64) ([32]byte, error) {
	if size > l.Size() {
		return [32]byte{}, fmt.Errorf("root of %d records in a log of %d", size, l.Size())
	}
	h, err := tlog.TreeHash(int64(size), l)
	return h, err
}

// snapshot is the form of a log in snapshots. The root serves as a check.
type snapshot struct {
	Records [][]byte
	Root    []byte
}

// MarshalJSON writes the records and the root.
func (l Log) MarshalJSON() ([]byte, error) {
	root := l.Root()
	s := snapshot{Root: root[:]}
	for i := range l.Size() {
		s.Records = append(s.Records, l.Record(i))
	}
	return json.Marshal(s)
}

// UnmarshalJSON reads what MarshalJSON wrote, rebuilds the tree and compares the root.
func (l *Log) UnmarshalJSON(b []byte) error {
	var s snapshot
	if err := json.Unmarshal(b, &s); err != nil {
		return fmt.Errorf("decode log: %w", err)
	}
	built := NewLog(s.Records)
	if root := built.Root(); string(root[:]) != string(s.Root) {
		return fmt.Errorf("decode log: the root of the %d records does not match", len(s.Records))
	}
	*l = built
	return nil
}
