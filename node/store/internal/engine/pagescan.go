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

	blobs map[uint64][]span // candidate locations by blob id, most likely first
}

// span is a range of bytes in a file, given by its offset (at) and its length (n).
type span struct{ at, n int64 }

// maxSpan limits how many bytes the scan reads for a corrupt length field. No blob is larger than
// this.
const maxSpan = 64 << 20

// scanResult holds the records found by scanning the pages of a damaged file.
type scanResult struct {
	root    root
	sealed  []byte // encrypted root; nil if no root was found
	schema  []byte
	layout  string
	old     bool                         // true if buckets of layout 2 were found
	entries map[string]map[string][]byte // by wrapping key name, then by slot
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
	if s.at < 0 || s.n > maxSpan || s.at+s.n > w.size {
		return nil
	}
	b := make([]byte, s.n)
	if _, err := w.f.ReadAt(b, s.at); err != nil {
		return nil
	}
	return b
}

// livePages returns up to two estimates of which pages are in use: the pages reachable from the
// root, and the pages that are not in the free list. The distinction matters because free pages
// hold outdated data.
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

// salvage returns the most complete scan of the file, and the state built from it. The last result
// (whole) is true if the recovered directory matches the checksum in the root record.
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
	if first != nil { // use free pages only to replace a lost root or schema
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

// state builds a State from the entries that were found. It returns nil if no root was found.
func (r *scanResult) state() *State {
	if r.sealed == nil {
		return nil
	}
	st, entries := &State{root: r.root}, r.entries[r.root.key.String()]
	for _, slot := range slices.Sorted(maps.Keys(entries)) {
		_ = st.load(slot, entries[slot]) // authenticated, so it is well-formed
	}
	slices.Reverse(st.values) // if two values have the same name, keep the later one
	slices.SortStableFunc(st.values, func(a, b *value) int { return compareName(a, b.name) })
	st.values = slices.CompactFunc(st.values, func(a, b *value) bool { return a.name == b.name })
	st.sort()
	if schema, err := schemas.ParseSchema(r.schema); err == nil {
		st.Schema, st.Shape = schema, ShapeOf(schema)
	}
	return st
}

// pageScanner collects the records in the leaf pages of a damaged file.
type pageScanner struct {
	*damagedFile
	scanResult
	// fixesBits enables the correction of single-bit errors. It is off when free pages are scanned,
	// because they hold too much outdated data.
	fixesBits bool

	newRoot    bool // true if the current leaf holds the newest root so far
	leafSchema []byte
}

// scan scans the pages that are marked in the live argument, or all pages if that argument is nil.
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

// isLeaf reports whether the header of the leaf page with the given id starts at the given file
// offset. It tolerates one flipped bit.
func (w *damagedFile) isLeaf(at int64, id uint64) bool {
	p := w.read(span{at, pageHeader})
	return p != nil && (count(p) > 0 || flags(p) == flagLeaf) &&
		bits.OnesCount64(binary.NativeEndian.Uint64(p)^id)+bits.OnesCount16(flags(p)^flagLeaf) <= 1
}

// leaf reads the elements of the leaf page at the given file offset. The element count in the
// header may be damaged. The keys and values follow the last element, so the offset of the first
// key gives a second estimate of that count.
func (s *pageScanner) leaf(at int64) {
	head := s.read(span{at, pageHeader + pageElement})
	if head == nil {
		return
	}
	n, byFirst := count(head), int(binary.NativeEndian.Uint32(head[pageHeader+4:]))/pageElement
	if bits.OnesCount(uint(n^byFirst)) == 1 {
		n = min(max(n, byFirst), int(s.page)/pageElement)
	}
	next := at + pageHeader + int64(count(head))*pageElement // expected offset of the next key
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
			case key.at != next && s.fixesBits && !flipped: // the element may point to outdated data
				return false
			case binary.NativeEndian.Uint32(e) == 1:
				return s.takeBucket(s.read(key), value, flipped)
			// This is a blob's leaf. Its key is a single zero byte, so in a leaf with several
			// elements any stray zero would match.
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

// bucketHeader is the size of a bbolt bucket header. In an inline bucket, the leaf page follows the
// header.
const bucketHeader = 16

// takeBucket records an element that describes a bucket, and reports whether the element is a valid
// bucket. A corrupt element may point to another bucket's leaf. To rule that out, an inline leaf
// must fill the element's value exactly. If the flipped argument is true, that check is skipped to
// allow for a bit error.
func (s *pageScanner) takeBucket(key []byte, value span, flipped bool) bool {
	leaf := value.at + bucketHeader
	inline := value.n >= bucketHeader+pageHeader && s.isLeaf(leaf, 0) &&
		(flipped || s.endOfLeaf(leaf) == value.at+value.n)
	if value.n != bucketHeader && !inline {
		return false
	}
	// A root page id of 0 means that the bucket is inline after all. A flipped bit has then reduced
	// the value's length to the size of the header.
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

// take records an element that is not a bucket, and reports whether it is a valid record of a
// store. If the flipped argument is true, it tries to correct a single-bit error in the key or
// value.
func (s *pageScanner) take(key []byte, value span, flipped bool) bool {
	switch {
	case len(key) == len(FeedbackKey{}):
		return value.n == 8 // a feedback index entry, which can be rebuilt from the rows
	case len(key) == len(metaLayout) && value.n < seal.Overhead:
		text := string(s.read(value))
		if bytes.Equal(key, metaLayout) || flipped {
			s.layout = cmp.Or(s.layout, text)
			// A damaged header can make a free page with an outdated layout value appear to be in
			// use. If two pages disagree, assume that there is a journal, so that a missing journal
			// is reported.
			if s.fixesBits && s.layout == layout && text == journalLayout {
				s.layout = text
			}
			return isLayout(text)
		}
		return false
	case value.n < seal.Overhead || value.n > maxValue:
		return false
	}
	sealed := s.read(value)
	switch len(key) {
	case len(metaRoot):
		return s.takeRoot(sealed, flipped)
	case len(metaSchema):
		plain, ok := openMaybeFlipped(s.box, metaPlace(metaSchema), sealed, flipped)
		if ok {
			s.leafSchema = plain
		}
		return ok
	case len(numberedSlot(slotBlock, 0)):
		return s.takeEntry(key, sealed, false) || flipped &&
			(flipBack(key, func() bool { return s.takeEntry(key, sealed, false) }) ||
				s.takeEntry(key, sealed, true))
	}
	return false
}

func (s *pageScanner) takeRoot(sealed []byte, flipped bool) bool {
	opens := func() bool {
		plain, err := s.box.Open(metaPlace(metaRoot), sealed)
		if err != nil {
			return false
		}
		r, _ := decodeRoot(plain) // authenticated, so it is well-formed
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

// isLaterBlock compares two decrypted directory entries for the same slot. It reports whether they
// describe a block, and the first (plain) is a newer version than the second.
func isLaterBlock(slot string, plain, than []byte) bool {
	if slot[0] != slotBlock {
		return false
	}
	a, _ := decodeBlock(0, plain)
	b, _ := decodeBlock(0, than)
	return a.body.id > b.body.id
}

// noteBlob records a candidate location of a blob's data, given the location of its bucket.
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

// blob returns the ciphertext of b. If no candidate location passes authentication, it returns the
// bytes at the most likely location, or nil if there is none.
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

// findBlob searches the given unclaimed locations (see damagedFile.orphans) for the data of a blob
// whose bucket was lost. It returns the ciphertext, or nil if there is no match.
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

// orphans finds the pages that look like a blob's bucket, and returns the locations of their
// values. It omits the locations of the blobs whose ids are in the taken argument.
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
