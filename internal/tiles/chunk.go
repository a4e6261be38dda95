package tiles

import (
	"cmp"
	"errors"
	"math"
	"math/bits"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/encoding/entropy"
	"choir.example/internal/encoding/intcodec"
	"choir.example/internal/kernel"
	"choir.example/internal/platform/parallel"
)

var errChunk = errors.New("a tile is corrupt, or has a value out of range")

// maxCoded bounds the integers of a chunk that is not exact.
const maxCoded = 1 << 23

// decoded is the content of a chunk. Its slices point into a scratch.
type decoded struct {
	length int
	// A rounded tile holds ints × factor × 2^exponent. No integer's magnitude exceeds top.
	ints     []int32
	factor   int64
	exponent int
	top      uint64
	// An exact tile holds mantissas[k] × 2^exponents[k].
	mantissas []int64
	exponents []int32
}

// decode reads and validates an untrusted chunk.
func (s *scratch) decode(chunk []byte) (d decoded, err error) {
	r := canon.NewReader(chunk)
	length := r.Uint()
	kind := r.Uint()
	if length < 1 || length > Size || r.Err() != nil {
		return d, errChunk
	}
	d.length = int(length)
	if kind == chunkExact {
		return s.decodeExact(d, r.Next(r.Left()))
	}
	scale := r.Int()
	body := r.Next(r.Left())
	if r.Err() != nil {
		return d, errChunk
	}
	d.ints = s.ints[:length]
	switch {
	case kind == chunkCoded && scale >= minLevel && scale <= maxLevel:
		d.factor, d.exponent = partsOf(int32(scale))
		if rest, err := entropy.Decode(d.ints, body); err != nil || len(rest) > 0 {
			return d, errChunk
		}
		d.top = 1 << (entropy.Width(d.ints) - 1)
	case kind == chunkPacked && scale >= finestExponent && scale <= rangeExponent &&
		len(body) == 1+packedBytes*d.length && body[0] == packedBytes:
		d.factor = 1
		d.exponent = int(scale)
		d.top = intcodec.Unpack(d.ints, body[1:], packedBytes) + 1
	default:
		return d, errChunk
	}
	// Rounding can carry a value past the range by one step, which is at most four times the range.
	if d.top > maxCoded || math.Ldexp(float64(d.top)*float64(d.factor), d.exponent) > 8*maxValue {
		return d, errChunk
	}
	return d, nil
}

func (s *scratch) decodeExact(d decoded, body []byte) (decoded, error) {
	d.mantissas = s.longs[:d.length]
	d.exponents = s.ints[:d.length]
	body, err := entropy.Decode(d.mantissas, body)
	if err == nil {
		body, err = entropy.Decode(d.exponents, body)
	}
	if err != nil || len(body) > 0 {
		return d, errChunk
	}
	exponent := int64(0)
	for k, m := range d.mantissas {
		exponent += int64(d.exponents[k])
		width := int64(bits.Len64(magnitude(m)))
		if exponent < finestExponent || width > 53 || exponent+width > rangeExponent {
			return d, errChunk
		}
		d.exponents[k] = int32(exponent)
	}
	return d, nil
}

func magnitude(x int64) uint64 { return uint64(x ^ x>>63 - x>>63) }

// Check validates the chunks of an unmasked update. The first of them is for tile `first`.
func (p *Plan) Check(first int, chunks [][]byte) error {
	return parallel.For(len(chunks), &scratches, func(i int, s *scratch) error {
		d, err := s.decode(chunks[i])
		return cmp.Or(err, p.checkTile(first+i, d))
	})
}

func (p *Plan) checkTile(i int, d decoded) error {
	if i >= p.Count() || d.length != p.Tile(i).Len() || p.Tile(i).Exact != (d.mantissas != nil) {
		return errors.New("a tile does not match the model")
	}
	return nil
}

// Values writes one vector of an unmasked update to dst, rounded to float32.
func (p *Plan) Values(chunks [][]byte, vector int, dst []float32) error {
	if len(chunks) != p.Count() {
		return errOtherTiles
	}
	chunks = chunks[vector*len(p.tiles):]
	return parallel.For(len(p.tiles), &scratches, func(i int, s *scratch) error {
		d, err := s.decode(chunks[i])
		if err := cmp.Or(err, p.checkTile(i, d)); err != nil {
			return err
		}
		values := dst[p.tiles[i].From:p.tiles[i].To]
		if d.mantissas == nil {
			kernel.FromFixed(values, d.ints, math.Ldexp(float64(d.factor), d.exponent))
		}
		for k, m := range d.mantissas {
			values[k] = float32(math.Ldexp(float64(m), int(d.exponents[k])))
		}
		return nil
	})
}
