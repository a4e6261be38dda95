package nn

import (
	"errors"
	"slices"

	"choir.example/model/internal/flat"
	"choir.example/model/kernel"
)

// clipper sums clipped gradients. It takes a chunk of examples forward and backward once, and keeps
// each layer's inputs and deltas: the gradients with respect to its outputs before the activation.
// Norms and the sum both follow from these.
//
// Not a bit of an example's deltas depends on its neighbours or its place in the chunk. At the kink
// of a ReLU, a last bit would decide about the whole gradient.
type clipper struct {
	chunk   *Trainer        // holds the buffers of a chunk
	layers  []clippedLayer  // one for each node that owns its output
	trained []*clippedLayer // those of them whose gradients are summed
	clip    float64
	units   int    // number of units in the training
	seen    rowSet // for distinct

	rows          []int32   // examples that wait for the next chunk
	ends          []int     // where each unit ends in rows
	nonFinite     []bool    // for each example of the chunk: whether its loss is not finite
	unitGrad      []float32 // gradient of one unit; zero outside of formed
	writtenRanges []flat.Range
	total         []float64 // sum over the units that have left the float32 sum

	// For Private.Calibrated:
	numProbes int        // labels for each example, see probes
	label     [1]float32 // the one that is being tried
	// for each example of the chunk: the largest squared norm that they give
	maxSquaredNorms []float64
	residuals       []float64 // for each example of the chunk: output minus target, if there is an offset
	offset          biasOffset
}

// flushEvery is the number of units after which their sum moves to float64. Rounding errors would
// otherwise grow faster than the sample.
const flushEvery = 5 * kernel.MaxEvenRows

func newClipper(n *Network) *clipper {
	rows := kernel.MaxEvenRows
	if n.CheckBatch(rows) != nil {
		rows = 1
	}
	c := &clipper{chunk: allocateTrainer(n, rows), nonFinite: make([]bool, rows),
		unitGrad: make([]float32, n.size), total: make([]float64, n.size),
		maxSquaredNorms: make([]float64, rows), residuals: make([]float64, rows)}
	for i := range n.nodes {
		if n.nodes[i].root == i {
			c.layers = append(c.layers, newClippedLayer(&n.nodes[i], &c.chunk.passes[i]))
		}
	}
	for i := range c.layers {
		if c.layers[i].trainable() {
			c.trained = append(c.trained, &c.layers[i])
		}
	}
	return c
}

// begin prepares a training.
func (c *clipper) begin(params []float32, examples int, p *Private) error {
	c.units, c.numProbes = examples, c.probes(p)
	c.offset, c.clip = newBiasOffset(c.chunk.network, params, p)
	if p.Units != nil {
		c.units = len(p.Units)
	}
	if !c.distinct(examples, p.Units...) {
		return errors.New("an example of a unit occurs twice, or does not exist")
	}
	for i := range c.layers {
		c.layers[i].all.params = c.layers[i].paramsOf(params)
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

// step samples units, and writes the sum of their clipped gradients.
func (c *clipper) step(sum, x, y []float32, p *Private) error {
	defer c.offset.write(sum)
	if p.Draw != nil {
		return c.sumDrawn(sum, p)
	}
	sample := p.Sample(c.units)
	if !c.distinct(c.units, sample) {
		return errors.New("a sampled unit occurs twice, or does not exist")
	}
	c.sum(sum, x, y, sample, p.Units)
	return nil
}

// sumDrawn is sum for the units that Private.Draw brings.
func (c *clipper) sumDrawn(sum []float32, p *Private) error {
	c.reset(sum)
	clear(c.total)
	n, valid, all := c.chunk.network, true, []int32(nil)
	err := p.Draw(func(x, y []float32, units [][]int32) {
		examples := len(x) / n.Inputs()
		if valid = valid && len(y) == examples*n.Targets() && c.distinct(examples, units...); !valid {
			return
		}
		if units != nil {
			examples = len(units)
		}
		all = identityOrder(all, examples)
		c.flushToTotal(sum, x, y, all, units)
	})
	if !valid {
		return errors.New("a drawn example occurs twice, does not exist, or has no target")
	}
	c.writeTotal(sum)
	return err
}

// sum writes the sum of the sample's clipped gradients. units is Private.Units.
func (c *clipper) sum(sum, x, y []float32, sample []int32, units [][]int32) {
	c.reset(sum)
	if len(sample) <= flushEvery {
		c.add(sum, x, y, sample, units)
		return
	}
	clear(c.total)
	c.flushToTotal(sum, x, y, sample, units)
	c.writeTotal(sum)
}

// reset begins a step.
func (c *clipper) reset(sum []float32) {
	for i := range c.layers {
		c.layers[i].transpose()
	}
	clear(sum)
}

// flushToTotal adds the sample's clipped gradients to the total. sum is zero before and afterwards.
func (c *clipper) flushToTotal(sum, x, y []float32, sample []int32, units [][]int32) {
	total := c.total[:len(sum)]
	for part := range slices.Chunk(sample, flushEvery) {
		c.add(sum, x, y, part, units)
		for i, v := range sum {
			total[i] += float64(v)
		}
		clear(sum)
	}
}

// writeTotal writes the total to sum.
func (c *clipper) writeTotal(sum []float32) {
	for i, v := range c.total[:len(sum)] {
		sum[i] = float32(v)
	}
}

// add packs whole units into chunks, and adds their clipped gradients.
func (c *clipper) add(sum, x, y []float32, sample []int32, units [][]int32) {
	for i, u := range sample {
		rows := sample[i : i+1]
		if units != nil {
			rows = units[u]
		}
		switch {
		case len(rows) == 0 || !c.validExamples(x, y, rows):
		case len(rows) > c.chunk.batch:
			c.addLarge(sum, x, y, rows)
		default:
			if len(c.rows)+len(rows) > c.chunk.batch {
				c.flushPending(sum, x, y)
			}
			c.rows = append(c.rows, rows...)
			c.ends = append(c.ends, len(c.rows))
		}
	}
	c.flushPending(sum, x, y)
}

// validExamples reports whether the examples have finite inputs, and valid ids and targets.
func (c *clipper) validExamples(x, y []float32, rows []int32) bool {
	n := c.chunk.network
	w, k := n.Inputs(), n.Targets()
	for _, r := range rows {
		in := x[int(r)*w:][:w]
		if at, _ := n.BadID(in); at >= 0 || !flat.Finite(in) {
			return false
		}
		for _, v := range y[int(r)*k:][:k] {
			if !n.loss.Accepts(v) {
				return false
			}
		}
	}
	return true
}

// flushPending adds the units that wait for a chunk.
func (c *clipper) flushPending(sum, x, y []float32) {
	c.propagate(c.chunk.load(x, y, c.rows))
	from := 0
	for _, to := range c.ends {
		if !slices.Contains(c.nonFinite[from:to], true) {
			c.setUnitWeights(from, to, to-from)
			c.addUnit(sum, from, to)
		}
		from = to
	}
	for _, l := range c.trained {
		l.addScaled(sum)
	}
	c.rows, c.ends = c.rows[:0], c.ends[:0]
}

// addUnit adds the unit that has the given examples of the chunk.
func (c *clipper) addUnit(sum []float32, from, to int) {
	factor := c.addMaterialised(sum, c.squaredNorm(from, to), true)
	for _, l := range c.trained {
		if l.ghost && factor > 0 {
			l.scale(sum, from, to, factor)
		}
	}
	if factor > 0 {
		c.offset.add(c.residual(from, to), to-from)
	}
}

// squaredNorm returns the squared norm of some examples' gradient in the ghost layers, and forms
// the rest of it in c.unit.
func (c *clipper) squaredNorm(from, to int) (squares float64) {
	for _, l := range c.trained {
		var ghost float64
		if ghost, l.ghost = l.ghostNorm(from, to); !l.ghost {
			l.addGradient(c.unitGrad, from, to)
		}
		squares += ghost
	}
	return squares
}

// addLarge adds a unit that needs several chunks.
func (c *clipper) addLarge(sum, x, y []float32, rows []int32) {
	ok, residual := true, 0.0
	for part := range slices.Chunk(rows, c.chunk.batch) {
		c.propagate(c.chunk.load(x, y, part))
		ok = ok && !slices.Contains(c.nonFinite[:len(part)], true)
		residual += c.residual(0, len(part))
		c.setUnitWeights(0, len(part), len(rows))
		for _, l := range c.trained {
			l.ghost = false
			l.addGradient(c.unitGrad, 0, len(part))
		}
	}
	if factor := c.addMaterialised(sum, 0, ok); ok && factor > 0 {
		c.offset.add(residual, len(rows))
	}
}

// addMaterialised clips the gradient in c.unit, adds it if ok, and clears it. squares is the
// squared norm of the unit's gradient in the ghost layers, which must be scaled by the same factor.
func (c *clipper) addMaterialised(sum []float32, squares float64, ok bool) (factor float32) {
	if factor = clipFactor(c.materialisedSquaredNorm(squares), c.clip); ok && factor > 0 {
		for _, r := range c.writtenRanges {
			kernel.Axpy(sum[r.From:r.To], factor, c.unitGrad[r.From:r.To])
		}
	}
	zero(c.unitGrad, c.writtenRanges)
	return factor
}

// materialisedSquaredNorm adds the squared norm of c.unit to squares, and notes its ranges in
// c.formed.
func (c *clipper) materialisedSquaredNorm(squares float64) float64 {
	c.writtenRanges = c.writtenRanges[:0]
	for _, l := range c.trained {
		c.writtenRanges = l.takeWrittenRanges(c.writtenRanges)
	}
	for _, r := range c.writtenRanges {
		squares += squaredNorm(c.unitGrad[r.From:r.To])
	}
	return squares
}

// propagate leaves in every layer the deltas of n loaded examples, each for its own loss.
func (c *clipper) propagate(n int) {
	t := c.chunk
	padded := min(t.batch, (n+kernel.EvenRows-1)/kernel.EvenRows*kernel.EvenRows)
	for i := range c.layers {
		c.layers[i].forwardChunk(n, padded)
	}
	c.probe(n, padded)
	c.takeOffset(n)
	top, w, k := &t.passes[len(t.passes)-1], t.network.Outputs(), t.network.Targets()
	for i := range n {
		loss := t.loss.Gradient(1, top.out[i*w:][:w], t.y[i*k:][:k], top.dout[i*w:][:w])
		c.nonFinite[i] = loss-loss != 0
	}
	c.backward(n, padded)
}

// backward passes the last layer's deltas down.
func (c *clipper) backward(n, padded int) {
	for i := len(c.layers) - 1; i >= 0; i-- {
		if c.layers[i].needsGrad {
			c.layers[i].backwardDeltas(n, padded)
		}
	}
}
