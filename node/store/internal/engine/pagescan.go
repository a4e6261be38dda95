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

// damagedFile is a store's file that bbolt must not open. Its leaf pages are read one by one,
// without the tree above them. What they hold is known by its form, and proven by its seal.
type damagedFile struct {
	f     *os.File
	size  int64 // of the file
	page  int64 // size of a page
	box   *seal.Box
	wraps map[string]*seal.Box // by the name of their key

	blobs map[uint64][]span // where each may be, the likeliest first
}

// span is some bytes of a file.
type span struct{ at, n int64 }

// maxSpan bounds what a damaged length can make the scan read. No blob is larger.
const maxSpan = 64 << 20

// scanResult is what some pages of a damaged file hold.
type scanResult struct {
	root    root
	sealed  []byte // that root; nil if none was found
	schema  []byte
	layout  string
	old     bool                         // it has buckets of layout 2
	entries map[string]map[string][]byte // by the name of their key, and by slot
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

// read returns some bytes, nil if the file lacks them or the disk cannot read them.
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

// livePages returns what the file still says about which pages are in use: those of the
// tree, and those that are not free. Free pages hold earlier versions.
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

// salvage returns the best of the file. whole says that the directory is as its root says.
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
	if first != nil { // free pages give only the root and the schema, if those are lost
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

// state returns the directory that was found, nil without a root.
func (r *scanResult) state() *State {
	if r.sealed == nil {
		return nil
	}
	st, entries := &State{root: r.root}, r.entries[r.root.key.String()]
	for _, slot := range slices.Sorted(maps.Keys(entries)) {
		_ = st.load(slot, entries[slot]) // this program has sealed it
	}
	slices.Reverse(st.values) // of two with one name, the later one counts
	slices.SortStableFunc(st.values, func(a, b *value) int { return compareName(a, b.name) })
	st.values = slices.CompactFunc(st.values, func(a, b *value) bool { return a.name == b.name })
	st.sort()
	if schema, err := schemas.ParseSchema(r.schema); err == nil {
		st.Schema, st.Shape = schema, ShapeOf(schema)
	}
	return st
}

// pageScanner reads the leaves among some pages.
type pageScanner struct {
	*damagedFile
	scanResult
	// whether it searches for flipped bits; free pages have too much that is outdated
	fixesBits bool

	newRoot    bool // the leaf that is being read has the newest root so far
	leafSchema []byte
}

// scan reads the live pages, or all if live is nil.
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

// isLeaf reports whether the header of a leaf with an id starts at a place, but for one bit.
func (w *damagedFile) isLeaf(at int64, id uint64) bool {
	p := w.read(span{at, pageHeader})
	return p != nil && (count(p) > 0 || flags(p) == flagLeaf) &&
		bits.OnesCount64(binary.NativeEndian.Uint64(p)^id)+bits.OnesCount16(flags(p)^flagLeaf) <= 1
}

// leaf reads the elements of a leaf. Their data follow the last of them, so the first one tells
// their number, too.
func (s *pageScanner) leaf(at int64) {
	head := s.read(span{at, pageHeader + pageElement})
	if head == nil {
		return
	}
	n, byFirst := count(head), int(binary.NativeEndian.Uint32(head[pageHeader+4:]))/pageElement
	if bits.OnesCount(uint(n^byFirst)) == 1 {
		n = min(max(n, byFirst), int(s.page)/pageElement)
	}
	next := at + pageHeader + int64(count(head))*pageElement // where the next key belongs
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
			case key.at != next && s.fixesBits && !flipped: // it may point to an earlier version
				return false
			case binary.NativeEndian.Uint32(e) == 1:
				return s.takeBucket(s.read(key), value, flipped)
			case n == 1 && bytes.Equal(s.read(key), blobKey): // among others, any zero would pass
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

// spansOf returns where the key and the value of a leaf's element are.
func spansOf(at int64, element []byte) (key, value span) {
	number := func(i int) int64 { return int64(binary.NativeEndian.Uint32(element[i:])) }
	key = span{at + number(4), number(8)}
	return key, span{key.at + key.n, number(12)}
}

// bucketHeader is the size of the value that describes a bucket. A small bucket's leaf follows.
const bucketHeader = 16

// takeBucket notes an element that describes a bucket, and reports whether it is one. A wrong
// element may point to another bucket's leaf, so the leaf must fill the value, unless flipped says
// that a bit of it may have flipped.
func (s *pageScanner) takeBucket(key []byte, value span, flipped bool) bool {
	leaf := value.at + bucketHeader
	inline := value.n >= bucketHeader+pageHeader && s.isLeaf(leaf, 0) &&
		(flipped || s.endOfLeaf(leaf) == value.at+value.n)
	if value.n != bucketHeader && !inline {
		return false
	}
	// Only an inline bucket has no root page. A flipped bit can cut its length to the header's.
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

// endOfLeaf returns where the last value of a leaf ends, 0 if that cannot be read.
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

// take notes any other element, and reports whether it is one that a store has. flipped says that
// a bit of its key or value may have flipped.
func (s *pageScanner) take(key []byte, value span, flipped bool) bool {
	switch {
	case len(key) == len(FeedbackKey{}):
		return value.n == 8 // a hint, which follows from the rows
	case len(key) == len(metaLayout) && value.n < seal.Overhead:
		text := string(s.read(value))
		if bytes.Equal(key, metaLayout) || flipped {
			s.layout = cmp.Or(s.layout, text)
			// A damaged header can make a free page with an earlier layout look live. If two
			// pages disagree, expect a journal, so that its loss is reported.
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
		r, _ := decodeRoot(plain) // this program has sealed it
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

// isLaterBlock reports whether an entry is a later version of a block than another one.
func isLaterBlock(slot string, plain, than []byte) bool {
	if slot[0] != slotBlock {
		return false
	}
	a, _ := decodeBlock(0, plain)
	b, _ := decodeBlock(0, than)
	return a.body.id > b.body.id
}

// noteBlob notes where the bucket of a blob has its only value.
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

// blob returns the sealed bytes of a blob. If none verify, it returns the likeliest, or nil.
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

// findBlob looks for a blob whose bucket is lost, among the pages that hold one value. It returns
// the sealed bytes, or nil.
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

// orphans returns the values of the pages that look like the bucket of a blob, and belong to none
// of some blobs.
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
