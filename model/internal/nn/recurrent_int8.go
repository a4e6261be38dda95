package nn

import (
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// recurrentInt8 is a stack of recurrent layers with int8 weights. In each time step, it also
// quantises the input and the previous step's output to int8.
type recurrentInt8 struct {
	*recurrent
	ih, hh []int8Matrix
	bias   [][]float32
}

func (r *recurrent) int8(ts []flat.Int8Tensor) int8Layer {
	q := &recurrentInt8{recurrent: r}
	for l := range r.depth {
		p, own := r.part(l), ts[3*l:]
		q.ih = append(q.ih, newInt8Matrix(own[0], own[2].Floats[:p.inputCols], p.inputs, p.inputCols))
		q.hh = append(q.hh, newInt8Matrix(own[1], nil, r.units, p.recurrentCols))
		q.bias = append(q.bias, own[2].Floats)
	}
	return q
}

// rows returns the maximum number of rows in one matrix product.
func (q *recurrentInt8) rows(batch int) int { return q.chunk(batch) * batch }

// work returns the amount of temporary memory that the layer needs. This is the amount that the
// float32 layer needs, plus one quantisation scale for each row of a matrix product.
func (q *recurrentInt8) work(batch int) int { return q.recurrent.work(batch) + q.rows(batch) }

func (q *recurrentInt8) intWork(batch int) (bytes, words int) {
	rows, wide := q.rows(batch), kernel.Int8Stride(max(q.inputs, q.units))
	return rows * wide, max(q.ih[0].sumsLen(rows), rows*q.sums*q.units)
}

func (q *recurrentInt8) forward(p *pass) { q.forwardAll(p, q) }

func (q *recurrentInt8) inputProduct(p *pass, l int, sums, x []float32, rows int) {
	wide, m := q.sums*q.units, &q.ih[l]
	scales := p.work[len(p.work)-rows:]
	quantiseRows(p.int8Work, m.stride(), scales, x, m.inputs)
	m.multiply(sums, wide, p.int8Work, scales, kernel.Identity, p.int32Work)
	q.setRecurrentBias(sums, q.bias[l], rows)
}

func (q *recurrentInt8) recurrentProduct(p *pass, l int, sums, last []float32, rows int) {
	wide, from, m := q.sums*q.units, q.cell.firstRecurrentGate*q.units, &q.hh[l]
	scales := p.work[len(p.work)-rows:]
	quantiseRows(p.int8Work, m.stride(), scales, last, m.inputs)
	w := &m.parts[0]
	kernel.ProductInt8(p.int32Work[:rows*m.outputs], p.int8Work, w.Packed, rows, m.outputs, m.inputs)
	for i, scale := range scales {
		row := sums[i*wide+from:][:m.outputs]
		// Rescale overwrites its destination with the scaled product plus a bias. Pass the row's
		// current sums as that bias, so that the product is added to them.
		kernel.Rescale(row, p.int32Work[i*m.outputs:], w.Scales, row, scale, kernel.Identity)
	}
}
