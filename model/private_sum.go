package model

import (
	"errors"
	"slices"

	"choir.example/model/kernel"
)

// clipper sums clipped gradients.
type clipper struct {
	t     *Trainer
	units int
	seen  rowSet
}

func newClipper(n *Network) *clipper {
	t := allocateTrainer(n, 1)
	t.grad, t.part = make([]float32, n.size), make([]float32, n.size)
	return &clipper{t: t}
}

func (c *clipper) begin(params []float32, examples int, p *Private) error {
	if c.units = examples; p.Units != nil {
		c.units = len(p.Units)
	}
	if !c.distinct(examples, p.Units...) {
		return errors.New("an example of a unit occurs twice, or does not exist")
	}
	for i := range c.t.passes {
		n, p := &c.t.network.nodes[i], &c.t.passes[i]
		p.params, p.grad, p.train = n.of(params), n.of(c.t.grad), false
	}
	return nil
}

// distinct reports whether the lists hold only numbers below n, and none twice.
func (c *clipper) distinct(n int, lists ...[]int32) bool {
	if len(c.seen.mark) < n {
		c.seen.mark = make([]uint32, n)
	}
	c.seen.clear()
	for _, list := range lists {
		for _, i := range list {
			if i < 0 || int(i) >= n || !c.seen.add(int(i)) {
				return false
			}
		}
	}
	return true
}

func (c *clipper) sum(sum, x, y []float32, sample []int32, p *Private) {
	t := c.t
	clear(sum)
units:
	for i, u := range sample {
		rows := sample[i : i+1]
		if p.Units != nil {
			rows = p.Units[u]
		}
		clear(t.part)
		for k := range rows {
			t.load(x, y, rows[k:k+1])
			if at, _ := t.network.BadID(t.x); at >= 0 || !Finite(t.x) ||
				slices.ContainsFunc(t.y, func(v float32) bool { return !t.loss.accepts(v) }) {
				continue units
			}
			for i := range t.passes {
				clear(t.passes[i].dout)
			}
			clear(t.grad)
			if loss := t.propagate(1); loss-loss != 0 {
				continue units
			}
			kernel.Axpy(t.part, 1, t.grad)
		}
		if f := clipFactor(squaredNorm(t.part), p.Clip); f > 0 {
			kernel.Axpy(sum, f, t.part)
		}
	}
}
