// Package keyindex maps row keys to the block that holds the row and the time at which the key was
// first seen. It is a log-structured merge tree (O'Neil et al., 1996): a few sorted runs, each at
// least four times as large as the next. A lookup reads one page of each run. New keys are written
// as a new run, so there are no random writes, and memory use grows by only 12 bytes per page.
//
// The index has no storage of its own. It is stored in named values, which the caller encrypts and
// commits atomically:
//
//	NAME              the runs, oldest first: run number and entry count
//	NAME/RUN          the last key of each page
//	NAME/RUN/PAGE     entries, sorted by key
package keyindex

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sort"
)

// Values is the key-value storage that holds an index.
type Values interface {
	// Get returns the named value, or nil if there is none. It may reuse the given buffer (room)
	// for the result. The caller may keep the result.
	Get(room []byte, name string) ([]byte, error)
	// Put stores a value. It may retain the slice.
	Put(name string, value []byte) error
	Remove(name string)
}

// Key is a hash truncated to 96 bits.
type Key struct {
	High uint64
	Low  uint32
}

// KeyOf returns the Key made of the first 12 bytes of the hash b.
func KeyOf(b []byte) Key { return Key{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])} }

func (k Key) append(b []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, k.High), k.Low)
}

func (k Key) compare(other Key) int {
	if k.High != other.High {
		return cmp.Compare(k.High, other.High)
	}
	return cmp.Compare(k.Low, other.Low)
}

// Entry records which block holds the row with a given key, and when that key was first seen.
type Entry struct {
	Key
	Place uint64 // identifies the row's block; less than 2^48
	First int64  // when the key was first seen, in Unix seconds; within ±2^47
}

const (
	keyBytes    = 12
	entryBytes  = keyBytes + 12
	pageEntries = 670 // chosen so that an encrypted index page fills four 4 KiB disk pages
	ratio       = 4
)

func (e *Entry) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(e.Key.append(b), uint64(e.First)<<16|e.Place>>32&0xffff)
	return binary.BigEndian.AppendUint32(b, uint32(e.Place))
}

func entryOf(b []byte) Entry {
	both := binary.BigEndian.Uint64(b[keyBytes:])
	return Entry{KeyOf(b), both&0xffff<<32 | uint64(binary.BigEndian.Uint32(b[keyBytes+8:])),
		int64(both) >> 16}
}

// ErrDamaged is returned if a stored value of the index is missing or malformed.
var ErrDamaged = errors.New("the key index is damaged")

// Index is an open index. It is not safe for concurrent use.
type Index struct {
	values Values
	name   string
	runs   []*run // oldest first
	// Since is a Unix time. When Add merges sorted runs, it drops the existing entries that were
	// first seen before this time. If Since is 0, all entries are kept.
	Since int64
}

// run is a sequence of index entries that is sorted by key and stored in pages. It caches the page
// that was read last.
type run struct {
	number, entries uint64
	fences          []byte // last key of each page; nil until loaded
	page            []byte
	at              int // index of the cached page
}

func (r *run) pages() int { return int((r.entries + pageEntries - 1) / pageEntries) }

func (x *Index) fencesName(r *run) string { return fmt.Sprintf("%s/%d", x.name, r.number) }

func (x *Index) pageName(r *run, page int) string {
	return fmt.Sprintf("%s/%d/%d", x.name, r.number, page)
}

// Open opens the named index. If the index does not exist, the result is an empty index.
func Open(values Values, name string) (*Index, error) {
	b, err := values.Get(nil, name)
	if err != nil {
		return nil, err
	}
	x := &Index{values: values, name: name}
	for ; len(b) >= 16; b = b[16:] {
		r := &run{number: binary.BigEndian.Uint64(b), entries: binary.BigEndian.Uint64(b[8:])}
		x.runs = append(x.runs, r)
		if r.entries == 0 || r.entries > 1<<40 {
			return nil, ErrDamaged
		}
	}
	if len(b) > 0 {
		return nil, ErrDamaged
	}
	return x, nil
}

// Find returns the newest entry for key. Looking up keys in sorted order reads each page at most
// once.
func (x *Index) Find(key Key) (_ Entry, found bool, err error) {
	for i := len(x.runs) - 1; i >= 0; i-- {
		r := x.runs[i]
		if err := x.turnTo(r, key); err != nil {
			return Entry{}, false, err
		}
		if at := entryBytes * search(r.page, entryBytes, key); at < len(r.page) &&
			KeyOf(r.page[at:]) == key {
			return entryOf(r.page[at:]), true, nil
		}
	}
	return Entry{}, false, nil
}

// Each calls `do` for every entry, starting with the newest sorted run. If a key has moved to
// another block, an older run may still hold its previous entry. Such a key is visited more than
// once.
func (x *Index) Each(do func(Entry) error) (err error) {
	var page []byte
	for _, r := range slices.Backward(x.runs) {
		for n := range r.pages() {
			if page, err = x.page(page, r, n); err != nil {
				return err
			}
			for at := 0; at < len(page); at += entryBytes {
				if err := do(entryOf(page[at:])); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// search returns the index of the first element in b whose key is not less than `key`. Each element
// is `size` bytes long.
func search(b []byte, size int, key Key) int {
	return sort.Search(len(b)/size, func(i int) bool { return KeyOf(b[i*size:]).compare(key) >= 0 })
}

// turnTo loads the one page of r that can contain key.
func (x *Index) turnTo(r *run, key Key) (err error) {
	if r.fences == nil {
		if r.fences, err = x.get(nil, x.fencesName(r), keyBytes*r.pages()); err != nil {
			return err
		}
	}
	at := min(search(r.fences, keyBytes, key), r.pages()-1)
	if r.page == nil || r.at != at {
		r.at = at
		// Reuse the previous page's buffer. Allocating a new one would create megabytes of garbage
		// for each batch of rows.
		r.page, err = x.page(r.page, r, at)
	}
	return err
}

func (x *Index) page(room []byte, r *run, page int) ([]byte, error) {
	entries := min(pageEntries, r.entries-uint64(page)*pageEntries)
	return x.get(room, x.pageName(r, page), entryBytes*int(entries))
}

// get returns the named value, or an error matching ErrDamaged if it does not have the given
// length.
func (x *Index) get(room []byte, name string, length int) ([]byte, error) {
	b, err := x.values.Get(room, name)
	if err == nil && len(b) != length {
		return nil, fmt.Errorf("%w: %s has %d bytes; expected %d", ErrDamaged, name, len(b), length)
	}
	return b, err
}
