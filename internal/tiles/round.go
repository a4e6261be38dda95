package tiles

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"choir.example/internal/encoding/codec"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"
)

// A chunk is the encoding of one tile of an unmasked update: the number of values, one of these
// kinds, and the values.
const (
	chunkCoded  = 1 // a level, and entropy-coded multiples of its size
	chunkPacked = 2 // an exponent e, and multiples of 2^e in three bytes each
	chunkExact  = 3 // entropy-coded odd mantissas, and the changes between their exponents
)

// PackedBits is the precision of a tile without compression. The tile's values are rounded to the
// nearest multiple of 2^(e − PackedBits), where 2^e is the smallest power of two above all of them.
const PackedBits = 22

// Rounding says how a vector of an unmasked update is rounded.
type Rounding struct {
	// Step is a tile's step as a multiple of the tile's root mean square. It is at least 2^-12. The
	// value 0 turns compression off; see PackedBits.
	Step float64
	// Sparse is true if most values are zero. Tiles without compression are then entropy-coded too.
	Sparse bool
	Seed   uint64 // for stochastic rounding
	// Residual, if not nil, receives the rounded minus the exact values of each tile that is not
	// exact. It is called concurrently, and must not keep the slice.
	Residual func(from int, residual []float32)
}

// Round encodes the vector with the given index for an unmasked round, and returns one chunk per
// tile. It does not modify v. The error is a *RangeError.
func (p *Plan) Round(index int, v Vector, r Rounding) ([][]byte, error) {
	return roundTiles(p.tiles, index*len(p.tiles), v, r)
}

// roundTiles encodes consecutive tiles, of which the first has the given number in its update.
func roundTiles(tiles []Tile, first int, v Vector, r Rounding) ([][]byte, error) {
	var key [32]byte
	binary.LittleEndian.PutUint64(key[8:], r.Seed)
	chunks := make([][]byte, len(tiles))
	err := parallel.For(len(tiles), &scratches, func(i int, s *scratch) error {
		t := tiles[i]
		b := binary.AppendUvarint(s.bytes[:0], uint64(t.Len()))
		var err error
		if t.Exact {
			b, err = s.appendExact(b, t, v)
		} else {
			s.random.Seed(seedOf(key, forRounding, first+i))
			b, err = s.appendRounded(b, t, v, r)
		}
		s.bytes = b
		chunks[i] = slices.Clone(b)
		return err
	})
	return chunks, err
}

func (s *scratch) appendRounded(b []byte, t Tile, v Vector, r Rounding) ([]byte, error) {
	x := s.floats[:t.Len()]
	q := s.ints[:t.Len()]
	top, err := v.delta(t, x)
	if err != nil {
		return b, err
	}
	var step float64
	switch {
	case r.Step == 0 && r.Sparse:
		level := levelOf(math.Ldexp(1, exponentAbove(top)-PackedBits))
		step = sizeOf(level)
		kernel.ToFixed(q, x, 1/step, 1<<PackedBits)
		b = binary.AppendVarint(append(b, chunkCoded), int64(level))
		b = entropy.Append(b, q)
	case r.Step == 0:
		exponent := max(exponentAbove(top)-PackedBits, finestExponent)
		step = math.Ldexp(1, exponent)
		kernel.ToFixed(q, x, 1/step, 1<<PackedBits)
		b = binary.AppendVarint(append(b, chunkPacked), int64(exponent))
		b = codec.PackWidth(b, q, packedBytes)
	case top == 0:
		clear(q)
		b = entropy.Append(append(b, chunkCoded, 0), q)
	default:
		// No value exceeds √Size times the root mean square, so the integers stay below 2^20.
		level := levelOf(r.Step * RMS(x))
		step = sizeOf(level)
		s.roundRandomly(q, x, 1/step)
		b = binary.AppendVarint(append(b, chunkCoded), int64(level))
		b = entropy.Append(b, q)
	}
	if r.Residual != nil {
		residual := s.spare[:t.Len()]
		kernel.FromFixed(residual, q, step)
		kernel.Axpy(residual, -1, x)
		r.Residual(t.From, residual)
	}
	return b, nil
}

// packedBytes is the width of a value in a chunk of the kind chunkPacked.
const packedBytes = 3

// appendExact writes each value as an odd mantissa times a power of two. The difference of two
// close float32 values has a short mantissa, so this is usually smaller than a float32.
func (s *scratch) appendExact(b []byte, t Tile, v Vector) ([]byte, error) {
	x := s.doubles[:t.Len()]
	if err := v.exactDelta(t, x); err != nil {
		return b, err
	}
	mantissas := s.longs[:t.Len()]
	changes := s.ints[:t.Len()]
	previous := 0
	for k, value := range x {
		m, exponent := split(value)
		if m == 0 {
			exponent = previous
		}
		mantissas[k] = m
		changes[k] = int32(exponent - previous)
		previous = exponent
	}
	b = entropy.Append(append(b, chunkExact), mantissas)
	return entropy.Append(b, changes), nil
}

// split returns x as m × 2^exponent, where m is odd or zero. It drops the bits below
// 2^finestExponent.
func split(x float64) (m int64, exponent int) {
	word := math.Float64bits(x)
	exponent = int(word>>52&0x7ff) - 1075
	magnitude := word&(1<<52-1) | 1<<52
	if exponent < finestExponent {
		magnitude >>= uint(finestExponent - exponent)
		exponent = finestExponent
	}
	if magnitude == 0 {
		return 0, 0
	}
	zeros := bits.TrailingZeros64(magnitude)
	sign := int64(word) >> 63
	return int64(magnitude>>zeros) ^ sign - sign, exponent + zeros
}

// MaxChunk returns an upper bound on the size of the chunk for a tile, or of its held values.
func MaxChunk(t Tile) int {
	if t.Exact {
		return 16 + entropy.MaxEncodedLen[int64](t.Len()) + entropy.MaxEncodedLen[int32](t.Len())
	}
	return 16 + entropy.MaxEncodedLen[int32](t.Len())
}
