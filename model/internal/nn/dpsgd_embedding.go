package nn

import "choir.example/internal/kernel"

// tableReads records the lookups in an embedding table for one privacy unit (an example or a user).
// It is used to compute the norm of the table's gradient (Li et al. 2022, §4).
//
// Each lookup has a delta, which is the gradient with respect to the row that was read. Lookups of
// different rows affect separate parts of the gradient. A row that was read once therefore
// contributes the norm of its delta. A row that was read several times contributes the norm of the
// sum of its deltas.
type tableReads struct {
	layer  embedder
	deltas []float32
	reads  []tableRead
	// latest holds, for each row of the embedding table, 1 + the index in t.reads of the row's most
	// recent lookup. It is 0 for a row that was not looked up.
	latest []int32
	// merged is scratch space for summing the gradients of a row that was looked up more than once.
	merged []float32
}

// embedder is a layer whose outputs are weighted sums of the rows of an embedding table.
type embedder interface {
	lookup
	appendReads(to []tableRead, in []float32) []tableRead
}

// tableRead records one lookup in an embedding table: which row was read, its weight, and the
// output that it was added to.
type tableRead struct {
	row, output int
	weight      float32
	// prev is 1 + the index of the previous lookup of the same table row, or 0 if there was none.
	prev int32
}

func newTableReads(l embedder) *tableReads {
	rows, length := l.rows()
	return &tableReads{layer: l, latest: make([]int32, rows), merged: make([]float32, length)}
}

// norm returns the squared norm of the embedding table's gradient, summed over the examples in p.
// These examples form one privacy unit (an example or a user).
func (t *tableReads) norm(p *pass) (squares float64) {
	for _, r := range t.reads {
		t.latest[r.row] = 0
	}
	t.reads, t.deltas = t.layer.appendReads(t.reads[:0], p.in[0]), p.dout
	for i := range t.reads {
		r := &t.reads[i]
		r.prev, t.latest[r.row] = t.latest[r.row], int32(i+1)
	}
	t.eachRow(func(_ int, weight float32, d []float32) {
		squares += float64(weight) * float64(weight) * squaredNorm(d)
	})
	return squares
}

// add scales the embedding table's gradient by the clipping factor, and adds the result to `table`.
// It uses exactly the values whose norm was last computed by t.norm. This keeps the result within
// the clipping bound, even if an id occurs several times and its gradients cancel each other.
func (t *tableReads) add(table []float32, factor float32) {
	t.eachRow(func(row int, weight float32, d []float32) {
		kernel.Axpy(table[row*len(d):][:len(d)], factor*weight, d)
	})
}

// eachRow calls f once for each row that was read. The row's gradient is weight·d.
func (t *tableReads) eachRow(f func(row int, weight float32, d []float32)) {
	n := len(t.merged)
	for i, r := range t.reads {
		switch {
		case int(t.latest[r.row]) != i+1:
		case r.prev == 0:
			f(r.row, r.weight, t.deltas[r.output*n:][:n])
		default:
			clear(t.merged)
			for at := int32(i + 1); at > 0; at = r.prev {
				r = t.reads[at-1]
				kernel.Axpy(t.merged, r.weight, t.deltas[r.output*n:][:n])
			}
			f(r.row, 1, t.merged)
		}
	}
}

func (e *embedding) appendReads(to []tableRead, in []float32) []tableRead {
	for i := range len(in) / e.width {
		for j := range e.columns {
			to = append(to,
				tableRead{row: e.row(in[i*e.width:], j), output: i*len(e.columns) + j, weight: 1})
		}
	}
	return to
}

func (b *embeddingBag) appendReads(to []tableRead, in []float32) []tableRead {
	for i := range len(in) / b.width {
		bag := b.ids(in, i)
		scale := b.scale(bag)
		for place, v := range bag {
			if r := ID(v, b.tableRows); r > 0 {
				to = append(to, tableRead{row: r, output: i, weight: scale * b.positionWeights[place]})
			}
		}
	}
	return to
}
