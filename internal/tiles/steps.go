package tiles

import (
	"crypto/sha256"
	"encoding/binary"
	"math"

	"choir.example/internal/platform/parallel"
)

// maxLevelFall limits how far a tile's level falls from one round to the next. Without it, one
// round of unusually small updates would make the next round's sum overflow. A rise is limited by
// the lane's range.
const maxLevelFall = 2

// Sizes holds the root mean square of each tile in one typical update. It is estimated from
// unmasked sums alone.
type Sizes []float64

// Observe returns the larger of the given sizes, which may be nil, and those in one group's sum.
// weights holds the weights of the nodes in that sum.
func (sizes Sizes) Observe(sum *Sum, weights []uint64) Sizes {
	if sizes == nil {
		sizes = make(Sizes, len(sum.totals))
	}
	growth := sumGrowth(weights)
	_ = parallel.For(len(sizes), &scratches, func(i int, s *scratch) error {
		t := &sum.totals[i]
		var rms float64
		switch {
		case t.wides != nil:
			x := s.doubles[:t.length]
			t.mean(1, x)
			rms = RMS(x)
		case t.top > 0:
			rms = math.Ldexp(RMS(t.ints), t.exponent)
		}
		sizes[i] = max(sizes[i], rms/growth)
		return nil
	})
	return sizes
}

// Next returns the plan for the masked round after this one, whose sums had the given sizes. If
// rotates is true, that round compresses the tiles of a compressible model.
//
// A tile's level is the larger of its own size and its tensor's, because the rows of an embedding
// that change differ from round to round. Only the tiles that changed count towards the tensor's
// size. A tensor that did not change gets no level, and thus wide lanes.
func (p *Plan) Next(sizes Sizes, rotates bool) *Plan {
	next := p.Widened(0)
	if p.Rounded() == 0 {
		return next
	}
	next.rotates = rotates && p.compressible
	salt := []byte("choir/tile-steps/v1")
	for vector := range p.vectors {
		own := sizes[vector*len(p.tiles):][:len(p.tiles)]
		whole := sizeOfChanged(p.tiles, own)
		for _, tensor := range p.tensors() {
			floor := sizeOfChanged(tensor, own)
			for k, t := range tensor {
				size := max(own[k], floor)
				// The size of a few values says little about their next one. The tensors of a built-in
				// network have like scales, so the whole model stands in.
				if !p.own && t.Len() < minRotated {
					size = max(size, whole)
				}
				level := int32(noLevel)
				if size > 0 && !t.Exact {
					level = max(levelOf(size), p.level(len(next.levels))-maxLevelFall)
				}
				next.levels = append(next.levels, level)
				salt = binary.LittleEndian.AppendUint64(salt, math.Float64bits(own[k]))
			}
			own = own[len(tensor):]
		}
	}
	digest := sha256.Sum256(salt)
	copy(next.salt[:], digest[:])
	return next
}

// sizeOfChanged returns the root mean square over the tiles that are not zero. sizes starts with
// the size of the first tile.
func sizeOfChanged(tiles []Tile, sizes Sizes) float64 {
	var squares, count float64
	for k, t := range tiles {
		if sizes[k] > 0 {
			squares += float64(square(sizes[k]) * float64(t.Len()))
			count += float64(t.Len())
		}
	}
	return math.Sqrt(squares / max(count, 1))
}
