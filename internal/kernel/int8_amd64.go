package kernel

// The AVX2 instruction for int8 products multiplies unsigned bytes by signed bytes, and adds pairs
// of products in 16 bits. These additions can saturate. The constants name three variants (forms)
// of the kernel, each of which avoids saturation in a different way, so that the sums are exact.
const (
	// formSigned accepts any inputs. It makes each negative input positive, and negates the
	// corresponding weight to compensate.
	formSigned   = iota
	formUnsigned // needs inputs from 0 to 127, such as the outputs of a ReLU
	formNarrow   // needs weights from QuantiseNarrow; 128 is added to each input
)

// stripesCall holds the arguments of an AVX2 kernel for int8 matrix products. The kernel multiplies
// equally sized groups of input rows (stripes) by the packed weights of up to 16 outputs (one
// panel). Strides and distances are in bytes.
type stripesCall = struct {
	dst       *int32
	dstStride int
	a         *int8
	aStride   int
	weights   *int32 // start of the packed weights, whose first row holds correction terms
	stripes   int
	columns   int // number of outputs to store, if they fill less than one vector

	// While the kernel works on one block of packed weights, it prefetches the following block.
	// `next` is the distance in bytes from `weights` to that block. `ahead` is the number of bytes
	// by which the prefetch address advances for every eight inputs.
	next, ahead int

	// These fields convert the integer sums to float32. If they are nil, the kernel stores the
	// integer sums.
	rowScales, scales, bias *float32
	low, high               float32
}

const stripeRows = 4

// productInt8AVX2 computes an int8 matrix product with AVX2. It multiplies all input rows by one
// block of packed weights before it moves to the next block.
func productInt8AVX2(p int8Product) {
	tiles := &stripesInt8AVX2[p.prepareAVX2()]
	stride, whole, left := Int8Stride(p.k), p.m/stripeRows, p.m%stripeRows
	c := stripesCall{dstStride: 4 * p.dstStride, aStride: stride, next: 4 * panelWords(p.k),
		low: p.low, high: p.high}
	// The kernel prefetches the next block of weights while it multiplies by the current one. It
	// processes the input rows in groups of four. Choose the prefetch step so that the prefetching
	// is spread across all complete groups.
	ahead := min(64, 128/max(whole, 1)+1)
	for j := 0; j < p.n; j += c.columns {
		var width int
		width, c.columns = widthAVX2(p.n - j)
		c.weights = &p.panel(j)[j%panelOutputs]
		if p.scales != nil {
			c.scales, c.bias = &p.scales[j], &p.bias[j]
		}
		if whole > 0 {
			c.stripes, c.ahead = whole, ahead
			tiles[stripeRows-1][width](p.from(&c, 0, j))
		}
		if left > 0 {
			c.stripes, c.ahead = 1, 0
			tiles[left-1][width](p.from(&c, p.m-left, j))
		}
	}
}

// prepareAVX2 selects the fastest variant of the AVX2 kernel (formSigned, formUnsigned or
// formNarrow) that computes the product exactly. For formNarrow, it adds 128 to each input in
// place.
func (p *int8Product) prepareAVX2() (form int) {
	whole := len(p.a) &^ 31
	if p.narrow {
		flipSignsAVX2(p.a[:whole])
		for i := whole; i < len(p.a); i++ {
			p.a[i] ^= -128
		}
		return formNarrow
	}
	signs := signs8AVX2(p.a[:whole])
	for _, v := range p.a[whole:] {
		signs |= int(v >> 7)
	}
	if signs != 0 {
		return formSigned
	}
	return formUnsigned
}

// widthAVX2 selects the kernel for the given number of remaining output columns. It returns the
// kernel's index in the last dimension of stripesInt8AVX2, and the number of columns that the
// kernel computes.
func widthAVX2(left int) (width, columns int) {
	switch {
	case left >= 16:
		return 2, 16
	case left >= 8:
		return 1, 8
	}
	return 0, left
}

// from updates the kernel arguments c to start at row i and column j, and returns a copy of them.
func (p *int8Product) from(c *stripesCall, i, j int) stripesCall {
	c.dst, c.a = &p.dst[i*p.dstStride+j], &p.a[i*c.aStride]
	if p.scales != nil {
		c.rowScales = &p.rowScales[i]
	}
	return *c
}

// tileInt8 is an AVX-512 VNNI kernel that computes a few rows of ProductInt8. Each of its vectors
// covers 16 outputs. Strides are in bytes, and k is the number of groups of four inputs. `count` is
// the number of output columns; only the kernels for a partial vector read it.
type tileInt8 func(dst *int32, dstStride int, a *int8, aRow int, packed *int32, panelStride int, k,
	count int)

// productInt8VNNI computes an int8 matrix product with AVX-512 VNNI instructions. It computes 64
// outputs at a time for all rows, and then the remaining outputs in groups of up to 16.
func productInt8VNNI(p int8Product) {
	tiles, stride := tilesInt8AVX512, Int8Stride(p.k)
	for j, w := 0, len(tiles[0])-1; j < p.n; {
		columns := [...]int{p.n - j, panelOutputs, 4 * panelOutputs}[w]
		if columns > p.n-j {
			w--
			continue
		}
		for i := 0; i < p.m; i += len(tiles) {
			tiles[min(len(tiles), p.m-i)-1][w](&p.dst[i*p.dstStride+j], 4*p.dstStride, &p.a[i*stride],
				stride, &p.panel(j)[0], 4*panelWords(p.k), stride/4, columns)
		}
		j += columns
	}
}
