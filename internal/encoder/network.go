package encoder

import (
	"math"
	"slices"

	"choir.example/model/kernel"
)

// network has the weights of BERT, in the memory of its file.
type network struct {
	words     table
	positions []float32 // with the embedding of the first segment
	norm      norm
	blocks    []block
}

type block struct {
	attend, mix, up, down dense // attend gives queries, keys and values
	mixNorm, downNorm     norm
}

// table has a vector for each token: floats, or else ints with a scale for each token.
type table struct {
	floats, scales []float32
	ints           []int8
}

type norm struct{ weight, bias []float32 }

// dense is a layer with floats of inputs × outputs, or else with packed ints and their scales.
type dense struct {
	inputs, outputs      int
	floats, scales, bias []float32
	packed               []int32
}

// scratch is the memory for one text.
type scratch struct {
	x, y, wide, scores, keys, rowScales []float32
	rounded                             []int8
	sums                                []int32
}

// chunk is the number of tokens that a dense layer computes at once.
const chunk = 48

func scratchBytes(d *description) int64 {
	wide := max(3*d.Dim, d.Inner)
	return int64(4*d.Tokens*(3*d.Dim+wide+d.Tokens) + 5*chunk*wide)
}

func sized[T any](b *[]T, n int) []T {
	*b = slices.Grow((*b)[:0], n)[:n]
	return *b
}

// run returns the last layer's vector for each token. They lie in s.
func (n *network) run(d *description, ids []int32, s *scratch) []float32 {
	x, y := sized(&s.x, len(ids)*d.Dim), sized(&s.y, len(ids)*d.Dim)
	copy(x, n.positions)
	for t, id := range ids {
		n.words.add(x[t*d.Dim:][:d.Dim], int(id))
	}
	n.norm.apply(x, d.Epsilon)
	for i := range n.blocks {
		b := &n.blocks[i]
		wide := sized(&s.wide, len(ids)*3*d.Dim)
		b.attend.apply(wide, x, s)
		attend(y, wide, len(ids), d, s)
		wide = wide[:len(x)]
		b.mix.apply(wide, y, s)
		kernel.Add(x, x, wide)
		b.mixNorm.apply(x, d.Epsilon)

		wide = sized(&s.wide, len(ids)*d.Inner)
		b.up.apply(wide, x, s)
		gelu(wide)
		b.down.apply(y, wide, s)
		kernel.Add(x, x, y)
		b.downNorm.apply(x, d.Epsilon)
	}
	return x
}

func (t *table) add(x []float32, id int) {
	if t.floats != nil {
		kernel.Add(x, x, t.floats[id*len(x):][:len(x)])
		return
	}
	kernel.AxpyInt8(x, t.scales[id], t.ints[id*len(x):][:len(x)])
}

// apply normalises each row of x in place.
func (n norm) apply(x []float32, epsilon float32) {
	for row := range slices.Chunk(x, len(n.weight)) {
		mean := kernel.Sum(row) / float32(len(row))
		for i := range row {
			row[i] -= mean
		}
		kernel.Scale(row, float32(1/math.Sqrt(kernel.SumSquares(row)/float64(len(row))+float64(epsilon))))
		kernel.Multiply(row, row, n.weight)
		kernel.Add(row, row, n.bias)
	}
}

// apply writes the layer's outputs for the rows of x to y. Each row is rounded by its own scale.
func (l *dense) apply(y, x []float32, s *scratch) {
	n, k, rows := l.outputs, l.inputs, len(x)/l.inputs
	if l.floats != nil {
		kernel.NN(matrix(y, n), matrix(x, k), matrix(l.floats, n), rows, n, k,
			kernel.Epilogue{Bias: l.bias})
		return
	}
	stride := kernel.Int8Stride(k)
	for from := 0; from < rows; from += chunk {
		m := min(chunk, rows-from)
		rounded, sums, scales := sized(&s.rounded, m*stride), sized(&s.sums, m*n), sized(&s.rowScales, m)
		for i := range m {
			scales[i] = kernel.QuantiseRow(rounded[i*stride:][:k], x[(from+i)*k:][:k])
		}
		kernel.ProductInt8(sums, rounded, l.packed, m, n, k)
		for i := range m {
			kernel.Rescale(y[(from+i)*n:][:n], sums[i*n:][:n], l.scales, l.bias, scales[i],
				kernel.Identity)
		}
	}
}

// attend writes the attention of n tokens to y. A row of qkv has a query, a key and a value.
func attend(y, qkv []float32, n int, d *description, s *scratch) {
	size, stride := d.Dim/d.Heads, 3*d.Dim
	scores, keys := sized(&s.scores, n*n), sized(&s.keys, d.Dim*n)
	kernel.Transpose(matrix(keys, n), matrix(qkv[d.Dim:], stride), n, d.Dim)
	kernel.Scale(keys, float32(1/math.Sqrt(float64(size))))
	for at := 0; at < d.Dim; at += size {
		kernel.NN(matrix(scores, n), matrix(qkv[at:], stride), matrix(keys[at*n:], n), n, n, size,
			kernel.Epilogue{})
		for row := range slices.Chunk(scores, n) {
			kernel.Softmax(row, row)
		}
		kernel.NN(matrix(y[at:], d.Dim), matrix(scores, n), matrix(qkv[2*d.Dim+at:], stride), n, size, n,
			kernel.Epilogue{})
	}
}

func gelu(x []float32) {
	for i, v := range x {
		x[i] = v * float32(1+math.Erf(float64(v)/math.Sqrt2)) / 2
	}
}

func matrix(values []float32, stride int) kernel.Matrix {
	return kernel.Matrix{Data: values, Stride: stride}
}
