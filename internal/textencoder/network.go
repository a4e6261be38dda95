package textencoder

import (
	"math"
	"slices"

	"choir.example/internal/kernel"
)

// network holds BERT's weights. Its slices point into the encoder file.
type network struct {
	words embeddingTable
	// positions holds an embedding for each token position. BERT's embedding for token type 0 has
	// already been added to each of them.
	positions []float32
	norm      norm
	blocks    []block
}

type block struct {
	qkv, attentionOut, up, down dense // qkv computes the attention queries, keys and values
	attentionNorm, outputNorm   norm
}

// embeddingTable holds a vector for each token, either as floats or as int8 values with one scale
// per token.
type embeddingTable struct {
	floats, scales []float32
	ints           []int8
}

type norm struct{ weight, bias []float32 }

// dense is a fully connected layer. Its weights are either an inputs × outputs float matrix, or
// packed int8 values with scales.
type dense struct {
	kernel.Int8Layer
	floats []float32
}

// run returns the last layer's output vector for each token. The result shares memory with the
// scratch buffers.
func (n *network) run(d *encoderConfig, ids []int32, s *scratch) []float32 {
	s.reserve(d, len(ids))
	x := s.x[:len(ids)*d.Dim]
	copy(x, n.positions)
	for t, id := range ids {
		n.words.add(x[t*d.Dim:][:d.Dim], int(id))
	}
	n.norm.apply(x, d.Epsilon)
	for i := range n.blocks {
		b := &n.blocks[i]
		for t := 0; t < len(ids); t += chunkTokens {
			b.qkv.apply(s.qkv[3*t*d.Dim:], matrix(x[t*d.Dim:], d.Dim), min(chunkTokens, len(ids)-t), s)
		}
		selfAttention(len(ids), d, s)
		for t := 0; t < len(ids); t += chunkTokens {
			b.feedForward(x[t*d.Dim:min(t+chunkTokens, len(ids))*d.Dim], matrix(s.qkv[3*t*d.Dim:], 3*d.Dim),
				d, s)
		}
	}
	return x
}

// feedForward computes the part of a transformer block that follows self-attention. x holds the
// vectors of up to chunkTokens tokens, and is updated in place. The method first adds the projected
// attention output to x, and then applies the feed-forward sublayer.
func (b *block) feedForward(x []float32, attention kernel.Matrix, d *encoderConfig, s *scratch) {
	rows := len(x) / d.Dim
	b.attentionOut.apply(s.y, attention, rows, s)
	kernel.Add(x, x, s.y)
	b.attentionNorm.apply(x, d.Epsilon)

	wide := s.intermediate[:rows*d.Inner]
	b.up.apply(wide, matrix(x, d.Dim), rows, s)
	kernel.GELU(wide, wide)
	b.down.apply(s.y, matrix(wide, d.Inner), rows, s)
	kernel.Add(x, x, s.y)
	b.outputNorm.apply(x, d.Epsilon)
}

func (t *embeddingTable) add(x []float32, id int) {
	if t.floats != nil {
		kernel.Add(x, x, t.floats[id*len(x):][:len(x)])
		return
	}
	kernel.AxpyInt8(x, t.scales[id], t.ints[id*len(x):][:len(x)])
}

// apply normalises each row of x in place.
func (n norm) apply(x []float32, epsilon float32) {
	for row := range slices.Chunk(x, len(n.weight)) {
		kernel.Normalise(row, n.weight, n.bias, epsilon)
	}
}

// apply writes the layer's outputs for at most chunkTokens rows to y. With int8 weights, each input
// row is quantised with its own scale.
func (l *dense) apply(y []float32, x kernel.Matrix, rows int, s *scratch) {
	n, k := l.Outputs, l.Inputs
	if l.floats != nil {
		kernel.NN(matrix(y, n), x, matrix(l.floats, n), rows, n, k, kernel.Epilogue{Bias: l.Bias})
		return
	}
	for i := range rows {
		s.scales[i] = kernel.QuantiseRow(s.quantised[i*kernel.Int8Stride(k):][:k],
			x.Data[i*x.Stride:][:k])
	}
	l.Apply(matrix(y, n), s.quantised, s.scales[:rows], kernel.Identity)
}

// selfAttention computes self-attention for n tokens, and overwrites their queries with the result.
func selfAttention(n int, d *encoderConfig, s *scratch) {
	size, stride := d.Dim/d.Heads, 3*d.Dim
	width := paddedTokens(n) // pad to a multiple of the SIMD width, for speed
	keys := s.keys[:size*width]
	clear(keys)
	for at := 0; at < d.Dim; at += size {
		kernel.Transpose(matrix(keys, width), matrix(s.qkv[d.Dim+at:], stride), n, size)
		kernel.Scale(keys, float32(1/math.Sqrt(float64(size))))
		values := matrix(s.qkv[2*d.Dim+at:], stride)
		for t := 0; t < n; t += chunkTokens {
			rows, queries := min(chunkTokens, n-t), matrix(s.qkv[t*stride+at:], stride)
			scores := matrix(s.intermediate, width)
			kernel.NN(scores, queries, matrix(keys, width), rows, width, size,
				kernel.Epilogue{Bias: paddingMask[maxTokens-n:][:width]})
			kernel.SoftmaxRows(scores.Data[:rows*width], width)
			kernel.NN(queries, scores, values, rows, size, n, kernel.Epilogue{})
		}
	}
}

func paddedTokens(n int) int { return (n + 7) &^ 7 }

// paddingMask is added to attention scores. It holds maxTokens zeros for real tokens, followed by
// −Inf for padding positions.
var paddingMask = func() (p [maxTokens + 8]float32) {
	for i := maxTokens; i < len(p); i++ {
		p[i] = float32(math.Inf(-1))
	}
	return p
}()

func matrix(values []float32, stride int) kernel.Matrix {
	return kernel.Matrix{Data: values, Stride: stride}
}
