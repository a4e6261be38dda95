package infer

import (
	"hash/maphash"
	"math/bits"
)

// countDistinct returns the number of different hashes. For a million of them, its flat table is
// several times as fast as a map.
func countDistinct(hashes []uint64) (n int) {
	slots := make([]uint64, 1<<bits.Len(uint(len(hashes)+len(hashes)/2)))
	mask := uint64(len(slots) - 1)
	for _, hash := range hashes {
		hash = max(hash, 1) // 0 marks a free slot
		at := hash & mask
		for slots[at] != 0 && slots[at] != hash {
			at = (at + 1) & mask
		}
		if slots[at] == 0 {
			slots[at] = hash
			n++
		}
	}
	return n
}

// countCells returns the number of different cells, and of all cells. Empty cells do not count.
func countCells(cells []string) (distinct, all int) {
	seed := maphash.MakeSeed()
	hashes := make([]uint64, 0, len(cells))
	for _, text := range cells {
		if text != "" {
			hashes = append(hashes, maphash.String(seed, text))
		}
	}
	return countDistinct(hashes), len(hashes)
}
