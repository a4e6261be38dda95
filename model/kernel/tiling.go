//go:build amd64 || arm64

package kernel

// boolToInt converts a flag for assembly.
func boolToInt(flag bool) int {
	if flag {
		return 1
	}
	return 0
}

// tiledDots computes dot products with tiles of rows by four. If rows are missing at the end, the
// last one is repeated. Each row is converted to float64 once, and filled up with zeros to whole
// vectors.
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

// strided adapts a transposition in assembly, which has strides in bytes.
func strided(
	t func(dst *float32, dstStride int, src *float32, srcStride, rows, cols int),
) func([]float32, int, []float32, int, int, int) {
	return func(dst []float32, dstStride int, src []float32, srcStride, rows, cols int) {
		if rows > 0 && cols > 0 {
			t(&dst[0], 4*dstStride, &src[0], 4*srcStride, rows, cols)
		}
	}
}

// tile computes a few rows of a product: count times the tile's width along them or, if masked,
// count columns. It sums over blocks of k products; jump leads from the end of a block in a to the
// next. Strides and jump are in bytes.
type tile func(dst *float32, dstStride int, a *float32, aRow, aCol int, b *float32, bStride int, k,
	blocks, jump, count int, alpha float32, bias *float32, flags int)

// Flags of a tile.
const (
	flagAdd   = 1 // add to the content of dst
	flagScale = 2 // multiply by alpha; flagAdd always does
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

// fullVectors is the number of whole vectors in the tiles at each index of a table's row. Those at
// 0 and 2 have an additional vector with a mask.
var fullVectors = [6]int{0, 1, 1, 2, 4, 8}

// masked reports whether the tile at index w has a masked vector.
func masked(w int) bool { return w == 0 || w == 2 }

// tiled computes the product with tiles of vectors of width columns. b is read in place, never
// packed: blocks of maxDepth by maxBlock/maxDepth elements of it stay in the second-level cache
// while all rows pass over them. Each call of a tile takes far less than 100 µs.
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

const maxDepth, maxBlock = 256, 1 << 17 // floats

// once computes one product, block by block if the blocks of a's columns are deep.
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

// cut divides a product into parts that are neither too deep nor too wide. If there are several
// blocks, each part has whole ones.
func (p *product) cut(tiles [][6]tile, width int) {
	if p.k <= maxDepth && p.n <= maxBlock/maxDepth {
		p.rows(tiles, width)
		return
	}
	block, blocks := p.blocks()
	unit := 1 // of depth
	if blocks > 1 {
		unit = block
	}
	limit := maxDepth
	if blocks == 1 && p.m > 2 && p.m <= MaxEvenRows && p.k*p.n > 4*maxBlock && p.n >= 256 {
		limit = 16 // b comes from far memory, which is fetched ahead for only a few rows at a time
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

// In a product of at most this depth, such as the gradient of a small batch, choosing a stripe's
// tiles would take a tenth of its time. So several stripes share one choice.
const shallowDepth = 64

// rows divides the product into as few stripes as possible, with similar numbers of rows.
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
			times = min(8, p.m-i-(rows-1)*stripes) // at most all that are as high
		}
		p.stripes(&tiles[rows-1], width, i, rows, times)
		i += rows * times
		stripes -= times
	}
}

// stripes computes some stripes of equal height from row first on: with the widest tile as far as
// possible, and the last columns with a mask.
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
