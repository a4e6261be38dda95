package model

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"choir.example/model/kernel"
)

// counts predicts the next item of a history from how often items followed each other. Its
// parameters are counted, not trained: see CountPairs. For each item it keeps the most frequent
// neighbours and their shares. The items of a history vote with these shares, the newest one
// loudest. The remaining probability goes to a base: the scores of the layer before, or else the
// items' popularity. The outputs are logarithms of probabilities.
//
// It is the last layer of its network. The layers before it train as if it were not there: they
// would trust counts too much that contain their own examples.
type counts struct {
	items, kept int
	votes       []float32 // weight of each place of the history
	mixed       bool      // whether the base is the layer before
}

const (
	// MaxCountedItems bounds the ids of a model of counts. Nodes send a count for each pair of them.
	MaxCountedItems = 5000
	// Largest share of the probability that the votes get, alone and beside a network.
	aloneShare = .99
	mixedShare = .75
)

func newCounts(l LayerSpec, in [][]int) (layer, error) {
	if len(in[0]) != 1 {
		return nil, fmt.Errorf("it reads the shape %v, want one history", in[0])
	}
	if l.Units > MaxCountedItems+1 {
		return nil, fmt.Errorf("%d items, and pairs are counted of at most %d; want recommend: neural",
			l.Units-1, MaxCountedItems)
	}
	votes, err := recencyVotes(in[0][0], l.Recency)
	if err := cmp.Or(checkRange("units", l.Units, 2, maxWidth), checkRange("dim", l.Dim, 1, l.Units),
		err); err != nil {
		return nil, err
	}
	c := &counts{items: l.Units, kept: l.Dim, votes: votes, mixed: len(in) == 2}
	if c.mixed && !slices.Equal(in[1], c.output()) {
		return nil, fmt.Errorf("scores of shape %v, want one for each of %d ids", in[1], c.items)
	}
	return c, nil
}

func (c *counts) output() []int   { return []int{c.items} }
func (c *counts) size() int       { return c.items * (2*c.kept + 1) }
func (c *counts) scratch(int) int { return 0 }
func (c *counts) work(int) int    { return c.items }
func (c *counts) flops() int64    { return int64(2*len(c.votes)*c.kept + 4*c.items) }
func (c *counts) backward(*pass)  {} // trainers run the network without this layer

func (c *counts) init(params []float32, _ *rand.Rand) { clear(params) }

func (c *counts) tensors() []Tensor {
	table := []int{c.items, c.kept}
	return []Tensor{
		{Name: "weight", Shape: table, Table: true},
		{Name: "neighbours", Shape: table, Offset: values(table)},
		{Name: "popularity", Shape: c.output(), Offset: 2 * values(table)},
	}
}

// parts divides the parameters into the layer's tensors.
func (c *counts) parts(params []float32) (shares, neighbours, popularity []float32) {
	n := c.items * c.kept
	return params[:n], params[n : 2*n], params[2*n:]
}

func (c *counts) share() float32 {
	if c.mixed {
		return mixedShare
	}
	return aloneShare
}

// rarest is the least probability of the base, which keeps logarithms finite.
const rarest = 1e-30

func (c *counts) forward(p *pass) {
	_, _, popularity := c.parts(p.params)
	base := p.work[:c.items]
	for i := range p.n {
		out := p.out[i*c.items:][:c.items]
		if c.mixed {
			kernel.Softmax(base, p.in[1][i*c.items:][:c.items])
		} else {
			copy(base, popularity)
		}
		c.vote(out, p.in[0][i*len(c.votes):][:len(c.votes)], p.params)
		kernel.Axpy(out, 1-kernel.Sum(out), base)
		for k, v := range out {
			out[k] = float32(math.Log(float64(max(v, rarest))))
		}
	}
}

// vote writes the probability that the items of a history give to each item.
func (c *counts) vote(out, history, params []float32) {
	shares, neighbours, _ := c.parts(params)
	clear(out)
	all := float32(rarest)
	for place, v := range history {
		item := id(v, c.items)
		if item <= 0 {
			continue
		}
		all += c.votes[place]
		for k := item * c.kept; k < (item+1)*c.kept; k++ {
			if next := id(neighbours[k], c.items); next >= 0 {
				out[next] += c.votes[place] * shares[k]
			}
		}
	}
	kernel.Scale(out, c.share()/all)
}

// findCounts checks the place of a layer of counts, and compiles the layers before it.
func (n *Network) findCounts() (err error) {
	n.trained = n
	for i := range n.nodes {
		at := &n.nodes[i]
		c, ok := at.layer.(*counts)
		if !ok {
			continue
		}
		if at != n.last() || at.from[0] >= 0 || c.mixed && at.from[1] < 0 || n.spec.Loss != "softmax" {
			return layerError(i, at.name,
				errors.New("counts must be the last layer, read the input first, and have the loss softmax"))
		}
		if n.counts, n.trained = c, nil; c.mixed {
			n.trained, err = Spec{n.spec.Input, n.spec.Layers[:i], n.spec.Loss}.compile()
		}
	}
	return err
}

// Trained returns the part of the network that learns by gradients: all but a last layer of counts.
// Its parameters come first. It is nil if there are only counts.
func (n *Network) Trained() *Network { return n.trained }
