package secagg

import (
	"context"
	"crypto/cipher"
	"fmt"
	"math/bits"
	"slices"

	"choir.example/internal/platform/parallel"
)

// A tile is a section with key streams of its own, so tiles can be masked on all cores. Its masks
// are added to the packed values, and thus take exactly as many bits of key stream as the values
// have. All tiles share their checksum coefficients, and each multiplies its checksum by a factor
// of its own.

// MaxTile is the maximum number of values in a section that is a tile.
const MaxTile = 1 << 14

// tile is the position of a tile in a layout.
type tile struct {
	Section
	index    int // in Layout.Sections
	from, to int // the tile's byte range in the packed data
}

func (l Layout) tiles() (all []tile) {
	at := 0
	for i, s := range l.Sections {
		if s.Tile && s.Length > 0 {
			all = append(all, tile{s, i, at, at + s.size()})
		}
		at += s.size()
	}
	return all
}

// tileScratch holds the buffers for masking one tile.
type tileScratch struct {
	numbers [MaxTile]int64
	stream  [8 * chunkLength]byte
	tops    topsByWidth
}

var tileScratches parallel.Pool[tileScratch]

// maskTiles writes the masked tiles of an input to data, and returns their checksum.
func (v *View) maskTiles(data []byte, masks []mask, in Input) (check uint64, _ error) {
	tiles := v.layout.tiles()
	checker := v.newTileChecker(tiles)
	err := parallel.For(len(tiles), &tileScratches, func(i int, s *tileScratch) error {
		t := tiles[i]
		numbers := s.numbers[:t.Length]
		defer clear(numbers)
		if err := in(t.index, 0, numbers); err != nil {
			return err
		}
		if !t.Modular && !t.fits(numbers) {
			return fmt.Errorf("a value in section %d does not fit in %d bits", t.index, t.Bits)
		}
		checker.add(i, numbers)
		t.pack(data[t.from:t.to], numbers)
		s.applyMasks(t, data[t.from:t.to], masks)
		return nil
	})
	return checker.total(), err
}

// unmaskTiles writes the tiles of a masked sum to data with the masks applied, and returns their
// checksum.
func (v *View) unmaskTiles(
	ctx context.Context, data, masked []byte, masks []mask,
) (check uint64, _ error) {
	tiles := v.layout.tiles()
	checker := v.newTileChecker(tiles)
	err := parallel.For(len(tiles), &tileScratches, func(i int, s *tileScratch) error {
		t := tiles[i]
		packed := data[t.from:t.to]
		copy(packed, masked[t.from:t.to])
		s.applyMasks(t, packed, masks)
		numbers := s.numbers[:t.Length]
		defer clear(numbers)
		t.unpack(numbers, packed, 0)
		checker.add(i, numbers)
		return ctx.Err()
	})
	return checker.total(), err
}

// applyMasks adds or subtracts each mask's key stream, read as packed values.
func (s *tileScratch) applyMasks(t tile, packed []byte, masks []mask) {
	c := chunk{Section: t.Section}
	c.Length = chunkLength
	tops := s.tops.of(c)
	defer clear(s.stream[:c.size()])
	for _, m := range masks {
		stream := m.streams(1 + uint64(t.index))
		for part := range slices.Chunk(packed, c.size()) {
			stream.XORKeyStream(s.stream[:len(part)], zeros[:len(part)])
			if m.subtract {
				subPacked(part, s.stream[:], tops[:len(part)/8])
			} else {
				addPacked(part, s.stream[:], tops[:len(part)/8])
			}
		}
	}
	t.trim(packed)
}

// tileChecker computes the checksum of an input's tiles. Different tiles may be added concurrently.
type tileChecker struct {
	coefficients []uint64
	// words holds each tile's factor, and after add its checksum.
	words []uint64
}

func (v *View) newTileChecker(tiles []tile) *tileChecker {
	longest := 0
	for _, t := range tiles {
		longest = max(longest, t.Length)
	}
	key := digest("check", v.digest[:])
	streams := v.layout.Cipher.streams(key[:])
	return &tileChecker{coefficients(streams(1), longest), coefficients(streams(2), len(tiles))}
}

// coefficients returns n pseudorandom numbers from 1 to 2^60.
func coefficients(stream cipher.Stream, n int) []uint64 {
	b := make([]byte, 8*n)
	stream.XORKeyStream(b, b)
	all := make([]uint64, n)
	for i := range all {
		all[i] = le.Uint64(b[8*i:])>>4 + 1
	}
	return all
}

// add computes the checksum of tile i, whose values are signed.
func (c *tileChecker) add(i int, numbers []int64) {
	var low, middle, high, carry uint64
	for k, r := range c.coefficients[:len(numbers)] {
		x := numbers[k]
		hi, lo := bits.Mul64(r, uint64(x))
		hi += (prime - r) & uint64(x>>63) // see checker.add
		low, carry = bits.Add64(low, lo, 0)
		middle, carry = bits.Add64(middle, hi, carry)
		high += carry
	}
	c.words[i] = reduce(bits.Mul64(c.words[i], reduce(reduce(high, middle), low)))
}

func (c *tileChecker) total() (word uint64) {
	for _, w := range c.words {
		word = addCheck(word, w, false)
	}
	return word
}
