package growth

import (
	"hash/maphash"
	"math/bits"
)

// positions finds words in a list. It is a hash table with linear probing that stores only their
// positions, and so takes a fifth of the memory of a map. The zero value is ready.
//
// Each call names the list, which may have lost words at its end and gained others. A lookup
// compares the word, so it ignores the entries that this leaves behind.
type positions struct {
	seed  maphash.Seed
	slots []int32 // a position plus one, or 0; the length is a power of two
	used  int
}

// find returns the position of a word that was added, or -1.
func (p *positions) find(list []string, word string) int {
	if p.used == 0 {
		return -1
	}
	return int(*p.slotOf(list, word)) - 1
}

// add adds list[i].
func (p *positions) add(list []string, i int) {
	p.reserve(list, 1)
	slot := p.slotOf(list, list[i])
	if *slot == 0 {
		p.used++
	}
	*slot = int32(i + 1)
}

// slotOf returns the slot that holds a word, or else the empty one in which it belongs.
func (p *positions) slotOf(list []string, word string) *int32 {
	mask := uint64(len(p.slots) - 1)
	for at := maphash.String(p.seed, word) & mask; ; at = (at + 1) & mask {
		if n := int(p.slots[at]); n == 0 || n <= len(list) && list[n-1] == word {
			return &p.slots[at]
		}
	}
}

// reserve makes room for more words. A quarter of the slots stays empty.
func (p *positions) reserve(list []string, more int) {
	needed := (p.used+more)*4/3 + 1
	if needed <= len(p.slots) {
		return
	}
	old := p.slots
	*p = positions{seed: maphash.MakeSeed(), slots: make([]int32, 1<<bits.Len(uint(needed)))}
	for _, n := range old {
		if n > 0 && int(n) <= len(list) {
			p.add(list, int(n)-1)
		}
	}
}

// spellings finds words in a list by their own text, and by other spellings such as the folded
// one. The zero value is ready.
type spellings struct {
	own    positions
	others map[string]int
}

// find returns the position for a text, or -1.
func (s *spellings) find(list []string, text string) int {
	if i, known := s.others[text]; known && i < len(list) {
		return i
	}
	return s.own.find(list, text)
}

// add makes a text stand for list[i].
func (s *spellings) add(list []string, i int, text string) {
	if text == list[i] {
		delete(s.others, text)
		s.own.add(list, i)
		return
	}
	if s.others == nil {
		s.others = map[string]int{}
	}
	s.others[text] = i
}
