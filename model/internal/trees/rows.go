package trees

import (
	"fmt"
	"hash/maphash"

	"choir.example/internal/leaf/raw"
)

// Rows are examples that are ready for steps. They remember their outputs, so a step evaluates only
// the trees that are new. They are not for concurrent use.
type Rows struct {
	of      *Ensemble
	blocks  []block
	y       []float32
	parts   []int64 // for each input and part of its bins, the number of rows
	outputs []float32
	// The outputs are those of the first trees of a model. The digest tells whether a later model
	// still has these trees: a job may go back, and leaves may be fitted again.
	trees, setWords int
	seed            maphash.Seed
	digest          uint64
}

// Prepare checks and copies examples x with targets y.
func (e *Ensemble) Prepare(x, y []float32) (*Rows, error) {
	width := len(e.Inputs)
	if len(x) != len(y)*width {
		return nil, fmt.Errorf("%d values and %d targets, want %d and 1 an example", len(x), len(y), width)
	}
	for i, target := range y {
		if !e.Objective.accepts(target) {
			return nil, fmt.Errorf("example %d: target %v does not suit the loss", i, target)
		}
	}
	r := &Rows{of: e, y: append([]float32(nil), y...), parts: make([]int64, marks*width),
		outputs: make([]float32, len(y)*e.outputs), seed: maphash.MakeSeed()}
	for from := 0; from < len(x); from += blockRows * width {
		var b block
		if at := b.fill(e, x[from:min(from+blockRows*width, len(x))]); at >= 0 {
			return nil, fmt.Errorf("example %d: input %d is %v, want a bin from 0 to %d", (from+at)/width,
				at%width, x[from+at], e.Inputs[at%width].Bins)
		}
		r.blocks = append(r.blocks, b)
		r.countParts(b)
	}
	return r, nil
}

// Of reports whether the rows were prepared by e.
func (r *Rows) Of(e *Ensemble) bool { return r.of == e }

// countParts counts for the inputs whose bins are grouped.
func (r *Rows) countParts(b block) {
	for input, in := range r.of.Inputs {
		if r.of.cells(input) > in.Bins {
			continue
		}
		var counts [MaxBins + 1]int64
		for _, bin := range b.column(input) {
			counts[uint8(bin)]++
		}
		for bin, n := range counts[:in.Bins+1] {
			r.parts[input*marks+part(bin, in.Bins)] += n
		}
	}
}

// follow brings the outputs up to date with a model.
func (r *Rows) follow(m *model, w *workspace) {
	if r.trees > m.finished() || r.digestOf(m) != r.digest {
		r.trees = 0
		clear(r.outputs)
	}
	for router := w.router(0); r.trees < m.finished(); r.trees++ {
		router.load(m, r.trees, m.Depth)
		for i, b := range r.blocks {
			router.addTree(b, w.places[:], m.leavesOf(r.trees), r.outputsOf(i))
		}
	}
	r.setWords = min(word(m.state[atSetWords]), len(m.sets))
	r.digest = r.digestOf(m)
}

func (r *Rows) outputsOf(block int) []float32 {
	return r.outputs[block*blockRows*r.of.outputs:][:r.blocks[block].rows*r.of.outputs]
}

// digestOf identifies the part of a model that the outputs follow from.
func (r *Rows) digestOf(m *model) (digest uint64) {
	for _, part := range [][]float32{m.splits[:r.trees*len(m.splitsOf(0))],
		m.leaves[:r.trees*len(m.leavesOf(0))], m.sets[:r.setWords]} {
		digest = 31*digest + maphash.Bytes(r.seed, raw.Bytes(part))
	}
	return digest
}
