package fedavg

import (
	"cmp"
	"encoding/binary"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/job/family"
)

// Bytes returns the encoded size of the update's numbers. This is the part of a payload that grows
// with the model. Names, digests, signatures and encryption add a few hundred bytes. For an
// entropy-coded update, the result includes the padding that hides its exact length.
func (u *Update) Bytes() int {
	f, scalars := u.format(), canon.Writer{}
	f.writeScalars(&scalars, u)
	n := intLen(u.Weight) + uintLen(len(u.Vectors)) + len(scalars.Buf)
	if f.tiled {
		n += tilesLen(u.Tiles) - 1
	}
	for i, v := range u.Vectors {
		switch {
		case f.coded:
			n += uintLen(len(v)) + entropy.Size(v)
		case f.sparse:
			runs, values := u.runs(i)
			n += uintLen(u.length(i)) + intsLen(runs) + f.valuesLen(values)
		default:
			n += f.valuesLen(v)
		}
	}
	if f.coded {
		return entropy.PaddedSize(n)
	}
	return n
}

// valuesLen returns the number of bytes that writeValues writes.
func (f wireFormat) valuesLen(v []int32) int {
	if f.bits == 0 {
		return intsLen(v)
	}
	return uintLen(len(v)) + entropy.FixedSize(len(v), f.bits)
}

// intsLen returns the number of bytes that writeInts writes.
func intsLen(v []int32) int {
	if len(v) == 0 {
		return 1
	}
	return uintLen(len(v)) + 1 + codec.Width(v)*len(v)
}

func uintLen(n int) int { return len(binary.AppendUvarint(nil, uint64(n))) }

func intLen(n int64) int { return len(binary.AppendVarint(nil, n)) }

// ModelBytes returns the number of bytes that a node downloads in a round. It counts four bytes for
// each model parameter and for each element of the strategy's shared vectors. For trees, the result
// is an estimate.
func (a *Algorithm) ModelBytes() int64 {
	if f, ok := family.Of(a.Network.Family()).(family.Growing); ok {
		n, _ := f.TypicalBytes()
		return n
	}
	return 4 * (int64(a.Network.Size()) + int64(a.Size())*int64(a.Strategy.Needs().Shared))
}

// UpdateBytes estimates the encoded size of an update (see Update.Bytes) without computing one. It
// assumes that each coordinate uses all bits of the quantisation grid. With the adaptive codec, it
// assumes a typical number of bits instead. Each scalar counts as eight bytes.
func (a *Algorithm) UpdateBytes() int64 {
	if f, ok := family.ForTraining(a.Network.Family(), a.Coarse).(family.Growing); ok {
		_, n := f.TypicalBytes()
		return n
	}
	needs := a.Strategy.Needs()
	bits := int64(cmp.Or(a.Grid.Bits, 24))
	switch {
	case a.IsExact():
	case a.Adaptive && a.Privacy.Protects():
		bits = noisedBits
	case a.Adaptive:
		bits = 1
	}
	return int64(1+needs.Vectors)*((bits*int64(a.Size())+7)/8) + 8*int64(a.scalarCount())
}
