package ingest

import (
	"iter"
	"maps"
	"math/bits"
	"slices"

	"choir.example/node/store/internal/engine"
)

// bitset is a set of small numbers, such as those of a file's rows. The zero value is empty.
type bitset []uint64

func (s *bitset) add(n int) {
	for n/64 >= len(*s) {
		*s = append(*s, 0)
	}
	(*s)[n/64] |= 1 << (n % 64)
}

func (s bitset) has(n int) bool { return n/64 < len(s) && s[n/64]>>(n%64)&1 != 0 }

// rowRef locates a stored row. It sorts by block, and then by the position in the block.
type rowRef uint64

func refOf(place uint64, i int) rowRef { return rowRef(place*engine.MaxBlockRows + uint64(i)) }

func (r rowRef) place() uint64 { return uint64(r) / engine.MaxBlockRows }
func (r rowRef) index() int    { return int(r % engine.MaxBlockRows) }

// rowSet is a set of stored rows, by block.
type rowSet map[uint64]*blockBits

// blockBits has one bit for each row of a block. A nil value is empty.
type blockBits [engine.MaxBlockRows / 64]uint64

func (b *blockBits) has(i int) bool { return b != nil && b[i/64]>>(i%64)&1 != 0 }

func (s rowSet) add(r rowRef) {
	block := s[r.place()]
	if block == nil {
		block = new(blockBits)
		s[r.place()] = block
	}
	block[r.index()/64] |= 1 << (r.index() % 64)
}

func (s rowSet) has(r rowRef) bool { return s[r.place()].has(r.index()) }

func (s rowSet) count() (n int) {
	for _, block := range s {
		for _, word := range block {
			n += bits.OnesCount64(word)
		}
	}
	return n
}

// placesOf iterates over the blocks that have a row in any of the sets, in ascending order.
func placesOf(sets ...rowSet) iter.Seq[uint64] {
	var places []uint64
	for _, s := range sets {
		places = slices.AppendSeq(places, maps.Keys(s))
	}
	slices.Sort(places)
	return slices.Values(slices.Compact(places))
}
