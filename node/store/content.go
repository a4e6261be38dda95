package store

import (
	"encoding/binary"
	"hash/maphash"
	"math"

	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/overlap"
)

// content hashes the values of rows, to compare them. Its hashes are keyed by chance, and are never
// stored. It is not safe for concurrent use.
type content struct {
	places []int // of the values that count
	seeds  [2]maphash.Seed
	buffer []byte

	hashed hashedColumns // their texts equal the hashes that older rows have
	row    schemas.Row   // buffer
}

// newContent returns a hash of the columns that count. Gathered histories never do: they follow
// from the other rows of a file.
func newContent(schema *schemas.Schema, counts func(*schemas.Column) bool) *content {
	h := &content{seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
	at := 0
	for i := range schema.Columns {
		c := &schema.Columns[i]
		one := schemas.Schema{Columns: schema.Columns[i : i+1]}
		for range one.Values() {
			if (c.Kind != schemas.Sequence || c.Of == "") && counts(c) {
				h.places = append(h.places, at)
			}
			at++
		}
	}
	h.buffer = make([]byte, 8*len(h.places))
	return h
}

func (h *content) hash(row schemas.Row) overlap.Hash {
	row = h.hashed.asHashes(row, &h.row)
	for i, at := range h.places {
		x := row[at]
		if math.IsNaN(x) {
			x = math.NaN()
		}
		binary.LittleEndian.PutUint64(h.buffer[8*i:], math.Float64bits(x+0)) // +0 turns -0 into 0
	}
	return overlap.Hash{maphash.Bytes(h.seeds[0], h.buffer), maphash.Bytes(h.seeds[1], h.buffer)}
}
