package catalogue

import (
	"encoding/binary"
	"slices"

	"choir.example/internal/data/schemas"
)

const (
	// maxWords is the number of a title's first words that are indexed.
	maxWords = 32
	// keptPerWord is the number of a word's newest items that Index.Similar can find by it.
	keptPerWord = 256
	// pageBytes is the size of the allocations for titles. One large one would be copied to grow.
	pageBytes = 1 << 20
	wordBytes = 3
)

// word is the hash of a word, below 1<<24.
type word uint32

// titles holds the title of each item, and the items of each word.
type titles struct {
	// A record consists of the title's length as a varint, the title, the number of its distinct
	// words in one byte, and those words in increasing order.
	pages     [][]byte
	places    []place // by slot; the zero value locates an empty title
	allocated int64   // the bytes of all pages but the last
	byWord    map[word]posting
	postings
}

type place struct{ page, offset uint32 }

func newTitles() titles {
	return titles{pages: [][]byte{{0, 0}}, places: []place{{}}, byWord: map[word]posting{}}
}

func (t *titles) addSlot() { t.places = append(t.places, place{}) }

// wordsOf splits a title like a search term, and returns its distinct words in increasing order.
func wordsOf(title string) []word {
	var ids [maxWords]float32
	tokeniser := schemas.Tokeniser{Buckets: schemas.MaxID, Words: 1}
	words := make([]word, tokeniser.IDs(schemas.Narrow(schemas.Composed(title)), ids[:]))
	for i := range words {
		words[i] = word(ids[i])
	}
	slices.Sort(words)
	return slices.Compact(words)
}

// record returns an item's title and its encoded words, without copying them.
func (t *titles) record(slot Slot) (title, words []byte) {
	b := t.pages[t.places[slot].page][t.places[slot].offset:]
	length, n := binary.Uvarint(b)
	title, b = b[n:][:length], b[n:][length:]
	return title, b[1:][:wordBytes*int(b[0])]
}

// words appends the words of an item's title to a slice.
func (t *titles) words(to []word, slot Slot) []word {
	_, b := t.record(slot)
	for ; len(b) > 0; b = b[wordBytes:] {
		to = append(to, word(b[0])|word(b[1])<<8|word(b[2])<<16)
	}
	return to
}

// set replaces an item's title, and reports whether it differs.
func (t *titles) set(slot Slot, title string) bool {
	if old, _ := t.record(slot); string(old) == title {
		return false
	}
	t.store(slot, title, wordsOf(title))
	return true
}

func (t *titles) store(slot Slot, title string, words []word) {
	old := t.words(nil, slot)
	for _, w := range old {
		if !slices.Contains(words, w) {
			p := t.byWord[w]
			p.items--
			t.byWord[w] = p
		}
	}
	b := t.reserve(slot, binary.MaxVarintLen32+len(title)+1+wordBytes*len(words))
	b = append(binary.AppendUvarint(b, uint64(len(title))), title...)
	b = append(b, byte(len(words)))
	for _, w := range words {
		b = append(b, byte(w), byte(w>>8), byte(w>>16))
		if !slices.Contains(old, w) {
			p := t.byWord[w]
			t.add(&p, slot, keptPerWord)
			t.byWord[w] = p
		}
	}
	t.pages[len(t.pages)-1] = b
}

// reserve places an item's record at the end of the last page, and returns that page.
func (t *titles) reserve(slot Slot, size int) []byte {
	page := t.pages[len(t.pages)-1]
	if len(page)+size > pageBytes {
		t.allocated += int64(cap(page))
		page = make([]byte, 0, max(pageBytes, size))
		t.pages = append(t.pages, page)
	}
	t.places[slot] = place{uint32(len(t.pages) - 1), uint32(len(page))}
	return page
}

// compact frees the memory of replaced titles.
func (t *titles) compact() {
	old := titles{pages: t.pages, places: t.places}
	*t = newTitles()
	t.places = make([]place, len(old.places))
	var words []word
	for slot := range Slot(len(old.places)) {
		if title, _ := old.record(slot); len(title) > 0 {
			words = old.words(words[:0], slot)
			t.store(slot, string(title), words)
		}
	}
}

func (t *titles) bytes() int64 {
	const perWord = 24 // of a map that is about half full
	return t.allocated + int64(cap(t.pages[len(t.pages)-1])) + 8*int64(cap(t.places)) +
		perWord*int64(len(t.byWord)) + t.postings.bytes()
}
