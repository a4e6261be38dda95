package fedavg

import (
	"cmp"
	"encoding/binary"

	"choir.example/internal/seam/family"
	"choir.example/model/codec"
)

// Bytes is the size of the update's numbers in a payload: the part that grows with the model.
// Names, digests, signatures and encryption add some hundred bytes.
func (u *Update) Bytes() int {
	n := intLen(u.Weight) + uintLen(len(u.Vectors)) + intsLen(u.Scalars)
	for _, v := range u.Vectors {
		if u.Sparse {
			runs, values := runsOf(v)
			n += uintLen(len(v)) + intsLen(runs) + intsLen(values)
		} else {
			n += intsLen(v)
		}
	}
	return n
}

// intsLen is the number of bytes that writeInts writes.
func intsLen[T codec.Int](v []T) int {
	if len(v) == 0 {
		return 1
	}
	return uintLen(len(v)) + 1 + codec.Width(v)*len(v)
}

func uintLen(n int) int { return len(binary.AppendUvarint(nil, uint64(n))) }

func intLen(n int64) int { return len(binary.AppendVarint(nil, n)) }

// ModelBytes is the number of bytes that a node downloads in a round: four for each parameter of
// the model and of the vectors that the strategy shares with it. For trees it is an estimate.
func (a *Algorithm) ModelBytes() int64 {
	if f, ok := family.Of(a.Network.Family()).(family.Growing); ok {
		n, _ := f.UsualBytes()
		return n
	}
	return 4 * (int64(a.Network.Size()) + int64(a.Size())*int64(a.Strategy.Needs().Shared))
}

// UpdateBytes estimates Update.Bytes before there is an update. It assumes that coordinates need
// all bits of the grid, in whole bytes, and eight bytes for each scalar.
func (a *Algorithm) UpdateBytes() int64 {
	if f, ok := family.Of(a.Network.Family()).(family.Growing); ok {
		_, n := f.UsualBytes()
		return n
	}
	needs := a.Strategy.Needs()
	width := int64(cmp.Or(a.Grid.Bits, 24)+7) / 8
	return int64(1+needs.Vectors)*width*int64(a.Size()) + 8*int64(a.scalarCount())
}
