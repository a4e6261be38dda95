// Package sorter sorts more records than fit in memory, using external merge sort (Knuth, The Art
// of Computer Programming, 5.4). Records are spilled to an unnamed temporary file and encrypted
// with a key that exists only in memory, so no data outlives the process.
package sorter

import (
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"os"
	"slices"

	"choir.example/internal/platform/osfile"
)

// Record is an item to be sorted. Records are ordered by element 0 and then by element 1. The sort
// is not stable.
type Record [5]uint64

func compare(a, b *Record) int {
	if a[0] != b[0] {
		return cmp.Compare(a[0], b[0])
	}
	return cmp.Compare(a[1], b[1])
}

const (
	runRecords  = 1 << 16 // records sorted in memory at a time (2.5 MiB)
	pageRecords = 256     // records per page; sorted runs are read from disk one page at a time
	recordBytes = 8 * len(Record{})
	pageBytes   = pageRecords*recordBytes + 16 // 16 bytes for the GCM authentication tag
)

// Sorter collects records and returns them in sorted order. It uses 2.5 MiB of memory, plus 20 KiB
// per 65,536 records while they are being read. It is not safe for concurrent use.
type Sorter struct {
	dir string
	// `run` is the number of records in each sorted batch that is written to disk. It is a multiple
	// of pageRecords.
	run    int
	held   []Record // records not yet spilled to disk
	sorted bool     // true if the records in memory are sorted
	runs   int
	file   *os.File // temporary file; nil until records are first written to disk
	cipher cipher.AEAD
}

// New returns a Sorter that may create a temporary file in dir. The caller must close it.
func New(dir string) *Sorter { return &Sorter{dir: dir, run: runRecords} }

// Len returns the number of records.
func (s *Sorter) Len() int { return s.runs*s.run + len(s.held) }

// Close releases the Sorter's memory and temporary file.
func (s *Sorter) Close() {
	if s.file != nil {
		_ = s.file.Close() // the contents are no longer needed
	}
	*s = Sorter{dir: s.dir, run: s.run}
}

// Add adds a record. It must not be called during [Sorter.Each].
func (s *Sorter) Add(r Record) error {
	if len(s.held) == s.run {
		if err := s.spill(); err != nil {
			return fmt.Errorf("sort on disk: %w", err)
		}
	}
	s.held, s.sorted = append(s.held, r), false
	return nil
}

func (s *Sorter) sort() {
	if !s.sorted {
		sortRecords(s.held)
	}
	s.sorted = true
}

// spill sorts the records in memory and writes them to disk as a run.
func (s *Sorter) spill() error {
	if s.file == nil {
		if err := s.create(); err != nil {
			return err
		}
	}
	s.sort()
	page, b := int64(s.runs*(s.run/pageRecords)), make([]byte, 0, pageBytes)
	for records := range slices.Chunk(s.held, pageRecords) {
		b = b[:0]
		for i := range records {
			for _, word := range &records[i] {
				b = binary.LittleEndian.AppendUint64(b, word)
			}
		}
		b = s.cipher.Seal(b[:0], nonce(page), b, nil)
		if _, err := s.file.WriteAt(b, page*int64(pageBytes)); err != nil {
			return err
		}
		page++
	}
	s.held, s.runs = s.held[:0], s.runs+1
	return nil
}

func (s *Sorter) create() error {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // crypto/rand.Read never fails
	block, err := aes.NewCipher(key)
	if err != nil {
		return err
	}
	if s.cipher, err = cipher.NewGCM(block); err != nil {
		return err
	}
	s.file, err = osfile.Scratch(s.dir, "store.db.sort")
	return err
}

func nonce(page int64) []byte {
	return binary.LittleEndian.AppendUint64(make([]byte, 4, 12), uint64(page))
}

// Each calls the given function for every record in sorted order, and stops at the first error. A
// record is valid only during that call. A Sorter can be iterated more than once.
func (s *Sorter) Each(do func(*Record) error) error {
	m, err := s.merge()
	for err == nil && len(m.runs) > 0 {
		if err = do(&m.runs[0].records[0]); err == nil {
			err = m.advance()
		}
	}
	return err
}

// merging is the state of a merge of sorted runs. The unfinished runs form a min-heap, ordered by
// their next record.
type merging struct {
	*Sorter
	runs []*run
	page []byte
}

// run is a sorted sequence of records that is being merged. It tracks the records that have not
// been read yet.
type run struct {
	records   []Record // unread records in memory
	next, end int64    // range of unread pages on disk
	buffer    []Record
}

func (s *Sorter) merge() (*merging, error) {
	s.sort()
	m, pages := &merging{Sorter: s}, int64(s.run/pageRecords)
	if len(s.held) > 0 {
		m.runs = append(m.runs, &run{records: s.held})
	}
	for i := range int64(s.runs) {
		r := &run{next: i * pages, end: (i + 1) * pages, buffer: make([]Record, pageRecords)}
		if err := m.fill(r); err != nil {
			return nil, err
		}
		m.runs = append(m.runs, r)
	}
	slices.SortFunc(m.runs, func(a, b *run) int { return compare(&a.records[0], &b.records[0]) })
	return m, nil
}

// fill reads the next page of the sorted run r from disk.
func (m *merging) fill(r *run) error {
	m.page = slices.Grow(m.page[:0], pageBytes)[:pageBytes]
	_, err := m.file.ReadAt(m.page, r.next*int64(pageBytes))
	if err == nil {
		_, err = m.cipher.Open(m.page[:0], nonce(r.next), m.page, nil)
	}
	if err != nil {
		return fmt.Errorf("sort on disk: %w", err)
	}
	for i := range r.buffer {
		for k := range r.buffer[i] {
			r.buffer[i][k] = binary.LittleEndian.Uint64(m.page[i*recordBytes+8*k:])
		}
	}
	r.records, r.next = r.buffer, r.next+1
	return nil
}

// advance removes the smallest record from the heap.
func (m *merging) advance() error {
	r := m.runs[0]
	switch r.records = r.records[1:]; {
	case len(r.records) > 0:
	case r.next < r.end:
		if err := m.fill(r); err != nil {
			return err
		}
	default:
		last := len(m.runs) - 1
		m.runs[0], m.runs = m.runs[last], m.runs[:last]
	}
	less := func(i, k int) bool { return compare(&m.runs[i].records[0], &m.runs[k].records[0]) < 0 }
	for at, child := 0, 1; child < len(m.runs); at, child = child, 2*child+1 {
		if child+1 < len(m.runs) && less(child+1, child) {
			child++
		}
		if !less(child, at) {
			break
		}
		m.runs[at], m.runs[child] = m.runs[child], m.runs[at]
	}
	return nil
}
