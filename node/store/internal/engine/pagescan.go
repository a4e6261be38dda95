package engine

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"
	"maps"
	"math/bits"
	"os"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/privacy/seal"
)

// damagedFile is a store file that is too damaged for bbolt to open safely. Its leaf pages are
// scanned individually, without relying on the branch pages. Each element is recognised by the
// sizes of its key and value, and verified by authenticated decryption.
type damagedFile struct {
	f     *os.File
	size  int64 // file size in bytes
	page  int64 // page size in bytes
	box   *seal.Box
	wraps map[string]*seal.Box // the wrapping keys, by key name

	// blobs lists the places in the file where each blob's data may be, keyed by blob id. The most
	// likely place comes first.
	blobs map[uint64][]span
}

// span is a range of bytes in a file, given by its offset (at) and its length (n).
type span struct{ at, n int64 }

// maxSpan is the maximum number of bytes that the scan of a damaged file reads at once. It guards
// against corrupt length fields. No blob is larger than this, but a schema may be.
const maxSpan = 64 << 20

// scanResult holds the records found by scanning the pages of a damaged file.
type scanResult struct {
	root   root
	sealed []byte // the root record as stored (encrypted); nil if none was found
	schema []byte
	layout string
	// old is true if the file has buckets of the previous file format (layout 2).
	old bool
	// entries holds the decrypted directory entries. The outer key is the name of the wrapping key
	// that decrypted the entry, and the inner key is the entry's bbolt key.
	entries map[string]map[string][]byte
}

func openDamagedFile(path string, box *seal.Box, keys *keyFile) (_ *damagedFile, err error) {
	w := &damagedFile{box: box, page: int64(os.Getpagesize()), wraps: map[string]*seal.Box{},
		blobs: map[uint64][]span{}}
	for name := range keys.keys {
		if w.wraps[name], err = keys.open(name); err != nil {
			return nil, err
		}
	}
	if w.f, err = os.Open(path); err != nil {
		return nil, err
	}
	if w.size, err = w.f.Seek(0, io.SeekEnd); err != nil {
		return nil, errors.Join(err, w.f.Close())
	}
	return w, nil
}

// read returns the bytes in the span s, or nil if s is out of range or cannot be read.
func (w *damagedFile) read(s span) []byte {
	if s.n > maxSpan {
		return nil
	}
	return w.readAnyLength(s)
}

func (w *damagedFile) readAnyLength(s span) []byte {
	if s.at < 0 || s.at+s.n > w.size {
		return nil
	}
	b := make([]byte, s.n)
	if _, err := w.f.ReadAt(b, s.at); err != nil {
		return nil
	}
	return b
}

// livePages estimates which pages of the damaged file are in use, so that the scan can skip free
// pages, which hold outdated data. It returns up to two estimates: the pages that are reachable
// from the root, and the pages that are not in the free list.
func (w *damagedFile) livePages() (candidates [][]bool) {
	c, root, free, err := newestMeta(w.f, uint64(w.size))
	if err != nil {
		return nil
	}
	w.page, c.tolerance = int64(c.size), 1
	unused := &pageChecker{f: c.f, size: c.size, seen: slices.Clone(c.seen), tolerance: 1}
	if c.bucket(root) == nil {
		candidates = append(candidates, c.seen)
	}
	if unused.freelist(free) == nil {
		for i := range unused.seen {
			unused.seen[i] = !unused.seen[i]
		}
		candidates = append(candidates, unused.seen)
	}
	return candidates
}

// salvage scans the damaged file in several ways, and returns the most complete result and the
// State built from that result. The last return value (whole) is true if the recovered directory
// matches the checksum in the root record.
func (w *damagedFile) salvage() (best *scanResult, st *State, whole bool) {
	var first *scanResult
	for _, live := range w.livePages() {
		found := w.scan(live)
		if st := found.state(); st != nil && st.entriesSum() == st.sum && found.schema != nil {
			return found, st, true
		}
		if first == nil || found.count() > first.count() {
			first = found
		}
	}
	best = w.scan(nil)
	// Free pages hold outdated data, so prefer the earlier scan, which read only the pages in use.
	// Take only the root record and the schema from the full scan, and only if they are missing.
	if first != nil {
		if first.sealed == nil {
			first.root, first.sealed, first.layout = best.root, best.sealed, journalLayout
		}
		if first.schema == nil {
			first.schema = best.schema
		}
		best = first
	}
	st = best.state()
	return best, st, st != nil && st.entriesSum() == st.sum
}

func (r *scanResult) count() (n int) {
	for _, entries := range r.entries {
		n += len(entries)
	}
	return n
}

// state builds a State from the directory entries that the scan found. It returns nil if the scan
// found no root record.
func (r *scanResult) state() *State {
	if r.sealed == nil {
		return nil
	}
	st, entries := &State{root: r.root}, r.entries[r.root.key.String()]
	for _, slot := range slices.Sorted(maps.Keys(entries)) {
		// The entry passed authenticated decryption, so it is well-formed and the error can be
		// ignored.
		_ = st.load(slot, entries[slot])
	}
	// A damaged file may contain several versions of a value. Reverse the list so that the sorting
	// and deduplication below keep the latest version.
	slices.Reverse(st.values)
	slices.SortStableFunc(st.values, func(a, b *value) int { return compareName(a, b.name) })
	st.values = slices.CompactFunc(st.values, func(a, b *value) bool { return a.name == b.name })
	st.sort()
	if schema, err := schemas.Decode(r.schema); err == nil {
		st.Schema, st.Shape = schema, ShapeOf(schema)
	}
	return st
}

// pageScanner collects the records in the leaf pages of a damaged file.
type pageScanner struct {
	*damagedFile
	scanResult
	// fixesBits is true if the scan tries to correct single-bit errors. It is false when the scan
	// includes free pages, because those pages hold too much outdated data.
	fixesBits bool

	// newRoot is true if the leaf page that is being scanned holds the newest root record found so
	// far.
	newRoot    bool
	leafSchema []byte
}

// scan collects the records in the leaf pages of the damaged file. It reads page i only if live[i]
// is true. If live is nil, it reads all pages.
func (w *damagedFile) scan(live []bool) *scanResult {
	s := &pageScanner{damagedFile: w, fixesBits: live != nil}
	s.entries = map[string]map[string][]byte{}
	for id := int64(2); id < w.size/w.page; id++ {
		if live != nil && (id >= int64(len(live)) || !live[id]) ||
			!w.isLeaf(id*w.page, uint64(id)) {
			continue
		}
		s.newRoot, s.leafSchema = false, nil
		s.leaf(id * w.page)
		if s.leafSchema != nil && (s.newRoot || s.schema == nil) {
			s.schema = s.leafSchema
		}
	}
	return &s.scanResult
}

// isLeaf reports whether the bytes at the given file offset are the header of a leaf page with the
// given id. It tolerates one flipped bit in the header.
func (w *damagedFile) isLeaf(at int64, id uint64) bool {
	p := w.read(span{at, pageHeader})
	return p != nil && (count(p) > 0 || flags(p) == flagLeaf) &&
		bits.OnesCount64(binary.NativeEndian.Uint64(p)^id)+bits.OnesCount16(flags(p)^flagLeaf) <= 1
}

// leaf collects the records in the leaf page at the given file offset. The element count in the
// page's header may be damaged, so leaf also derives a second estimate of the count. bbolt stores
// the keys and values directly after the list of elements, so the offset of the first key shows how
// long that list is.
func (s *pageScanner) leaf(at int64) {
	head := s.read(span{at, pageHeader + pageElement})
	if head == nil {
		return
	}
	n, byFirst := count(head), int(binary.NativeEndian.Uint32(head[pageHeader+4:]))/pageElement
	if bits.OnesCount(uint(n^byFirst)) == 1 {
		n = min(max(n, byFirst), int(s.page)/pageElement)
	}
	// bbolt stores the keys and values one after another, following the list of elements. next is
	// the file offset at which the next key should start.
	next := at + pageHeader + int64(count(head))*pageElement
	for i := range int64(n) {
		from := at + pageHeader + i*pageElement
		e := s.read(span{from, pageElement})
		if e == nil {
			return
		}
		take := func(flipped bool) bool {
			key, value := spansOf(from, e)
			switch {
			case key.n == 0 || key.n > int64(len(FeedbackKey{})):
				return false
			// The key is not at the expected offset, so the element may be corrupt and point to
			// outdated data.
			case key.at != next && s.fixesBits && !flipped:
				return false
			case binary.NativeEndian.Uint32(e) == 1:
				return s.takeBucket(s.read(key), value, flipped)
			// This page holds a blob. Such a page has exactly one element, whose key is a single
			// zero byte. The element count (n) must be checked too, because a corrupt element could
			// point to any zero byte.
			case n == 1 && bytes.Equal(s.read(key), blobKey):
				return true
			}
			return s.take(s.read(key), value, flipped)
		}
		if !take(false) && s.fixesBits && !flipBack(e, func() bool { return take(false) }) {
			take(true)
		}
		_, value := spansOf(from, e)
		next = value.at + value.n
	}
}

// spansOf returns the locations of the key and the value of the leaf element at the given file
// offset.
func spansOf(at int64, element []byte) (key, value span) {
	number := func(i int) int64 { return int64(binary.NativeEndian.Uint32(element[i:])) }
	key = span{at + number(4), number(8)}
	return key, span{key.at + key.n, number(12)}
}

// bucketHeader is the size of a bbolt bucket header in bytes. bbolt stores a small bucket inline,
// with the bucket's leaf page directly after this header.
const bucketHeader = 16

// takeBucket processes a leaf element that describes a nested bucket, and reports whether the
// element is valid. It records the location of a blob's bucket, and scans the contents of an inline
// bucket.
//
// A corrupt element may point to the leaf page of a different bucket. To detect that, takeBucket
// checks that an inline bucket's leaf page ends exactly where the element's value ends. If
// `flipped` is true, it skips this check to allow for a bit error.
func (s *pageScanner) takeBucket(key []byte, value span, flipped bool) bool {
	leaf := value.at + bucketHeader
	inline := value.n >= bucketHeader+pageHeader && s.isLeaf(leaf, 0) &&
		(flipped || s.endOfLeaf(leaf) == value.at+value.n)
	if value.n != bucketHeader && !inline {
		return false
	}
	// The value is only as long as a bucket header, which suggests that the bucket has its own
	// pages. But the header's root page id is 0, which means that the bucket is inline. A flipped
	// bit must have corrupted the value's length, so reject the element.
	if !inline && !flipped && s.isLeaf(leaf, 0) &&
		bytes.Equal(s.read(span{value.at, 8}), make([]byte, 8)) {
		return false
	}
	s.old = s.old || bytes.Equal(key, oldImports)
	if len(key) == 8 && !bytes.Equal(key, bucketFeedback) {
		s.noteBlob(binary.BigEndian.Uint64(key), value)
	}
	if inline {
		s.leaf(leaf)
	}
	return true
}

// endOfLeaf returns the offset at which the last value of a leaf ends, or 0 if the leaf cannot be
// read.
func (w *damagedFile) endOfLeaf(at int64) int64 {
	head := w.read(span{at, pageHeader})
	if head == nil {
		return 0
	}
	if count(head) == 0 {
		return at + pageHeader
	}
	last := at + pageHeader + int64(count(head)-1)*pageElement
	e := w.read(span{last, pageElement})
	if e == nil {
		return 0
	}
	_, value := spansOf(last, e)
	return value.at + value.n
}

// take processes a leaf element that holds a plain value rather than a bucket. It reports whether
// the element is one of the store's records, such as the root record, the schema or a directory
// entry. If `flipped` is true, it tries to correct a single-bit error in the key or value.
func (s *pageScanner) take(key []byte, value span, flipped bool) bool {
	switch {
	case len(key) == len(FeedbackKey{}):
		// This is an entry of the feedback index. It is not recorded, because the index can be
		// rebuilt from the rows.
		return value.n == 8
	case len(key) == len(metaLayout) && value.n < seal.Overhead:
		text := string(s.read(value))
		if bytes.Equal(key, metaLayout) || flipped {
			s.layout = cmp.Or(s.layout, text)
			// The scan may find two different format versions, because a damaged header can make an
			// outdated free page appear to be in use. If one version requires a journal file,
			// prefer it. A missing journal file is then reported as an error.
			if s.fixesBits && s.layout == layout && text == journalLayout {
				s.layout = text
			}
			return isLayout(text)
		}
		return false
	// A schema lists all of the table's items, so its size has no limit.
	case value.n < seal.Overhead || value.n > maxValue && !bytes.Equal(key, metaSchema):
		return false
	}
	sealed := s.readAnyLength(value)
	switch len(key) {
	case len(metaRoot):
		return s.takeRoot(sealed, flipped)
	case len(metaSchema):
		return s.takeSchema(sealed, flipped)
	case len(numberedSlot(slotBlock, 0)):
		return s.takeEntry(key, sealed, false) || flipped &&
			(flipBack(key, func() bool { return s.takeEntry(key, sealed, false) }) ||
				s.takeEntry(key, sealed, true))
	}
	return false
}

func (s *pageScanner) takeSchema(sealed []byte, flipped bool) bool {
	for _, box := range append(slices.Collect(maps.Values(s.wraps)), s.box) {
		if plain, ok := openMaybeFlipped(box, metaPlace(metaSchema), sealed, flipped); ok {
			s.leafSchema = plain
			return true
		}
	}
	return false
}

func (s *pageScanner) takeRoot(sealed []byte, flipped bool) bool {
	opens := func() bool {
		plain, err := s.box.Open(metaPlace(metaRoot), sealed)
		if err != nil {
			return false
		}
		// The record passed authenticated decryption, so it is well-formed and the error can be
		// ignored.
		r, _ := decodeRoot(plain)
		if s.sealed == nil || cmp.Or(cmp.Compare(r.key.generation, s.root.key.generation),
			cmp.Compare(r.lastBlob, s.root.lastBlob)) > 0 {
			s.root, s.sealed, s.newRoot = r, sealed, true
		}
		return true
	}
	return opens() || flipped && len(sealed) < 1<<10 && flipBack(sealed, opens)
}

func (s *pageScanner) takeEntry(key, sealed []byte, flipped bool) bool {
	slot := string(key)
	for name, wrap := range s.wraps {
		plain, ok := openMaybeFlipped(wrap, entryPlace(slot), sealed, flipped)
		if !ok {
			continue
		}
		if s.entries[name] == nil {
			s.entries[name] = map[string][]byte{}
		}
		if old := s.entries[name][slot]; old == nil || isLaterBlock(slot, plain, old) {
			s.entries[name][slot] = plain
		}
		return true
	}
	return false
}

// isLaterBlock compares two decrypted versions of the same directory entry, and reports whether the
// first is newer than the second. It returns false if the entry does not describe a block.
func isLaterBlock(slot string, plain, than []byte) bool {
	if slot[0] != slotBlock {
		return false
	}
	a, _ := decodeBlock(0, plain)
	b, _ := decodeBlock(0, than)
	return a.body.id > b.body.id
}

// noteBlob records where in the file the data of a blob may be. It derives that location from the
// location of the blob's bbolt bucket.
func (s *pageScanner) noteBlob(id uint64, bucket span) {
	leaf := bucket.at + bucketHeader
	if header := s.read(span{bucket.at, 8}); bucket.n == bucketHeader && header != nil {
		leaf = int64(binary.NativeEndian.Uint64(header)&(1<<40-1)) * s.page
	}
	if e := s.read(span{leaf + pageHeader, pageElement}); e != nil {
		_, value := spansOf(0, e)
		value.at = leaf + pageHeader + pageElement + int64(len(blobKey))
		if !slices.Contains(s.blobs[id], value) {
			s.blobs[id] = append(s.blobs[id], value)
		}
	}
}

// blob returns the ciphertext of b from the damaged file. It tries each location that the scan
// found for b until decryption succeeds. If none can be decrypted, it returns the bytes at the most
// likely location, or nil if there is no such location.
func (w *damagedFile) blob(b blob) (likeliest []byte) {
	box, err := w.box.Under(b.key[:])
	if err != nil {
		return nil
	}
	for _, at := range w.blobs[b.id] {
		sealed := w.read(at)
		if _, err := box.Open(blobPlace(b.id), sealed); err == nil {
			return sealed
		}
		if likeliest == nil && len(sealed) <= maxFlippedBytes {
			likeliest = sealed
		}
	}
	return likeliest
}

// findBlob searches for the data of a blob whose bbolt bucket was lost. It tries to decrypt each of
// the given locations, which come from damagedFile.orphans. It returns the ciphertext, or nil if no
// location matches.
func (w *damagedFile) findBlob(b blob, orphans []span) []byte {
	box, err := w.box.Under(b.key[:])
	if err != nil {
		return nil
	}
	for _, at := range orphans {
		sealed := w.read(at)
		if _, err := box.Open(blobPlace(b.id), sealed); err == nil {
			return sealed
		}
	}
	return nil
}

// orphans returns the locations of data that appears to be a blob but has not been identified. It
// examines every page that has the structure of a blob's bucket. It skips the blobs that have
// already been recovered, whose ids are in `taken`.
func (w *damagedFile) orphans(taken map[uint64]bool) (found []span) {
	known := map[span]bool{}
	for id := range taken {
		for _, at := range w.blobs[id] {
			known[at] = true
		}
	}
	const head = pageHeader + pageElement
	for id := int64(2); id < w.size/w.page; id++ {
		p := w.read(span{id * w.page, head})
		if p == nil || binary.NativeEndian.Uint64(p) != uint64(id) || flags(p) != flagLeaf ||
			count(p) != 1 {
			continue
		}
		if key, value := spansOf(id*w.page+pageHeader, p[pageHeader:]); key.n == 1 &&
			!known[value] {
			found = append(found, value)
		}
	}
	return found
}
