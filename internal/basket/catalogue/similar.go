package catalogue

import (
	"cmp"
	"math"
	"slices"
)

// These limits bound the work of Index.Similar.
const (
	maxRead    = 384 // entries of the words' lists
	maxMatches = 16
)

// Match is an item with the TF-IDF cosine between its title and another. A word counts once.
type Match struct {
	Slot   Slot
	Cosine float32
}

// weighted is a word of a title, with its squared inverse document frequency.
type weighted struct {
	word
	posting
	weight float32
}

// Similar returns a few items that `accept` allows, and whose titles share words with that of the
// given item. Its time does not depend on the size of the index: among the items of a common word,
// it finds only the newest.
func (x *Index) Similar(to Slot, accept func(Slot) bool) []Match {
	var buffer [maxWords]word
	var words []weighted
	var norm float32
	for _, w := range x.titles.words(&buffer, to) {
		words = append(words, x.weigh(w))
		norm += words[len(words)-1].weight
	}
	slices.SortStableFunc(words, func(a, b weighted) int { return cmp.Compare(a.items, b.items) })
	matches := x.shortlist(words, func(slot Slot) bool { return slot != to && accept(slot) })
	for i := range matches {
		var dot, other float32
		for _, w := range x.titles.words(&buffer, matches[i].Slot) {
			at := slices.IndexFunc(words, func(v weighted) bool { return v.word == w })
			if at >= 0 {
				dot += words[at].weight
			} else {
				other += x.weigh(w).weight
			}
		}
		matches[i].Cosine = dot / float32(math.Sqrt(float64(norm*(dot+other))))
	}
	// An item may have lost the word by which it was found.
	return slices.DeleteFunc(matches, func(m Match) bool { return !(m.Cosine > 0) })
}

func (x *Index) weigh(w word) weighted {
	p := x.titles.byWord[w]
	idf := 1 + math.Log(float64(1+x.listed)/float64(1+p.items))
	return weighted{w, p, float32(idf * idf)}
}

// shortlist returns the items that have the largest weight of the given words, as far as their
// lists are read. The words must be sorted, rarest first. In the result, Cosine holds that weight.
func (x *Index) shortlist(words []weighted, accept func(Slot) bool) []Match {
	var buffer [maxRead]uint64
	found := buffer[:0] // slots in the upper half, and positions in `words` in the lower one
	left := maxRead
	for i, w := range words {
		slots := x.titles.slots(w.posting)
		n := min(len(slots), keptPerWord, left/(len(words)-i))
		left -= n
		for _, slot := range slots[len(slots)-n:] {
			found = append(found, uint64(slot)<<32|uint64(i))
		}
	}
	slices.Sort(found)
	found = slices.Compact(found)
	best := make([]Match, 0, maxMatches+1)
	for end := len(found); end > 0; { // the newer item wins a tie
		m := Match{Slot: Slot(found[end-1] >> 32)}
		for ; end > 0 && Slot(found[end-1]>>32) == m.Slot; end-- {
			m.Cosine += words[uint32(found[end-1])].weight
		}
		at := len(best)
		for at > 0 && m.Cosine > best[at-1].Cosine {
			at--
		}
		if at < maxMatches && accept(m.Slot) {
			best = slices.Insert(best, at, m)
			best = best[:min(len(best), maxMatches)]
		}
	}
	return best
}
