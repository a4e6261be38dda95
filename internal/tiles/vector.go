package tiles

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"
)

// Vector is one vector of an update: the difference between Values and Base, times a scale.
type Vector struct {
	Values []float32
	Base   []float32 // nil means zeros
	// Scale returns the factor for the tile that starts at the given index. nil means 1.
	Scale func(from int) float64

	offset int // index of Values[0] in the whole vector
}

// RangeError means that a vector has a value that is not finite, or lies beyond ±2^64.
type RangeError struct {
	Index int
	Value float64
}

func (e *RangeError) Error() string { return fmt.Sprintf("coordinate %d is %v", e.Index, e.Value) }

// maxValue bounds the magnitude of a delta.
const maxValue = 1 << rangeExponent

func (v Vector) scale(t Tile) float64 {
	if v.Scale == nil {
		return 1
	}
	return v.Scale(t.From)
}

// delta writes the tile's values to dst, which may be the same memory as the tile in v.Values. It
// returns their largest magnitude.
func (v Vector) delta(t Tile, dst []float32) (top float64, _ error) {
	copy(dst, v.Values[t.From-v.offset:t.To-v.offset])
	if v.Base != nil {
		kernel.Axpy(dst, -1, v.Base[t.From:t.To])
	}
	if scale := v.scale(t); scale != 1 {
		kernel.Scale(dst, float32(scale))
	}
	top = float64(kernel.MaxAbs(dst))
	if top < maxValue {
		return top, nil
	}
	k := slices.IndexFunc(dst, func(x float32) bool { return !(math.Abs(float64(x)) < maxValue) })
	return 0, &RangeError{t.From + k, float64(dst[k])}
}

// exactDelta is like delta, but subtracts in float64. A value that shrinks a millionfold thus keeps
// all of its digits.
func (v Vector) exactDelta(t Tile, dst []float64) error {
	scale := v.scale(t)
	for k, value := range v.Values[t.From-v.offset : t.To-v.offset] {
		x := float64(value)
		if v.Base != nil {
			x -= float64(v.Base[t.From+k])
		}
		x *= scale
		if !(math.Abs(x) < maxValue) {
			return &RangeError{t.From + k, x}
		}
		dst[k] = x
	}
	return nil
}

// scratch holds the buffers for working on one tile.
type scratch struct {
	floats, spare [Size]float32
	doubles       [Size]float64
	ints          [Size]int32
	longs         [2 * Size]int64
	uniform       [Size]uint32
	bytes         []byte
	random        rand.ChaCha8
}

var scratches parallel.Pool[scratch]

// Purposes of a tile's random numbers.
const (
	forRounding = iota
	forNoise
	forSigns
)

// seedOf returns the seed for one purpose in tile i.
func seedOf(key [32]byte, purpose byte, i int) [32]byte {
	le := binary.LittleEndian
	le.PutUint32(key[:], le.Uint32(key[:])^uint32(i))
	key[4] ^= purpose
	return key
}

// roundRandomly rounds x·inverse up or down at random, so that the result is unbiased (Alistarh et
// al. 2017, "QSGD", §3). It reports whether all results lie within ±2^30.
func (s *scratch) roundRandomly(q []int32, x []float32, inverse float64) (fits bool) {
	// Sixteen random bits per value leave a bias of at most 2^-17 steps.
	const high, middle = 0xffff0000, 0x8000
	for k := 0; k < len(x); k += 4 {
		r := s.random.Uint64()
		four := s.uniform[k : k+4 : k+4]
		four[0] = uint32(r)<<16 | middle
		four[1] = uint32(r)&high | middle
		four[2] = uint32(r>>32)<<16 | middle
		four[3] = uint32(r>>32)&high | middle
	}
	return kernel.ToFixedRandomly(q, x, s.uniform[:len(x)], inverse, 1<<30) == 0
}

// unit converts 32 random bits to a number between 0 and 1.
func unit(r uint32) float64 { return float64((float64(r) + 0.5) * 0x1p-32) }

// fineUnit is like unit, but fills the result's mantissa.
func fineUnit(r uint64) float64 { return float64(float64(int64(r>>11)) * 0x1p-53) }
