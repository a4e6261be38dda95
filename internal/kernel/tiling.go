//go:build amd64 || arm64

package kernel

// boolToInt converts a flag to 0 or 1, to pass it to assembly.
func boolToInt(flag bool) int {
	if flag {
		return 1
	}
	return 0
}

// tiledDots builds an implementation of AddDots from assembly kernels. The implementation converts
// each input row to float64 once, and pads the row with zeros to a whole number of SIMD vectors.
// Each call of the kernel `tile` computes a block of 4 × `rows` dot products. An incomplete final
// block is filled by repeating the last input row.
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

// tile is an assembly kernel that computes a small rectangle (a tile) of the matrix product a·b.
// The meaning of `count` depends on the kernel:
//
//   - If the tile's width is a whole number of SIMD vectors, `count` is the number of adjacent
//     tiles to compute.
//   - If the tile ends in a partial vector, `count` is the number of lanes used in that vector.
//     Only one tile is computed.
//
// Matrix a is read in blocks of k columns. `jump` is the gap between two blocks. The strides and
// `jump` are in bytes.
type tile func(dst *float32, dstStride int, a *float32, aRow, aCol int, b *float32, bStride int, k,
	blocks, jump, count int, alpha float32, bias *float32, flags int)

// These flags select the steps that a matrix product kernel applies before it stores its result.
const (
	flagAdd   = 1 // add to the existing contents of dst
	flagScale = 2 // multiply by alpha; implied by flagAdd
	flagReLU  = 4
	flagBias  = 8
)

// flags encodes the product's options (add, alpha, relu and bias) as flags for the assembly
// kernels.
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

// fullVectors gives the tile width of each of the six matrix product kernels, in complete SIMD
// vectors. The kernels at indices 0 and 2 also compute one partial vector.
var fullVectors = [6]int{0, 1, 1, 2, 4, 8}

// masked reports whether matrix product kernel w ends in a partly used SIMD vector, whose unused
// lanes must be masked. w is an index into fullVectors.
func masked(w int) bool { return w == 0 || w == 2 }

// tiled computes the matrix product a·b with the given assembly kernels. `width` is the number of
// floats in a SIMD vector.
//
// Matrix b is read in place, in pieces of maxDepth rows and maxBlock/maxDepth columns. Each piece
// stays in the L2 cache while all rows of matrix a are multiplied by it. A kernel call takes far
// less than 100 µs.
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

// A large matrix b is multiplied in pieces that fit in the cache. A piece has up to maxDepth rows
// and maxBlock floats.
const maxDepth, maxBlock = 256, 1 << 17

// once computes a single matrix product, ignoring the repetitions in p.repeat. The columns of the
// left matrix (p.a) may be grouped into blocks (see Strided). Blocks that are wider than maxDepth
// columns are multiplied one at a time.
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

// cut computes a large matrix product p.a × p.b in parts that fit in the cache. It splits p.b by
// rows and by columns. The columns of p.a may be grouped into blocks (see Strided), and such a
// block is never split between parts.
func (p *product) cut(tiles [][6]tile, width int) {
	if p.k <= maxDepth && p.n <= maxBlock/maxDepth {
		p.rows(tiles, width)
		return
	}
	block, blocks := p.blocks()
	unit := 1 // Matrix b may be split only at multiples of `unit` rows.
	if blocks > 1 {
		unit = block
	}
	limit := maxDepth
	if blocks == 1 && p.m > 2 && p.m <= MaxEvenRows && p.k*p.n > 4*maxBlock && p.n >= 256 {
		// Matrix b is too large for the cache. Read only 16 of its rows at a time, because the
		// processor's prefetcher can track only a few rows.
		limit = 16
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

// shallowDepth is the largest inner dimension k at which a matrix product counts as shallow. For
// example, computing the gradient of a small batch is a shallow product. For such a product, the
// assembly kernels are selected once for several groups of rows. Selecting them for every group
// would take a tenth of the running time.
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
			// Compute up to 8 groups of rows in one call, provided that they all have the same
			// height.
			times = min(8, p.m-i-(rows-1)*stripes)
		}
		p.stripes(&tiles[rows-1], width, i, rows, times)
		i += rows * times
		stripes -= times
	}
}

// stripes computes the rows [first, first+times·height) of the matrix product, in groups of equal
// height. For each range of columns it uses the widest assembly kernel that fits. Leftover columns
// use a kernel that masks the unused SIMD lanes.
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
