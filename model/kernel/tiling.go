//go:build amd64 || arm64

package kernel

// boolToInt converts a flag to 0 or 1, to pass it to assembly.
func boolToInt(flag bool) int {
	if flag {
		return 1
	}
	return 0
}

// tiledDots returns an implementation of AddDots that uses tiles of rows × 4 dot products. An
// incomplete tile at the end repeats the last row. Each row is converted to float64 once and padded
// with zeros to whole vectors.
func tiledDots(
	widen func([]float64, []int32), tile func(dst *[16]int64, a, b *[4]*float64, n int), rows int,
) func([]int64, [][]int32, []float64) {
	return func(dst []int64, x [][]int32, scratch []float64) {
		const stride = DotColumns + dotPadding
		n := len(x[0])
		whole, padded := n&^(dotPadding-1), (n+dotPadding-1)&^(dotPadding-1)
		for i, q := range x {
			row := scratch[i*stride:][:padded]
			widen(row[:whole], q[:whole])
			clear(row[whole:])
			for k := whole; k < n; k++ {
				row[k] = float64(q[k])
			}
		}
		from := func(first int) (p [4]*float64) {
			for i := range p {
				p[i] = &scratch[min(first+i, len(x)-1)*stride]
			}
			return p
		}
		var out [16]int64
		for i := 0; i < len(x); i += rows {
			a := from(i)
			for j := 0; j < i+rows && j < len(x); j += 4 {
				b := from(j)
				tile(&out, &a, &b, padded)
				for k := i; k < min(i+rows, len(x)); k++ {
					to := dst[k*len(x)+j : k*len(x)+min(j+4, k+1, len(x))]
					for l := range to {
						to[l] += out[4*(k-i)+l]
					}
				}
			}
		}
	}
}

// strided wraps an assembly transpose, converting strides from elements to bytes.
func strided(
	t func(dst *float32, dstStride int, src *float32, srcStride, rows, cols int),
) func([]float32, int, []float32, int, int, int) {
	return func(dst []float32, dstStride int, src []float32, srcStride, rows, cols int) {
		if rows > 0 && cols > 0 {
			t(&dst[0], 4*dstStride, &src[0], 4*srcStride, rows, cols)
		}
	}
}

// tile is a kernel that computes a few rows of a product. For an unmasked kernel, the count
// argument is the number of adjacent tiles to compute. A masked kernel computes one tile, and count
// is the number of lanes to use in its last vector.
//
// The columns of a are read in blocks of k columns each. The jump argument is the distance in a
// from the end of one block to the start of the next. Strides and jump are in bytes.
type tile func(dst *float32, dstStride int, a *float32, aRow, aCol int, b *float32, bStride int, k,
	blocks, jump, count int, alpha float32, bias *float32, flags int)

// Flags of a tile kernel.
const (
	flagAdd   = 1 // add to the existing contents of dst
	flagScale = 2 // multiply by alpha; implied by flagAdd
	flagReLU  = 4
	flagBias  = 8
)

// flags returns the flags of the product's tiles.
func (p *product) flags() int {
	flags := 0
	if p.add {
		flags |= flagAdd
	}
	if p.alpha != 1 {
		flags |= flagScale
	}
	if p.relu {
		flags |= flagReLU
	}
	if p.bias != nil {
		flags |= flagBias
	}
	return flags
}

// fullVectors gives the number of unmasked vectors for each of the six tile widths in the tile
// table. The widths at indices 0 and 2 also have one masked vector.
var fullVectors = [6]int{0, 1, 1, 2, 4, 8}

// masked reports whether the tile at index w has a masked vector.
func masked(w int) bool { return w == 0 || w == 2 }

// tiled computes the product with tile kernels whose vectors hold width floats. b is read in place
// and never packed. It is processed in blocks of maxDepth × maxBlock/maxDepth elements, which stay
// in the L2 cache while all rows are multiplied by them. Each kernel call takes far less than 100
// µs.
func (p *product) tiled(tiles [][6]tile, width int) {
	if p.k == 0 {
		productGo(*p)
		return
	}
	for i := 1; i < p.repeat.Times; i++ {
		p.once(tiles, width)
		p.dst, p.a = p.dst[p.repeat.Dst:], p.a[p.repeat.A:]
	}
	p.once(tiles, width)
}

const maxDepth, maxBlock = 256, 1 << 17 // in floats

// once computes a single product, ignoring p.repeat. If the column blocks of a are longer than
// maxDepth, it handles one block at a time.
func (p *product) once(tiles [][6]tile, width int) {
	block, blocks := p.blocks()
	if blocks == 1 || block <= maxDepth {
		p.cut(tiles, width)
		return
	}
	for l := 0; l < p.k; l += block {
		part := *p
		part.a, part.b, part.k, part.add = p.a[l/block*p.jump:], p.b[l*p.bStride:], block, p.add || l > 0
		if l+block < p.k {
			part.bias, part.relu = nil, false
		}
		part.cut(tiles, width)
	}
}

// cut splits a product along k and n into parts that fit in the cache. If a has several column
// blocks, no block is split between parts.
func (p *product) cut(tiles [][6]tile, width int) {
	if p.k <= maxDepth && p.n <= maxBlock/maxDepth {
		p.rows(tiles, width)
		return
	}
	block, blocks := p.blocks()
	unit := 1 // each part's depth is a multiple of unit
	if blocks > 1 {
		unit = block
	}
	limit := maxDepth
	if blocks == 1 && p.m > 2 && p.m <= MaxEvenRows && p.k*p.n > 4*maxBlock && p.n >= 256 {
		limit = 16 // b is not cached, and the prefetcher tracks only a few rows at a time
	}
	parts := (p.k + limit - 1) / limit
	depth := (p.k/unit + parts - 1) / parts * unit
	cols := max(maxBlock/depth&^63, 64)
	for l := 0; l < p.k; l += depth {
		for j := 0; j < p.n; j += cols {
			part := *p
			part.a, part.b, part.dst = p.a[l/block*p.jump+l%block*p.aCol:], p.b[l*p.bStride+j:], p.dst[j:]
			part.k, part.n = min(depth, p.k-l), min(cols, p.n-j)
			part.block = min(block, part.k)
			part.add = p.add || l > 0
			if l+depth < p.k {
				part.bias, part.relu = nil, false
			} else if p.bias != nil {
				part.bias = p.bias[j:]
			}
			part.rows(tiles, width)
		}
	}
}

// shallowDepth is the largest k for which tile kernels are selected once for several stripes
// (groups of rows). If k is this small, as in the gradient of a small batch, selecting them again
// for each stripe would take a tenth of the total time.
const shallowDepth = 64

// rows splits the product's rows into as few stripes (groups of rows) as possible, with similar
// heights, and computes them.
func (p *product) rows(tiles [][6]tile, width int) {
	if p.m <= len(tiles) {
		p.stripes(&tiles[p.m-1], width, 0, p.m, 1)
		return
	}
	stripes := (p.m + len(tiles) - 1) / len(tiles)
	for i := 0; i < p.m; {
		rows := (p.m - i + stripes - 1) / stripes
		times := 1
		if p.k <= shallowDepth {
			times = min(8, p.m-i-(rows-1)*stripes) // combine only stripes of equal height
		}
		p.stripes(&tiles[rows-1], width, i, rows, times)
		i += rows * times
		stripes -= times
	}
}

// stripes computes consecutive stripes (groups of rows) of equal height. The first argument is the
// starting row, and times is the number of stripes. It uses the widest tile that fits, and a masked
// tile for the last columns.
func (p *product) stripes(tiles *[6]tile, width, first, height, times int) {
	flags := p.flags()
	var bias *float32
	block, blocks := p.blocks()
	for j, w := 0, len(tiles)-1; j < p.n; {
		left, lanes := p.n-j, fullVectors[w]*width
		if left < lanes || masked(w) && left == lanes || tiles[w] == nil {
			w--
			continue
		}
		count, next := left-lanes, p.n
		if !masked(w) {
			count = left / lanes
			next = j + count*lanes
		}
		if p.bias != nil {
			bias = &p.bias[j]
		}
		for i := first; i < first+times*height; i += height {
			tiles[w](&p.dst[i*p.dstStride+j], 4*p.dstStride, &p.a[i*p.aRow], 4*p.aRow, 4*p.aCol, &p.b[j],
				4*p.bStride, block, blocks, 4*(p.jump-block*p.aCol), count, p.alpha, bias, flags)
		}
		j = next
	}
}
