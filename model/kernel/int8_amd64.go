package kernel

// AVX2 multiplies unsigned bytes by signed bytes and adds pairs of products in 16 bits, with
// saturation. Each of these tile forms avoids saturation in a different way, so that the sums are
// exact.
const (
	formSigned   = iota // transfers the sign of each input to its weights
	formUnsigned        // for inputs from 0 to 127, as after ReLU
	formNarrow          // for weights from QuantiseNarrow and inputs offset by 128
)

// stripesCall holds the arguments of an AVX2 int8 tile kernel. The kernel multiplies stripes
// (groups of rows) of equal height by one panel, or by half a panel. Distances are in bytes.
type stripesCall = struct {
	dst       *int32
	dstStride int
	a         *int8
	aStride   int
	weights   *int32 // points to the panel's row of corrections
	stripes   int
	columns   int // number of columns, for a masked tile

	// These fields control prefetching. next is the distance in bytes from weights to the following
	// panel. ahead is the number of bytes by which the prefetch address advances for every eight
	// inputs.
	next, ahead int

	rowScales, scales, bias *float32 // if nil, the kernel stores integers
	low, high               float32
}

const stripeRows = 4

// productInt8AVX2 multiplies all rows by each panel in turn.
func productInt8AVX2(p int8Product) {
	tiles := &stripesInt8AVX2[p.prepareAVX2()]
	stride, whole, left := Int8Stride(p.k), p.m/stripeRows, p.m%stripeRows
	c := stripesCall{dstStride: 4 * p.dstStride, aStride: stride, next: 4 * panelWords(p.k),
		low: p.low, high: p.high}
	ahead := min(64, 128/max(whole, 1)+1) // spread the next panel's prefetch over all full stripes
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

// prepareAVX2 returns the fastest tile form (formSigned, formUnsigned or formNarrow) that computes
// the product exactly. It modifies the inputs if that form requires it.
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

// widthAVX2 selects the tile width for the given number of remaining columns. It returns the index
// of that width and the number of columns that the tile computes.
func widthAVX2(left int) (width, columns int) {
	switch {
	case left >= 16:
		return 2, 16
	case left >= 8:
		return 1, 8
	}
	return 0, left
}

// from returns the arguments for a kernel call that starts at row i and column j.
func (p *int8Product) from(c *stripesCall, i, j int) stripesCall {
	c.dst, c.a = &p.dst[i*p.dstStride+j], &p.a[i*c.aStride]
	if p.scales != nil {
		c.rowScales = &p.rowScales[i]
	}
	return *c
}

// tileInt8 is a VNNI kernel that computes a few rows of ProductInt8; compare the type tile. Each
// vector covers one panel. Strides are in bytes, and k is in 32-bit words. count is the number of
// columns, and is read only by masked tiles.
type tileInt8 func(dst *int32, dstStride int, a *int8, aRow int, packed *int32, panelStride int, k,
	count int)

// productInt8VNNI multiplies all rows by four panels at a time, and then by each remaining panel.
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
