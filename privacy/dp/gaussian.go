package dp

import (
	"encoding/binary"
	"fmt"
	"math/bits"
)

// maxDeviation is the largest standard deviation that AddGaussian accepts.
const maxDeviation int64 = 1 << 31

// AddGaussian adds independent integer noise to each element of v. The probability of the noise
// value x is exactly proportional to exp(-x²/(2 deviation²)), and the tails are not truncated. This
// is the discrete Gaussian of Canonne, Kamath and Steinke (2020). The sampling algorithm differs
// from theirs, and is described at the `cover` type.
//
// The noise does not depend on v. However, the time needed to draw a sample depends on the sample's
// value, so do not let an adversary time individual samples.
//
// AddGaussian panics unless `deviation` is between 1 and maxDeviation. Using a different deviation
// instead would invalidate the privacy accounting.
func (s *Source) AddGaussian(v []int64, deviation int64) {
	if deviation < 1 || deviation > maxDeviation {
		panic(fmt.Sprintf("dp: deviation is %d; expected 1 to 2^31", deviation))
	}
	if s.cover == nil || s.cover.curve != gaussianCurve(deviation) {
		s.cover = newCover(gaussianCurve(deviation))
	}
	for len(v) > 0 {
		if x, ok := s.cover.try(s); ok {
			v[0] += x
			n := s.cover.addInner(v[1:], s.unread)
			v, s.unread = v[1+n:], s.unread[8*n:]
		}
	}
}

const (
	cellBits = 15
	cells    = 1 << cellBits
	// The sampler divides the Gaussian's tail into blocks, each as wide as 2^blockBits columns of
	// cells (see the `cover` type). A block is wider than one standard deviation.
	blockBits = 7
	tailStart = 6 // distance from the mean to the start of the tail, in standard deviations
)

// A cover is a set of disjoint cells of equal area. Together, the cells contain the whole region
// under the right half of a Gaussian curve. Rejection sampling picks a cell and then a point (x, y)
// in that cell, both uniformly at random. It accepts x if the point is under the curve. The
// probability of x is thus proportional to the curve's height at x.
//
// Cells are stacked in columns, and numbered in this order:
//
//   - Inner cells, about 97 %, lie wholly under the curve, so their points are always accepted.
//   - Edge cells may be crossed by the curve.
//   - One tail cell covers everything to the right of the columns. It is an infinite row of blocks,
//     each half as high as the previous one.
//   - The remaining numbers belong to no cell, and are rejected.
//
// The tail's blocks always reach above the curve. The first block is at least
// 2^-(cellBits+blockBits+1) = 2^-23 high, while the curve there is below exp(-18) < 2^-25. Further
// right, the curve falls faster than the blocks.
type cover struct {
	curve     gaussianCurve
	widthBits int    // each column of cells is 2^widthBits integers wide
	columns   uint64 // number of columns in which the cells are stacked
	// `levels` is the height of the Gaussian curve's peak, measured in cells. It is less than the
	// total number of cells.
	levels uint64
	inner  uint64 // number of cells that lie wholly under the curve
	// for each cell except the tail cell, the index of the column that contains it
	column [cells]uint16
	// level holds the vertical position of each edge cell (a cell that the curve may cross),
	// counted from the bottom of its column.
	level []uint16
}

func newCover(curve gaussianCurve) *cover {
	c := &cover{curve: curve, widthBits: max(bits.Len64(uint64(curve))-blockBits, 0)}
	c.columns = tailStart*uint64(curve)>>c.widthBits + 1
	low, high := make([]uint64, c.columns), make([]uint64, c.columns)
	var area uint64
	for i := range c.columns {
		_, high[i] = curve.bounds(i << c.widthBits)
		low[i], _ = curve.bounds((i+1)<<c.widthBits - 1)
		area += high[i]
	}
	// Choose the smallest cell height at which the fixed number of cells still covers the curve.
	// One cell is reserved for the tail. One more cell is reserved for each column, because column
	// heights are rounded up to whole cells.
	c.levels = (cells - c.columns - 1) << heightBits / area
	for i := range c.columns {
		for range low[i] * c.levels >> heightBits {
			c.column[c.inner] = uint16(i)
			c.inner++
		}
	}
	for i := range c.columns {
		for l := low[i] * c.levels >> heightBits; l <= high[i]*c.levels>>heightBits; l++ {
			c.column[int(c.inner)+len(c.level)] = uint16(i)
			c.level = append(c.level, uint16(l))
		}
	}
	return c
}

// try makes one attempt to draw Gaussian noise by rejection sampling. It uses a random 64-bit word
// to pick a point in one of c's cells. The lowest bits select the cell, and the next bits select
// the horizontal position in it. The highest bit gives the sign of the noise.
func (c *cover) try(s *Source) (noise int64, ok bool) {
	w := s.word()
	cell, tail := w%cells, c.inner+uint64(len(c.level))
	offset := w >> cellBits & (1<<c.widthBits - 1)
	x := uint64(c.column[cell])<<c.widthBits | offset
	switch {
	case cell < c.inner:
		ok = true
	case cell < tail:
		ok = c.curve.above(x, s.height(uint64(c.level[cell-c.inner]), c.levels, 0), s)
	case cell == tail:
		x, ok = c.tryTail(offset, s)
	}
	if int64(w) < 0 {
		// Zero can be drawn with either sign. Reject it when the sign is negative, or it would be
		// twice as likely as it should be.
		return -int64(x), ok && x != 0
	}
	return int64(x), ok
}

func (c *cover) tryTail(offset uint64, s *Source) (x uint64, ok bool) {
	var block uint64
	for s.word()&1 == 1 {
		block++
	}
	column := c.columns + block<<blockBits + s.word()%(1<<blockBits)
	x = column<<c.widthBits | offset
	return x, c.curve.above(x, s.height(0, c.levels, uint(block)+blockBits+1), s)
}

// addInner is the fast path of Gaussian sampling (see cover.try). It adds noise to successive
// elements of v, using 8 of the given random bytes for each. It stops at the first sample that
// might have to be rejected, and returns the number of elements to which it added noise.
func (c *cover) addInner(v []int64, random []byte) int {
	v = v[:min(len(v), len(random)/8)]
	inner, width := c.inner, uint64(1)<<c.widthBits
	for i := range v {
		w := binary.LittleEndian.Uint64(random[8*i : 8*i+8])
		x := int64(uint64(c.column[w%cells])*width | w>>cellBits&(width-1))
		if w%cells >= inner || x == 0 {
			return i
		}
		sign := int64(w) >> 63
		v[i] += (x ^ sign) - sign
	}
	return len(v)
}
