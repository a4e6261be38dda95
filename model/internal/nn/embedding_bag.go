package nn

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/internal/leaf/setting"
	"choir.example/model/internal/flat"
	"choir.example/model/kernel"
)

// embeddingBag is the mean or the sum of the rows that a bag of ids names. Id 0 is padding and is
// ignored. An empty bag gives zeros. With a recency, later places weigh more.
type embeddingBag struct {
	shape []int
	bag   int // number of ids, with padding
	count int // number of rows in the table
	dim   int
	mean  bool
	votes []float32 // weight of each place
}

func newEmbeddingBag(l LayerSpec, in [][]int) (layer, error) {
	last := len(in[0]) - 1
	b := &embeddingBag{bag: in[0][last], dim: l.Dim, mean: l.Pool != "sum"}
	if err := CheckRange("dim", l.Dim, 1, MaxWidth); err != nil {
		return nil, err
	}
	if len(l.Rows) != 1 {
		return nil, fmt.Errorf("%d tables, want one", len(l.Rows))
	}
	if l.Pool != "" && l.Pool != "mean" && l.Pool != "sum" {
		return nil, setting.Errorf("pool", " %.40q, want mean or sum", l.Pool)
	}
	var err error
	if b.votes, err = RecencyVotes(b.bag, l.Recency); err != nil {
		return nil, err
	}
	b.count, err = countRows(l.Rows, l.Dim)
	b.shape = append(slices.Clone(in[0][:last]), l.Dim)
	return b, err
}

// MaxRecency is so large that only the newest place matters.
const MaxRecency = 8

// RecencyVotes returns the weights of a history's places: 1/n^recency for the n-th newest.
func RecencyVotes(places int, recency float64) (votes []float32, err error) {
	for place := range places {
		votes = append(votes, float32(math.Pow(float64(places-place), -recency)))
	}
	return votes, setting.Within("recency", recency, 0, MaxRecency)
}

func (b *embeddingBag) output() []int            { return b.shape }
func (b *embeddingBag) size() int                { return b.count * b.dim }
func (b *embeddingBag) scratch(int) int          { return 0 }
func (b *embeddingBag) work(int) int             { return 0 }
func (b *embeddingBag) flops() int64             { return int64(flat.Values(b.shape)) * int64(b.bag) }
func (b *embeddingBag) rows() (rows, length int) { return b.count, b.dim }
func (b *embeddingBag) tensors() []flat.Tensor   { return tableTensors([]int{b.count}, b.dim) }

func (b *embeddingBag) init(params []float32, rng *rand.Rand) {
	clear(params[:b.dim])
	glorot(params[b.dim:], b.dim, b.dim, 1, rng)
}

func (b *embeddingBag) badID(in []float32) (at, rows int) {
	for i, v := range in {
		if ID(v, b.count) < 0 || v != float32(int(v)) {
			return i, b.count
		}
	}
	return -1, 0
}

func (b *embeddingBag) reads(each func(column, rows int)) {
	for column := range b.bag {
		each(column, b.count)
	}
}

func (b *embeddingBag) read(in []float32, rows *rowSet) {
	for _, v := range in {
		if r := ID(v, b.count); r > 0 {
			rows.add(r)
		}
	}
}

func (b *embeddingBag) forward(p *pass) {
	for i := range p.n * flat.Values(b.shape) / b.dim {
		bag, out := p.in[0][i*b.bag:][:b.bag], p.out[i*b.dim:][:b.dim]
		clear(out)
		for place, v := range bag {
			if r := ID(v, b.count); r > 0 {
				kernel.Axpy(out, b.votes[place], p.params[r*b.dim:][:b.dim])
			}
		}
		if s := b.scale(bag); s != 1 {
			kernel.Scale(out, s)
		}
	}
}

// scale is the factor of the sum over the bag.
func (b *embeddingBag) scale(bag []float32) float32 {
	n := float32(0)
	for place, v := range bag {
		if ID(v, b.count) > 0 {
			n += b.votes[place]
		}
	}
	if n == 0 || !b.mean {
		return 1
	}
	return 1 / n
}

func (b *embeddingBag) backward(p *pass) {
	if p.grad != nil {
		p.rows.clear()
	}
	for i := range p.n * flat.Values(b.shape) / b.dim {
		bag, dout := p.in[0][i*b.bag:][:b.bag], p.dout[i*b.dim:][:b.dim]
		scale := b.scale(bag)
		for place, v := range bag {
			if r := ID(v, b.count); r > 0 {
				p.addToRow(r, dout, scale*b.votes[place])
			}
		}
	}
}
