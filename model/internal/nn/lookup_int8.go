package nn

import (
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// tableInt8 is a quantised embedding table. The values of a row are its int8 weights multiplied by
// the row's scale.
type tableInt8 struct {
	rows   []int8
	scales []float32
	dim    int
}

// newTableInt8 concatenates the quantised tables of an embedding layer.
func newTableInt8(ts []flat.Int8Tensor, dim int) tableInt8 {
	t := tableInt8{dim: dim}
	for _, own := range ts {
		t.rows, t.scales = append(t.rows, own.Weights...), append(t.scales, own.Scales...)
	}
	return t
}

// add dequantises a table row, multiplies it by `share` and adds the result to `out`.
func (t *tableInt8) add(out []float32, row int, share float32) {
	kernel.AxpyInt8(out, share*t.scales[row], t.rows[row*t.dim:][:t.dim])
}

// embeddingInt8 is an embedding layer whose table is quantised to int8.
type embeddingInt8 struct {
	*embedding
	int8s tableInt8
}

func (e *embedding) int8(ts []flat.Int8Tensor) int8Layer {
	return &embeddingInt8{e, newTableInt8(ts, e.dim)}
}

func (*embeddingInt8) intWork(int) (bytes, words int) { return 0, 0 }

func (e *embeddingInt8) forward(p *pass) {
	in, out := e.examples(p), p.out
	for ; len(in) > 0; in = in[e.width:] {
		for j := range e.columns {
			clear(out[:e.int8s.dim])
			if r := e.row(in, j); r >= 0 {
				e.int8s.add(out[:e.int8s.dim], r, 1)
			}
			out = out[e.int8s.dim:]
		}
	}
}

// embeddingBagInt8 is an embeddingBag layer whose table is quantised to int8.
type embeddingBagInt8 struct {
	*embeddingBag
	table tableInt8
}

func (b *embeddingBag) int8(ts []flat.Int8Tensor) int8Layer {
	return &embeddingBagInt8{b, newTableInt8(ts, b.dim)}
}

func (*embeddingBagInt8) intWork(int) (bytes, words int) { return 0, 0 }

func (b *embeddingBagInt8) forward(p *pass) {
	for i := range p.n * flat.NumElements(b.shape) / b.table.dim {
		bag, out := b.ids(p.in[0], i), p.out[i*b.table.dim:][:b.table.dim]
		clear(out)
		share := b.scale(bag)
		for place, v := range bag {
			if r := ID(v, b.tableRows); r > 0 {
				b.table.add(out, r, share*b.positionWeights[place])
			}
		}
	}
}
