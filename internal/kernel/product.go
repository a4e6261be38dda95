package kernel

import "fmt"

// Activation selects the activation function that is applied to each element of a matrix product.
type Activation uint8

// The supported activations. All of them propagate NaN.
const (
	Identity Activation = iota
	ReLU
	Sigmoid
	Tanh
	ReLU6       // x clamped to [0, 6]
	HardSigmoid // x/6 + 1/2 clamped to [0, 1], as in PyTorch
)

// Matrix is a view of row-major data: element (i, j) is Data[i*Stride+j].
type Matrix struct {
	Data []float32
	// Stride is the distance between rows. It is at least the number of columns, except in a source
	// matrix with overlapping rows, such as the sliding windows of an image.
	Stride int
}

// Strided is a matrix view with arbitrary strides, whose columns are grouped into blocks. Element
// (i, j) is Data[i*Row+j%Block*Column+j/Block*Jump].
//
// It lets a convolution read the sliding windows of an image as a matrix without copying them. Each
// window is then one matrix row, with one block per column of pixels. Strided can also describe the
// transpose of that matrix, in which each window is one column.
type Strided struct {
	Data                     []float32
	Row, Column, Block, Jump int
}

// Epilogue holds the operations that are applied to a product before it is stored: dst =
// act(beta·dst + a·b + bias).
type Epilogue struct {
	Beta       float32   // factor for the existing contents of dst; 0 overwrites them
	Bias       []float32 // one value per column, or nil
	Activation Activation
}

// NTScratch is the length of the scratch buffer that NT needs.
const NTScratch = 2 * panel * panelDepth

// These constants define the batch sizes for which the function NN gives reproducible results. The
// batch size must be a multiple of EvenRows, and at most MaxEvenRows. A row's result is then
// bit-identical, whatever the batch size and the row's position in the batch.
const (
	EvenRows    = 12
	MaxEvenRows = 48
)

// The matrix product NT transposes an operand in small pieces, called panels. A panel has at most
// 64 × 256 elements, so that it fits in the innermost cache.
const (
	panel      = 64
	panelDepth = 256
)

// product describes the matrix multiplication dst = alpha·a·b. Three optional steps follow, in this
// order: adding the previous contents of dst (`add`), adding a bias (`bias`), and applying ReLU
// (`relu`).
//
// The matrix `a` has arbitrary strides (see Strided), so it can be transposed or repeat a single
// row. If `block` is 0, all k columns of `a` form one block.
type product struct {
	dst, a, b  []float32
	dstStride  int
	aRow, aCol int
	block      int
	jump       int
	repeat     Repeat // repetitions of the product; repeat.Times == 0 means once
	bStride    int
	m, n, k    int // dimensions: dst is m×n, a is m×k and b is k×n
	alpha      float32
	add        bool
	bias       []float32
	relu       bool
}

// NN computes dst = act(beta·dst + a·b + bias), where dst is m×n, a is m×k and b is k×n. This is
// the forward pass of a dense layer whose weights are stored as inputs × outputs.
func NN(dst, a, b Matrix, m, n, k int, e Epilogue) {
	if m == 0 || n == 0 {
		return
	}
	dst.checkWritable("dst", m, n)
	a.checkLength("a", m, k)
	b.checkLength("b", k, n)
	add := dst.scale(m, n, e.Beta)
	p := product{dst: dst.Data, dstStride: dst.Stride, a: a.Data, aRow: a.Stride, aCol: 1, b: b.Data,
		bStride: b.Stride,
		m:       m, n: n, k: k, alpha: 1, add: add, relu: e.Activation == ReLU}
	if e.Bias != nil {
		p.bias = e.Bias[:n]
	}
	if n == 1 && b.Stride == 1 {
		p.dots()
	} else {
		active.product(p)
	}
	dst.activate(m, n, e.Activation)
}

// Repeat describes a series of matrix products. Times is the number of products. After each
// product, the destination advances by Dst elements, and the left operand by A elements.
type Repeat struct{ Times, Dst, A int }

// Products computes dst = act(beta·dst + alpha·a·b + bias), where dst is m×n, a is m×k and b is
// k×n. k must be a multiple of a.Block.
//
// The operation is performed r.Times times. After each one, `dst` advances by r.Dst elements and
// `a` by r.A elements. A later product may add to the result of an earlier one. Convolutions use
// Products to compute their outputs and their gradients.
func Products(r Repeat, dst Matrix, a Strided, b Matrix, m, n, k int, alpha float32, e Epilogue) {
	if m == 0 || n == 0 || r.Times == 0 {
		return
	}
	if min(r.Times, r.Dst, r.A) < 0 {
		panic(fmt.Sprintf("kernel: negative value in Repeat %+v", r))
	}
	Matrix{dst.Data[(r.Times-1)*r.Dst:], dst.Stride}.checkWritable("dst", m, n)
	Strided{a.Data[(r.Times-1)*r.A:], a.Row, a.Column, a.Block, a.Jump}.checkLength("a", m, k)
	b.checkLength("b", k, n)
	p := product{dst: dst.Data, dstStride: dst.Stride, a: a.Data, aRow: a.Row, aCol: a.Column,
		block: a.Block, jump: a.Jump,
		b: b.Data, bStride: b.Stride, m: m, n: n, k: k, alpha: alpha, add: e.Beta != 0,
		relu: e.Activation == ReLU, repeat: r}
	if e.Bias != nil {
		p.bias = e.Bias[:n]
	}
	if e.Activation <= ReLU && (e.Beta == 0 || e.Beta == 1) {
		active.product(p)
		return
	}
	for i := range r.Times {
		p.dst, p.a, p.repeat.Times = dst.Data[i*r.Dst:], a.Data[i*r.A:], 1
		one := Matrix{p.dst, dst.Stride}
		one.scale(m, n, e.Beta)
		active.product(p)
		one.activate(m, n, e.Activation)
	}
}

// TN computes dst = beta·dst + alpha·aᵀ·b, where dst is m×n, a is k×m and b is k×n. This is the
// gradient of a dense layer's weights. With alpha = -rate and beta = 1, it performs an SGD step
// without storing the gradient.
func TN(dst, a, b Matrix, m, n, k int, alpha, beta float32) {
	if m == 0 || n == 0 {
		return
	}
	dst.checkWritable("dst", m, n)
	a.checkLength("a", k, m)
	b.checkLength("b", k, n)
	add := dst.scale(m, n, beta)
	p := product{dst: dst.Data, dstStride: dst.Stride, a: a.Data, aRow: 1, aCol: a.Stride, b: b.Data,
		bStride: b.Stride,
		m:       m, n: n, k: k, alpha: alpha, add: add}
	// The result has only one column. Compute its transpose instead, because the kernels vectorise
	// along rows.
	if n == 1 && dst.Stride == 1 {
		p.a, p.aRow, p.aCol, p.b, p.bStride = b.Data, 1, b.Stride, a.Data, a.Stride
		p.m, p.n, p.dstStride = 1, m, m
	}
	active.product(p)
}

// NT computes dst = beta·dst + a·bᵀ, where dst is m×n, a is m×k and b is n×k. This is the gradient
// with respect to a dense layer's input. scratch must hold NTScratch elements.
func NT(dst, a, b Matrix, m, n, k int, beta float32, scratch []float32) {
	if m == 0 || n == 0 {
		return
	}
	dst.checkWritable("dst", m, n)
	a.checkLength("a", m, k)
	b.checkLength("b", n, k)
	scratch = scratch[:NTScratch]
	add := dst.scale(m, n, beta)
	switch {
	case m < 4 || k == 0:
		for i := range m { // with few rows, dot products are faster than transposing
			p := product{dst: dst.Data[i*dst.Stride:], dstStride: 1, a: b.Data, aRow: b.Stride, aCol: 1,
				b: a.Data[i*a.Stride:],
				m: n, k: k, add: add}
			p.dots()
		}
	case len(active.tilesNT) > 0 && m < 2*active.width && n%4 == 0 && k%active.width == 0 &&
		k >= panel && k <= 4*panelDepth:
		productByDots(dst, a, b, m, n, k, add)
	case m*(n+k) < n*k:
		transposedLeft(dst, a, b, m, n, k, add, scratch)
	default:
		transposedRight(dst, a, b, m, n, k, add, scratch)
	}
}

// tileNT is an assembly kernel for part of the product a·bᵀ. It computes the dot products of a few
// rows of matrix a with 4·count rows of matrix b, and adds them to dst. The row length k must be a
// multiple of the SIMD vector width. Strides are in bytes.
type tileNT func(dst *float32, dstStride int, a *float32, aStride int, b *float32, bStride, k,
	count int)

// productByDots computes dst = a·bᵀ with dot products, without transposing either matrix. It is the
// fastest method if matrix `a` has very few rows. Transposing such a matrix would give rows that
// are too short to fill a SIMD vector.
func productByDots(dst, a, b Matrix, m, n, k int, add bool) {
	for i := 0; i < m && !add; i++ {
		clear(dst.Data[i*dst.Stride:][:n])
	}
	const near = 1 << 12 // number of elements of matrix b that fit in the L1 cache
	tiles, limit := active.tilesNT, max(1, near/k/4)
	for j := 0; j < n; j += 4 * limit {
		for i, stripes := 0, (m+len(tiles)-1)/len(tiles); i < m; stripes-- {
			rows := (m - i + stripes - 1) / stripes
			tiles[rows-1](&dst.Data[i*dst.Stride+j], 4*dst.Stride, &a.Data[i*a.Stride], 4*a.Stride,
				&b.Data[j*b.Stride], 4*b.Stride, k, min(limit, (n-j)/4))
			i += rows
		}
	}
}

// transposedLeft computes dst = a·bᵀ as (b·aᵀ)ᵀ. It transposes matrix a piece by piece, multiplies,
// and transposes each piece of the result back. Matrix b is never copied, so this is the fastest
// method if b is large and matrix a has few rows.
func transposedLeft(dst, a, b Matrix, m, n, k int, add bool, scratch []float32) {
	at, out := scratch[:panel*panelDepth], scratch[panel*panelDepth:]
	for l := 0; l < k; l += panelDepth {
		depth := min(panelDepth, k-l)
		for i := 0; i < m; i += panel {
			rows := min(panel, m-i)
			active.transpose(at, rows, a.Data[i*a.Stride+l:], a.Stride, rows, depth)
			for j := 0; j < n; j += panelDepth {
				cols := min(panelDepth, n-j)
				block := dst.Data[i*dst.Stride+j:]
				if add {
					active.transpose(out, rows, block, dst.Stride, rows, cols)
				}
				active.product(product{dst: out, dstStride: rows, a: b.Data[j*b.Stride+l:], aRow: b.Stride,
					aCol: 1, b: at,
					bStride: rows, m: cols, n: rows, k: depth, alpha: 1, add: add})
				active.transpose(block, dst.Stride, out, rows, cols, rows)
			}
		}
		add = true
	}
}

// transposedRight computes dst = a·bᵀ by transposing matrix b piece by piece. It is the fastest
// method if b is small compared to matrix a.
func transposedRight(dst, a, b Matrix, m, n, k int, add bool, scratch []float32) {
	for l := 0; l < k; l += panelDepth {
		depth := min(panelDepth, k-l)
		for j := 0; j < n; j += panel {
			cols := min(panel, n-j)
			active.transpose(scratch, cols, b.Data[j*b.Stride+l:], b.Stride, cols, depth)
			active.product(product{dst: dst.Data[j:], dstStride: dst.Stride, a: a.Data[l:], aRow: a.Stride,
				aCol: 1, b: scratch,
				bStride: cols, m: m, n: cols, k: depth, alpha: 1, add: add})
		}
		add = true
	}
}

// Transpose computes dst = srcᵀ, where src is rows × cols.
func Transpose(dst, src Matrix, rows, cols int) {
	dst.checkWritable("dst", cols, rows)
	src.checkLength("src", rows, cols)
	// Transpose at most this many rows and columns per call. Calls must be short, because the Go
	// scheduler cannot preempt assembly.
	const tall = 256
	for i := 0; i < rows; i += tall {
		for j := 0; j < cols; j += tall {
			active.transpose(dst.Data[j*dst.Stride+i:], dst.Stride, src.Data[i*src.Stride+j:], src.Stride,
				min(tall, rows-i), min(tall, cols-j))
		}
	}
}

// AddColumnSums computes dst += alpha·(sum of the m rows of x), where x is m×n and dst has length
// n. This is the gradient step for a bias.
func AddColumnSums(dst, x []float32, m, n int, alpha float32) {
	if n == 0 {
		return
	}
	Matrix{x, n}.checkLength("x", m, n)
	active.product(product{dst: dst[:n], dstStride: n, a: onesRow[:], b: x, bStride: n, m: 1,
		n: n, k: m,
		alpha: alpha, add: true})
}

// onesRow holds a single 1. A product reads it with strides of 0, so that it acts as a row of ones
// of any length.
var onesRow = [1]float32{1}

// blocks describes how the columns of matrix p.a are grouped (see Strided). It returns the number
// of columns per block and the number of blocks.
func (p *product) blocks() (block, blocks int) {
	if p.block == 0 {
		return p.k, min(1, p.k)
	}
	return p.block, p.k / p.block
}

// dots computes a matrix product whose result has only one column. Each element is the dot product
// of a row of p.a with the vector p.b.
func (p product) dots() {
	b := p.b[:p.k]
	for i := range p.m {
		s := Dot(p.a[i*p.aRow:][:p.k], b)
		if p.add {
			s += p.dst[i*p.dstStride]
		}
		if p.bias != nil {
			s += p.bias[0]
		}
		if p.relu && s < 0 {
			s = 0
		}
		p.dst[i*p.dstStride] = s
	}
}

// activate applies an activation function to the matrix in place. It does nothing for Identity, or
// for ReLU, which the matrix product kernels have already applied.
func (m Matrix) activate(rows, cols int, act Activation) {
	if act <= ReLU {
		return
	}
	for i := range rows {
		row := m.Data[i*m.Stride:][:cols]
		Activate(row, row, act)
	}
}

// scale is the first step in computing m = beta·m + product. It multiplies the matrix by beta and
// returns true, which means that the caller must add the product. If beta is 0, it changes nothing
// and returns false, because the caller can overwrite the matrix.
func (m Matrix) scale(rows, cols int, beta float32) (add bool) {
	if beta != 0 && beta != 1 {
		for i := range rows {
			Scale(m.Data[i*m.Stride:][:cols], beta)
		}
	}
	return beta != 0
}

// checkWritable panics if the data is too short for a rows × cols matrix, or if the matrix's rows
// overlap in memory.
func (m Matrix) checkWritable(name string, rows, cols int) {
	m.checkLength(name, rows, cols)
	if rows > 1 && m.Stride < cols {
		panic(fmt.Sprintf("kernel: rows of %s overlap: their length is %d, but the stride is %d",
			name, cols, m.Stride))
	}
}

// checkLength panics if the data is too short for a rows × cols matrix. It allows rows to overlap
// in memory, which is safe for a matrix that is only read.
func (m Matrix) checkLength(name string, rows, cols int) {
	if rows > 0 && cols > 0 && (m.Stride < 0 || len(m.Data) < (rows-1)*m.Stride+cols) || rows < 0 ||
		cols < 0 {
		panic(fmt.Sprintf("kernel: %s (%d floats, stride %d) cannot hold a %d×%d matrix",
			name, len(m.Data), m.Stride, rows, cols))
	}
}

// checkLength panics if cols is not a multiple of the block size, or if the data are too short for
// rows × cols elements.
func (s Strided) checkLength(name string, rows, cols int) {
	if rows < 0 || cols < 0 || s.Block < 1 || cols%s.Block != 0 || min(s.Row, s.Column, s.Jump) < 0 ||
		rows > 0 && cols > 0 &&
			len(s.Data) <= (rows-1)*s.Row+(cols/s.Block-1)*s.Jump+(s.Block-1)*s.Column {
		panic(fmt.Sprintf("kernel: %s (%d floats, row stride %d, column stride %d, block %d, jump %d) "+
			"cannot hold a %d×%d matrix",
			name, len(s.Data), s.Row, s.Column, s.Block, s.Jump, rows, cols))
	}
}
