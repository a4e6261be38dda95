package kernel

// Panels is a matrix stored in a cache-friendly layout for repeated multiplication. It is split
// into panels of a few columns, and each panel is contiguous in memory.
//
// The layout helps because multiplication kernels read down the columns of the right-hand matrix.
// In a wide row-major matrix, each read would touch a different memory page. With rows of 1,024
// floats, all reads would also map to the same cache set.
type Panels struct {
	data     []float32
	k, n     int
	backward bool // true if matrix multiplication reads the panels from last to first
}

// Reversed returns the same matrix, except that multiplications read its panels in the opposite
// order. The results are bit-identical. A caller can alternate between the two orders, so that each
// multiplication starts with the panels that are still in the CPU cache.
func (b Panels) Reversed() Panels {
	b.backward = !b.backward
	return b
}

// panelWidth returns the number of columns in one panel of a Panels matrix. If assembly kernels are
// in use, this is the width of the kernel that processes the most rows at a time. The pure Go
// implementation uses wider panels, because it is faster with long rows.
func panelWidth() int {
	if active.width == 1 {
		return 256
	}
	return max(16, 2*active.width)
}

// panelRows is the minimum number of rows for which a product uses the specialised kernel
// path.panel. That kernel needs at least two groups of four rows.
const panelRows = 8

// PanelsOf copies the k×n matrix b into buffer in panel layout. buffer must hold k·n floats.
func PanelsOf(buffer []float32, b Matrix, k, n int) Panels {
	b.checkLength("b", k, n)
	p, width := Panels{data: buffer[:k*n], k: k, n: n}, panelWidth()
	whole := n / width * width
	const tall = 8 // number of rows of b that each call to Move copies
	for l := 0; l < k && whole > 0; l += tall {
		Move(Grid{p.data[l*width:], k * width, width}, Grid{b.Data[l*b.Stride:], width, b.Stride},
			n/width, min(tall, k-l), width, false)
	}
	for l := 0; l < k && whole < n; l++ {
		copy(p.data[whole*k+l*(n-whole):][:n-whole], b.Data[l*b.Stride+whole:])
	}
	return p
}

// PanelsOfTransposed copies the transpose of the n×k matrix b into buffer in panel layout. buffer
// must hold k·n floats.
func PanelsOfTransposed(buffer []float32, b Matrix, k, n int) Panels {
	b.checkLength("b", n, k)
	p, width := Panels{data: buffer[:k*n], k: k, n: n}, panelWidth()
	for j := 0; j < n && k > 0; j += width {
		cols := min(width, n-j)
		Transpose(Matrix{p.data[j*k:], cols}, Matrix{b.Data[j*b.Stride:], b.Stride}, cols, k)
	}
	return p
}

// Product computes dst = act(beta·dst + alpha·a·b + bias), where dst is m×n and a is m×k.
func (b Panels) Product(dst, a Matrix, m int, alpha float32, e Epilogue) {
	if m == 0 || b.n == 0 {
		return
	}
	dst.checkWritable("dst", m, b.n)
	a.checkLength("a", m, b.k)
	p := product{dstStride: dst.Stride, aRow: a.Stride, aCol: 1, k: b.k, alpha: alpha,
		add: dst.scale(m, b.n, e.Beta), relu: e.Activation == ReLU}
	const near = 1 << 15 // number of floats of matrix a that can stay in the L2 cache
	tall, width := max(1, near/max(b.k, 1)/MaxEvenRows)*MaxEvenRows, panelWidth()
	for i := 0; i < m; i += tall {
		p.m = min(tall, m-i)
		if b.k > 0 {
			p.a = a.Data[i*a.Stride:]
		}
		for at := 0; at < b.n; at += width {
			j, next := at, min(at+width, b.n)
			if b.backward {
				j = (b.n-1)/width*width - at
				next = max(j-width, 0)
			}
			p.n = min(width, b.n-j)
			p.dst, p.b, p.bStride = dst.Data[i*dst.Stride+j:], b.data[j*b.k:], p.n
			if e.Bias != nil {
				p.bias = e.Bias[j:][:p.n]
			}
			if active.panel != nil && p.n == width && p.m >= panelRows && p.k > 0 {
				active.panel(p, b.data[next*b.k:])
			} else {
				active.product(p)
			}
		}
	}
	dst.activate(m, b.n, e.Activation)
}

// Products calls the package-level function Products with these panels as the right-hand matrix,
// and with alpha set to 1.
func (b Panels) Products(r Repeat, dst Matrix, a Strided, m int, e Epilogue) {
	for j, width, part := 0, panelWidth(), e; j < b.n; j += width {
		n := min(width, b.n-j)
		if e.Bias != nil {
			part.Bias = e.Bias[j:]
		}
		Products(r, Matrix{dst.Data[j:], dst.Stride}, a, Matrix{b.data[j*b.k:], n}, m, n, b.k, 1, part)
	}
}

// DeepTNScratch returns the length of the scratch buffer that DeepTN needs.
func DeepTNScratch(m, n, k int) int { return min(k, panelDepth) * (m + n) }

// DeepTN is like TN but optimised for a large k, such as all time steps of a batch of sequences. It
// first copies blocks of a and b into the order in which tile kernels read them.
func DeepTN(dst, a, b Matrix, m, n, k int, alpha, beta float32, scratch []float32) {
	// If the result is small or k is 0, copying the inputs into a faster layout is not worthwhile.
	if min(m, n) < 4*EvenRows || k == 0 {
		TN(dst, a, b, m, n, k, alpha, beta)
		return
	}
	a.checkLength("a", k, m)
	b.checkLength("b", k, n)
	parts := (k + panelDepth - 1) / panelDepth
	for l, limit := 0, (k+parts-1)/parts; l < k; l += limit {
		depth := min(limit, k-l)
		at := Matrix{scratch[n*depth:][:m*depth], depth}
		Transpose(at, Matrix{a.Data[l*a.Stride:], a.Stride}, depth, m)
		panels := PanelsOf(scratch, Matrix{b.Data[l*b.Stride:], b.Stride}, depth, n)
		panels.Product(dst, at, m, alpha, Epilogue{Beta: beta})
		beta = 1
	}
}
