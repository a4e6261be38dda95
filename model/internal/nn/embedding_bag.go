package nn

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// embeddingBag is a layer that looks up the embeddings of a list (bag) of ids and pools them into
// one vector. Id 0 is padding and is ignored, and an empty bag gives zeros. If LayerSpec.Recency is
// set, later positions have more weight.
//
// With "mean" pooling, a short text such as "hi" produces as large an output as a whole sentence,
// which makes the model overconfident. "sqrt" pooling instead divides the sum by the square root of
// the number of ids. The output then grows with the number of similar embeddings, but not with the
// number of unrelated ones. To limit the influence of a single word, "sqrt" pooling treats every
// bag as at least a quarter full.
type embeddingBag struct {
	shape           []int
	width           int // length of the input's last axis
	first           int // index of the first id along the input's last axis
	bagSize         int // number of ids, including padding
	tableRows       int // number of rows in the embedding table
	dim             int
	pool            string
	gain            float32
	zeros           bool      // whether the table is initialised to zero
	positionWeights []float32 // weight of each position in the bag
	// minDivisor is a lower bound on the weighted number of ids in a bag. "mean" pooling divides by
	// that number, and "sqrt" pooling divides by its square root.
	minDivisor float32
}

func newEmbeddingBag(l LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	b := &embeddingBag{width: in[0][last], bagSize: in[0][last], dim: l.Dim,
		pool: cmp.Or(l.Pool, "mean"),
		gain: float32(cmp.Or(l.Gain, 1)), zeros: l.Zeros}
	if err := cmp.Or(CheckRange("dim", l.Dim, 1, MaxWidth),
		setting.CheckRange("gain", l.Gain, 0, 1000)); err != nil {
		return nil, err
	}
	if len(l.Rows) != 1 {
		return nil, fmt.Errorf("there are %d tables; expected exactly one", len(l.Rows))
	}
	if !slices.Contains([]string{"mean", "sum", "sqrt"}, b.pool) {
		return nil, setting.Errorf("pool", " is %.40q; expected mean, sum or sqrt", l.Pool)
	}
	var err error
	if l.Spans != nil {
		if len(l.Spans) != 1 {
			return nil, setting.Errorf("spans", " has %d entries; an embedding bag needs exactly one",
				len(l.Spans))
		}
		if b.bagSize, err = spanLen(l.Spans, b.width); err != nil {
			return nil, err
		}
		b.first = l.Spans[0][0]
	}
	if b.positionWeights, err = RecencyWeights(b.bagSize, l.Recency); err != nil {
		return nil, err
	}
	b.minDivisor = b.positionWeights[0]
	if b.pool == "sqrt" {
		b.minDivisor = 0
		for _, vote := range b.positionWeights {
			b.minDivisor += vote
		}
		b.minDivisor /= 4
	}
	b.tableRows, err = countRows(l.Rows, l.Dim)
	b.shape = append(slices.Clone(in[0][:last]), l.Dim)
	return b, err
}

// MaxRecency is the upper limit for LayerSpec.Recency. At this value, practically only the newest
// position matters.
const MaxRecency = 8

// RecencyWeights returns the weight of each position in a history, oldest first. The n-th newest
// position has the weight 1/n^recency.
func RecencyWeights(places int, recency float64) (votes []float32, err error) {
	for place := range places {
		votes = append(votes, float32(math.Pow(float64(places-place), -recency)))
	}
	return votes, setting.CheckRange("recency", recency, 0, MaxRecency)
}

func (b *embeddingBag) output() []int   { return b.shape }
func (b *embeddingBag) size() int       { return b.tableRows * b.dim }
func (b *embeddingBag) scratch(int) int { return 0 }
func (b *embeddingBag) work(int) int    { return 0 }
func (b *embeddingBag) flops() int64 {
	return int64(flat.NumElements(b.shape)) * int64(b.bagSize)
}
func (b *embeddingBag) rows() (rows, length int) { return b.tableRows, b.dim }
func (b *embeddingBag) tensors() []flat.Tensor   { return tableTensors([]int{b.tableRows}, b.dim) }

func (b *embeddingBag) init(params []float32, rng *rand.Rand) {
	clear(params)
	if !b.zeros {
		glorot(params[b.dim:], b.dim, b.dim, 1, rng)
	}
}

// ids returns the i-th list of ids (bag) in the input.
func (b *embeddingBag) ids(in []float32, i int) []float32 {
	return in[i*b.width+b.first:][:b.bagSize]
}

func (b *embeddingBag) badID(in []float32) (at, rows int) {
	for i := range len(in) / b.width {
		for place, v := range b.ids(in, i) {
			if ID(v, b.tableRows) < 0 || v != float32(int(v)) {
				return i*b.width + b.first + place, b.tableRows
			}
		}
	}
	return -1, 0
}

func (b *embeddingBag) reads(each func(column, rows int)) {
	for place := range b.bagSize {
		each(b.first+place, b.tableRows)
	}
}

func (b *embeddingBag) markRows(in []float32, rows *rowSet) {
	for i := range len(in) / b.width {
		for _, v := range b.ids(in, i) {
			if r := ID(v, b.tableRows); r > 0 {
				rows.add(r)
			}
		}
	}
}

func (b *embeddingBag) forward(p *pass) {
	for i := range p.n * flat.NumElements(b.shape) / b.dim {
		bag, out := b.ids(p.in[0], i), p.out[i*b.dim:][:b.dim]
		clear(out)
		for place, v := range bag {
			if r := ID(v, b.tableRows); r > 0 {
				kernel.Axpy(out, b.positionWeights[place], p.params[r*b.dim:][:b.dim])
			}
		}
		if s := b.scale(bag); s != 1 {
			kernel.Scale(out, s)
		}
	}
}

// scale returns the factor that turns the weighted sum of a bag's embeddings into the layer's
// output. It depends on the gain and the kind of pooling.
func (b *embeddingBag) scale(bag []float32) float32 {
	n := float32(0)
	for place, v := range bag {
		if ID(v, b.tableRows) > 0 {
			n += b.positionWeights[place]
		}
	}
	switch {
	case n == 0 || b.pool == "sum":
		return b.gain
	case b.pool == "sqrt":
		return b.gain / float32(math.Sqrt(float64(max(n, b.minDivisor))))
	}
	return b.gain / n
}

func (b *embeddingBag) backward(p *pass) {
	if p.grad != nil {
		p.rows.clear()
	}
	for i := range p.n * flat.NumElements(b.shape) / b.dim {
		bag, dout := b.ids(p.in[0], i), p.dout[i*b.dim:][:b.dim]
		scale := b.scale(bag)
		for place, v := range bag {
			if r := ID(v, b.tableRows); r > 0 {
				p.addToRow(r, dout, scale*b.positionWeights[place])
			}
		}
	}
}

// onnx adds the layer to an ONNX graph. The graph computes the weighted sum of a bag's embeddings
// as a matrix product with the position weights. Padding has weight 0.
func (b *embeddingBag) onnx(g *onnx.Graph, in []onnx.Value) onnx.Value {
	ids := g.CastIDs(in[0])
	if b.bagSize < b.width {
		ids = g.Gather(ids, g.Ints(spanIndices([][]int{{b.first, b.first + b.bagSize}})...),
			len(in[0].Shape))
	}
	ids = g.Reshape(ids, b.bagSize)
	rows := g.LookUp(g.Table(g.LayerWeights[0]), ids, b.bagSize)
	counts := g.Op("Cast",
		[]string{g.Binary("Greater", ids, g.Constant(g.TempName("zero"), onnx.Int64, nil,
			make([]byte, 8)))},
		onnx.IntAttribute("to", int(onnx.Float)))
	counts = g.Binary("Mul", g.Reshape(counts, 1, b.bagSize), g.Floats("votes", []int{b.bagSize},
		b.positionWeights))
	sum := g.Binary("MatMul", counts, rows)
	if b.pool != "sum" {
		n := g.Op("ReduceSum", []string{counts, g.Ints(2)}, onnx.IntAttribute("keepdims", 1))
		n = g.Binary("Max", n, g.Scalar(b.minDivisor))
		if b.pool == "sqrt" {
			n = g.Unary("Sqrt", n)
		}
		sum = g.Binary("Div", sum, n)
	}
	if b.gain != 1 {
		sum = g.Binary("Mul", sum, g.Scalar(b.gain))
	}
	return onnx.Value{Name: g.Reshape(sum, b.shape...), Shape: b.shape}
}
