package packed

import "choir.example/internal/kernel"

// Conv is the shape of a convolution with stride 1 and a single group. Its input images are height
// × width × channels.
type Conv struct{ Height, Width, Channels, Filters, Kernel, Padding int }

const (
	tileSide  = 6 // side length of an input tile, in pixels
	points    = tileSide * tileSide
	bandTiles = 48 // number of tiles that are transformed and multiplied together
)

// step returns the side length of an output tile.
func (c Conv) step() int { return tileSide + 1 - c.Kernel }

// outputs converts the input's height or width (`axis`) to the output's height or width, in pixels.
// The `tiles` method gives the same output length in tiles, rounded up.
func (c Conv) outputs(axis int) int { return axis + 2*c.Padding - c.Kernel + 1 }
func (c Conv) tiles(axis int) int   { return (c.outputs(axis) + c.step() - 1) / c.step() }

// WinogradIsFaster reports whether Winograd's algorithm supports the convolution and is faster than
// computing it directly. The algorithm needs fewer multiplications, but its transformed weights are
// larger and take longer to read. It is therefore faster only if the image has enough tiles.
func (c Conv) WinogradIsFaster() bool {
	return (c.Kernel == 3 || c.Kernel == 5) && c.tiles(c.Height)*c.tiles(c.Width) >= 32 &&
		c.Channels%kernel.WinogradLanes == 0 && c.Filters%kernel.WinogradLanes == 0
}

// Winograd computes a convolution with Winograd's algorithm F(4×4, 3×3) or F(2×2, 5×5) (Lavin and
// Gray 2016, §4). It transforms tiles of 6×6 pixels, multiplies each of the 36 resulting points by
// a matrix, and transforms the result back. This takes 36 multiplications instead of 144 or 100.
// Rounding errors are relative to the largest values in a tile, and a single NaN or infinity
// corrupts the whole tile's output.
type Winograd struct {
	Conv
	tileRows, tileCols int // number of tiles down and across the image
	band               int // number of tile rows that are processed together
	weights            [points]Matrix
}

// NewWinograd transforms weights of shape kernel columns × kernel rows × channels × filters.
// c.WinogradIsFaster must be true.
func NewWinograd(c Conv, weights []float32) *Winograd {
	w := &Winograd{Conv: c, tileRows: c.tiles(c.Height), tileCols: c.tiles(c.Width)}
	w.band = min(w.tileRows, (bandTiles+w.tileCols-1)/w.tileCols)
	size, sum := c.Channels*c.Filters, make([]float64, c.Channels*c.Filters)
	for p := range w.weights {
		clear(sum)
		for tap := range c.Kernel * c.Kernel {
			factor := c.factor(p%tileSide, tap/c.Kernel) * c.factor(p/tileSide, tap%c.Kernel)
			for i, v := range weights[tap*size:][:size] {
				sum[i] += float64(factor * float64(v))
			}
		}
		rounded := make([]float32, size)
		for i, v := range sum {
			rounded[i] = float32(v)
		}
		w.weights[p] = NewMatrix(rounded, c.Channels, c.Filters)
	}
	return w
}

// factor returns one element of Winograd's filter transform matrix G. `point` is the index of an
// interpolation point p, and `tap` is a position in the kernel. The element is p^tap divided by the
// product of (p - q) over all other finite points q. The last point is infinity and is a special
// case.
func (c Conv) factor(point, tap int) float64 {
	if point == tileSide-1 {
		if tap == c.Kernel-1 {
			return 1
		}
		return 0
	}
	f := 1 / [...]float64{4, -6, -6, 24, 24}[point]
	for range tap {
		f *= [...]float64{0, 1, -1, 2, -2}[point]
	}
	return f
}

// line returns the width in pixels of the padded input that a row of tiles covers.
func (w *Winograd) line() int { return w.tileCols*w.step() + w.Kernel - 1 }

// plane returns the distance between two consecutive matrices (planes) in a work buffer. The buffer
// has one matrix for each of the 36 points of a transformed tile. Each matrix has a row of n values
// for every tile that is being processed. The distance includes one extra cache line, so that the
// matrices map to different cache sets.
func (w *Winograd) plane(n int) int { return w.band*w.tileCols*n + 16 }

// strip returns the size of a buffer for the pixels that one row of tiles covers.
func (w *Winograd) strip() int { return tileSide * w.line() * max(w.Channels, w.Filters) }

// WorkLen returns the number of float32 values of temporary memory that Convolve needs.
func (w *Winograd) WorkLen() int {
	return 2*w.strip() + points*(w.plane(w.Channels)+w.plane(w.Filters))
}

// Convolve computes dst = act(conv(image) + bias). work must hold WorkLen values.
func (w *Winograd) Convolve(dst, image, work []float32, e kernel.Epilogue) {
	from, to := w.plane(w.Channels), w.plane(w.Filters)
	strips, in, out := work[:2*w.strip()], work[2*w.strip():], work[2*w.strip()+points*from:]
	for top := 0; top < w.tileRows; top += w.band {
		rows := min(w.band, w.tileRows-top)
		for i := range rows {
			w.transform(in[i*w.tileCols*w.Channels:], image, strips, top+i)
		}
		for p := range w.weights {
			var bias kernel.Epilogue
			// Add the bias to the transformed tile at position (1, 1). The output transform adds
			// this position exactly once to every output pixel of the tile, so each pixel receives
			// the bias.
			if p == tileSide+1 {
				bias.Bias = e.Bias
			}
			w.weights[p].MultiplyRows(out[p*to:], in[p*from:], rows*w.tileCols, bias)
		}
		for i := range rows {
			w.transformBack(dst, out[i*w.tileCols*w.Filters:], strips, top+i, e.Activation)
		}
	}
}

// transform applies the input transform to one row of tiles, first along the columns and then along
// the rows.
func (w *Winograd) transform(dst, image, strips []float32, row int) {
	n, line, plane := w.Channels, w.line()*w.Channels, w.plane(w.Channels)
	padded, half := strips[:tileSide*line], strips[w.strip():]
	for i := range tileSide {
		to, y := padded[i*line:][:line], row*w.step()+i-w.Padding
		if y >= 0 && y < w.Height {
			clear(to[:w.Padding*n])
			to = to[w.Padding*n:]
			to = to[copy(to, image[y*w.Width*n:][:w.Width*n]):]
		}
		clear(to)
	}
	kernel.Winograd(kernel.Grid{Data: half, Column: line}, kernel.Grid{Data: padded, Column: line},
		1, tileSide, line)
	for i := range tileSide {
		kernel.Winograd(kernel.Grid{Data: dst[i*tileSide*plane:], Row: n, Column: plane},
			kernel.Grid{Data: half[i*line:], Row: w.step() * n, Column: n}, w.tileCols, tileSide, n)
	}
}

// transformBack applies the output transform to one row of tiles, and writes the outputs that lie
// within the image.
func (w *Winograd) transformBack(dst, src, strips []float32, row int, act kernel.Activation) {
	n, step, plane := w.Filters, w.step(), w.plane(w.Filters)
	line, half, whole := w.tileCols*step*n, strips, strips[w.strip():]
	for i := range tileSide {
		kernel.Winograd(kernel.Grid{Data: half[i*line:], Row: step * n, Column: n},
			kernel.Grid{Data: src[i*tileSide*plane:], Row: n, Column: plane}, w.tileCols, step, n)
	}
	kernel.Winograd(kernel.Grid{Data: whole, Column: line}, kernel.Grid{Data: half, Column: line},
		1, step, line)
	width := w.outputs(w.Width) * n
	for i := range min(step, w.outputs(w.Height)-row*step) {
		kernel.Activate(dst[(row*step+i)*width:][:width], whole[i*line:][:width], act)
	}
}

// WinogradBytes returns the size in bytes of the transformed filters.
func (c Conv) WinogradBytes() int64 { return 4 * tileSide * tileSide * int64(c.Channels*c.Filters) }
