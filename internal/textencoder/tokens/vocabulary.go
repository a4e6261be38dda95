package tokens

import (
	"encoding/binary"
	"errors"
	"iter"
	"math"
	"sort"
)

// vocabulary is a sorted list of the tokeniser's pieces (words and parts of words). See the Tables
// type for its binary layout.
type vocabulary struct{ pieces, entries []byte }

const entryBytes = 16

func (v vocabulary) len() int { return len(v.entries) / entryBytes }

func (v vocabulary) end(i int) uint32 {
	if i < 0 {
		return 0
	}
	return binary.LittleEndian.Uint32(v.entries[i*entryBytes:])
}

func (v vocabulary) piece(i int) []byte { return v.pieces[v.end(i-1):v.end(i)] }

func (v vocabulary) id(i int) int32 {
	return int32(binary.LittleEndian.Uint32(v.entries[i*entryBytes+4:]))
}

func (v vocabulary) score(i int) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(v.entries[i*entryBytes+8:]))
}

func (v vocabulary) check(ids int) error {
	for i := range v.len() {
		if v.end(i) <= v.end(i-1) || uint64(v.end(i)) > uint64(len(v.pieces)) ||
			i > 0 && string(v.piece(i-1)) >= string(v.piece(i)) {
			return errors.New("the vocabulary is corrupt or not sorted")
		}
		if v.id(i) < 0 || int(v.id(i)) >= ids {
			return errors.New("the tokeniser has a token id that is outside the model's vocabulary")
		}
	}
	return nil
}

// prefixes yields the index and length of each piece that is a prefix of text, shortest first.
func (v vocabulary) prefixes(text string) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		// This is a binary search, byte by byte. In each iteration, the indices in [low, high) are
		// those of the vocabulary entries that start with text[:n] and are longer than n bytes.
		low, high := 0, v.len()
		for n := 0; n < len(text) && low < high; n++ {
			c := text[n]
			low += sort.Search(high-low, func(i int) bool { return v.piece(low + i)[n] >= c })
			high = low + sort.Search(high-low, func(i int) bool { return v.piece(low + i)[n] > c })
			if low < high && len(v.piece(low)) == n+1 {
				if !yield(low, n+1) {
					return
				}
				low++
			}
		}
	}
}
