package ingest

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/overlap"
)

// rowHasher hashes the values of rows for comparison. The hashes use random seeds and are never
// stored. It is not safe for concurrent use.
type rowHasher struct {
	places []int // offsets of the hashed values in a row
	seeds  [2]maphash.Seed
	buffer []byte

	// hashed lists the text columns in which older rows may store only hashes of the text. The text
	// in these columns is converted to hashes first, so that new rows can match the older rows.
	hashed hashedColumns
	row    schemas.Row // scratch buffer
}

// newRowHasher returns a hasher for the columns that satisfy the predicate. It always excludes
// histories, because their values depend on other rows.
func newRowHasher(schema *schemas.Schema, counts func(*schemas.Column) bool) *rowHasher {
	h := &rowHasher{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
	places := schemas.Places(schema)
	for i := range schema.Columns {
		if c := &schema.Columns[i]; schemas.Gathered(c) || !counts(c) {
			continue
		}
		for at := places[i]; at < places[i+1]; at++ {
			h.places = append(h.places, at)
		}
	}
	h.buffer = make([]byte, 8*len(h.places))
	return h
}

// hash returns 128 bits.
func (h *rowHasher) hash(row schemas.Row) overlap.Hash {
	values := h.encode(row)
	return overlap.Hash{maphash.Bytes(h.seeds[0], values), maphash.Bytes(h.seeds[1], values)}
}

// hashLine returns 64 bits, which also cover the customer's aliases.
func (h *rowHasher) hashLine(line *records.Line) uint64 {
	hash := maphash.Bytes(h.seeds[0], h.encode(line.Row))
	if line.Aliases != "" {
		hash ^= maphash.String(h.seeds[1], string(line.Aliases))
	}
	return hash
}

func (h *rowHasher) encode(row schemas.Row) []byte {
	row = h.hashed.asHashes(row, &h.row)
	for i, at := range h.places {
		x := row[at]
		if math.IsNaN(x) {
			x = math.NaN()
		}
		// Adding 0 turns -0 into 0.
		binary.LittleEndian.PutUint64(h.buffer[8*i:], math.Float64bits(x+0))
	}
	return h.buffer
}

// equal reports whether two rows have the same values in the hashed columns.
func (h *rowHasher) equal(a, b schemas.Row) bool {
	return !slices.ContainsFunc(h.places, func(at int) bool {
		return !records.SameValue(a[at], b[at])
	})
}

// isAmong reports whether a column is one of the named columns, or is derived from a time column
// among them.
func isAmong(names []string, c *schemas.Column) bool {
	return slices.Contains(names, c.Name) || c.Part != "" && slices.Contains(names, c.Of)
}
