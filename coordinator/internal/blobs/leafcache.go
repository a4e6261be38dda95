package blobs

import (
	"slices"
	"sync"

	"choir.example/internal/encoding/blob"
	"choir.example/privacy/seal"
)

const (
	// leafCacheSize is the maximum number of leaves (1 MiB blocks of blobs) in the cache that all
	// readers share.
	leafCacheSize   = 16
	lengthCacheSize = 256 // maximum number of cached blob lengths
)

// leafCache holds the most recently read leaves (the fixed-size blocks of a blob). Readers copy
// data out of the cache and never retain a leaf, so memory use does not grow with the number of
// readers. The zero value is an empty cache.
type leafCache struct {
	mu    sync.Mutex  // guards `slots` and each slot's `wanted` field
	slots []*leafSlot // least recently used first
}

type leafKey struct {
	id [32]byte
	i  int
}

type leafSlot struct {
	wanted leafKey

	mu  sync.Mutex // guards the fields below
	key leafKey
	// leaf is the decrypted block, which is a subslice of buf. It is nil if the slot is empty.
	leaf []byte
	buf  []byte
}

// read fills b with the blob's data, starting at the given byte offset.
func (c *leafCache) read(f leafFile, b []byte, at int64) (n int, err error) {
	for n < len(b) && err == nil {
		from, m := at+int64(n), 0
		key := leafKey{f.id, int(from / blob.LeafBytes)}
		m, err = c.slot(key).read(f, key, b[n:], int(from%blob.LeafBytes))
		n += m
	}
	return n, err
}

// slot returns the cache slot for the given leaf (a block of a blob). If the leaf is not cached,
// slot allocates a new slot, or reuses the least recently used one when the cache is full.
func (c *leafCache) slot(key leafKey) *leafSlot {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.slots, func(s *leafSlot) bool { return s.wanted == key })
	if i < 0 && len(c.slots) < leafCacheSize {
		c.slots = slices.Insert(c.slots, 0, &leafSlot{})
	}
	i = max(i, 0)
	s := c.slots[i]
	s.wanted, c.slots = key, append(slices.Delete(c.slots, i, i+1), s)
	return s
}

func (s *leafSlot) read(f leafFile, key leafKey, b []byte, at int) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leaf == nil || s.key != key {
		if need := int(min(f.size+seal.Overhead, sealedLeafBytes)); len(s.buf) < need {
			s.buf = make([]byte, need)
		}
		s.key = key
		if s.leaf, err = f.leaf(key.i, s.buf); err != nil {
			return 0, err
		}
	}
	return copy(b, s.leaf[at:]), nil
}

func (c *leafCache) drop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.slots = nil
}

// lengthCache records the correct lengths of recently written or verified blobs, in order to detect
// truncated files. Decryption does not detect a file that was cut off between two leaves (blocks),
// because each leaf is authenticated separately. The zero value is an empty cache.
type lengthCache struct {
	mu    sync.Mutex // guards known
	known map[[32]byte]int64
}

func (l *lengthCache) add(id [32]byte, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.known == nil || len(l.known) >= lengthCacheSize {
		l.known = map[[32]byte]int64{}
	}
	l.known[id] = size
}

func (l *lengthCache) has(id [32]byte, size int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	known, ok := l.known[id]
	return ok && known == size
}

func (l *lengthCache) forget(id [32]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.known, id)
}
