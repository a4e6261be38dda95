package forget

import (
	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// An erased row without an id is known only by its values, which a guest's sale may share. It
// therefore blocks one equal row without a customer. Equal erased rows are numbered from 0, and
// each number has a tombstone.

// saleValue returns the value that a Person holds for one of the erased rows with a hash.
func saleValue(hash uint64, ordinal int) float64 {
	const salt = 0x73616c65 // "sale"
	return recordValue(fold(fold(salt, hash), uint64(ordinal)))
}

// Sales counts erased rows without ids, by records.Layout.SaleHash.
type Sales map[uint64]int

// Join adds the rows of another table. Tables may hold the same sales, so the higher count applies.
func (s Sales) Join(other Sales) {
	for hash, n := range other {
		s[hash] = max(s[hash], n)
	}
}

// Values returns one value for each row. It skips the numbers that finished erasures have taken,
// but not those of unfinished erasures, whose rows are counted again.
func (s Sales) Values(ts Tombstones) (values Person) {
	sets := ts.markedSets()
	for hash, n := range s {
		for ordinal := 0; n > 0; ordinal++ {
			value := saleValue(hash, ordinal)
			if t, taken := sets.find(value); !taken || t.State == Ordered {
				values = append(values, value)
				n--
			}
		}
	}
	return values.With(nil)
}

// erasedSales tells which new rows of one import stand for erased rows without ids.
type erasedSales struct {
	sets   markedSets
	schema *schemas.Schema
	layout *records.Layout
	used   Sales // the erased rows that have blocked a row already
}

func (e *erasedSales) blocks(row schemas.Row, s *schemas.Schema) bool {
	if s != e.schema {
		e.schema = s
		e.layout = records.NewLayout(s)
	}
	for _, hash := range e.layout.SaleHashes(row) {
		if _, erased := e.sets.find(saleValue(hash, e.used[hash])); erased {
			e.used[hash]++
			return true
		}
	}
	return false
}
