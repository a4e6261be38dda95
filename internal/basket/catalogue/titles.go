package catalogue

import (
	"encoding/binary"
	"iter"
	"slices"
	"strings"
)

// keptPerWord is the number of a word's newest items that Index.Similar can find by it.
const keptPerWord = 256

// titles holds the title of each item, and the items of each word.
type titles struct {
	pieces pieces
	// A record consists of the numbers of a title's pieces and a final 0, all as varints.
	records []byte
	places  []uint32 // the offset of each slot's record; 0 locates an empty title
	byWord  map[word]posting
	postings
}

func newTitles() titles {
	return titles{pieces: newPieces(), records: []byte{0}, places: []uint32{0},
		byWord: map[word]posting{}}
}

func (t *titles) addSlot() { t.places = append(t.places, 0) }

// record yields the pieces of an item's title.
func (t *titles) record(slot Slot) iter.Seq[int32] {
	return func(yield func(int32) bool) {
		for b := t.records[t.places[slot]:]; b[0] != 0; {
			piece, n := binary.Uvarint(b)
			if !yield(int32(piece)) {
				return
			}
			b = b[n:]
		}
	}
}

func (t *titles) text(slot Slot) string {
	var title strings.Builder
	for piece := range t.record(slot) {
		title.WriteString(t.pieces.texts.Text(piece))
	}
	return title.String()
}

// words returns the distinct words of an item's title in increasing order. It overwrites `buffer`.
func (t *titles) words(buffer *[maxWords]word, slot Slot) []word {
	n := 0
	for piece := range t.record(slot) {
		n += copy(buffer[n:], t.pieces.words(piece))
	}
	slices.Sort(buffer[:n])
	return slices.Compact(buffer[:n])
}

// set replaces an item's title, and reports whether it differs.
func (t *titles) set(slot Slot, title string) bool {
	if t.text(slot) == title {
		return false
	}
	var before, after [maxWords]word
	old := t.words(&before, slot)
	t.places[slot] = uint32(len(t.records))
	for piece := range cut(title) {
		t.records = binary.AppendUvarint(t.records, uint64(t.pieces.add(piece)))
	}
	t.records = append(t.records, 0)
	t.repost(slot, old, t.words(&after, slot))
	return true
}

// repost moves an item from the postings of its old words to those of its new ones.
func (t *titles) repost(slot Slot, old, words []word) {
	for _, w := range old {
		if !slices.Contains(words, w) {
			p := t.byWord[w]
			p.items--
			t.byWord[w] = p
		}
	}
	for _, w := range words {
		if !slices.Contains(old, w) {
			p := t.byWord[w]
			t.add(&p, slot, keptPerWord)
			t.byWord[w] = p
		}
	}
}

// compact frees the memory of replaced titles.
func (t *titles) compact() {
	old := titles{pieces: t.pieces, records: t.records, places: t.places}
	*t = newTitles()
	t.places = make([]uint32, len(old.places))
	for slot := range Slot(len(old.places)) {
		t.set(slot, old.text(slot))
	}
}

func (t *titles) bytes() int64 {
	const perWord = 24 // of a map that is about half full
	return t.pieces.bytes() + int64(cap(t.records)) + 4*int64(cap(t.places)) +
		perWord*int64(len(t.byWord)) + t.postings.bytes()
}
