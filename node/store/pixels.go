package store

import (
	"encoding/binary"
	"math"

	"choir.example/internal/data/imagefile"
	"choir.example/internal/encoding/canon"
)

// formPixels stands for all columns of an image at once. Their number follows, and then the pixels
// of each row, a byte for each.
const formPixels = imagefile.Packed

// appendPixels appends the values from:to of all rows, which are packed pixels.
func (b *Batch) appendPixels(out []byte, from, to int) []byte {
	out = binary.AppendUvarint(append(out, formPixels), uint64(to-from))
	for i := range b.Meta {
		for _, x := range b.Row(i)[from:to] {
			out = binary.LittleEndian.AppendUint64(out, uint64(x))[:len(out)+imagefile.Packed]
		}
	}
	return out
}

// readPixels reads what follows formPixels into the rows, from a value on. It returns the number of
// values in each, which must be 1 to most.
func (b *Batch) readPixels(r *canon.Reader, from, most int) int {
	n := int(min(r.Uint(), math.MaxInt32))
	if n < 1 || n > most || n > b.width-from {
		r.Fail("an image does not fit its rows")
		return most
	}
	for i := 0; i < b.Len() && r.Err() == nil; i++ {
		pixels := r.Fixed(n * imagefile.Packed)
		if r.Err() == nil {
			imagefile.Pack(pixels, b.Row(i)[from:from+n])
		}
	}
	return n
}
