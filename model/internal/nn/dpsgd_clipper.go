package nn

import (
	"errors"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
)

// clipper sums clipped gradients for DP-SGD. It runs one forward and one backward pass over a chunk
// of examples. It keeps each layer's inputs and deltas (the gradients with respect to the layer's
// outputs before the activation). From the inputs and deltas, it computes both the gradient norm of
// each privacy unit (example or user) and the clipped sum.
//
// An example's deltas are bit-for-bit independent of the other examples and of its position in the
// chunk. This matters because, near the kink of a ReLU, a difference in the last bit could change
// the whole gradient.
type clipper struct {
	chunk   *Trainer        // provides the buffers for one chunk of examples
	layers  []clippedLayer  // the network's layers, except those that only reshape their input
	trained []*clippedLayer // the layers whose gradients are summed
	clip    float64
	units   int    // number of privacy units (examples or users) in the training data
	seen    rowSet // scratch space with which c.distinct detects duplicate indices

	rows []int32 // indices of the examples that are queued to be processed together
	// `ends` has one entry per queued privacy unit (example or user). The entry is the index in
	// `rows` just after the unit's last example.
	ends      []int
	nonFinite []bool // per example in the chunk: whether its loss is NaN or infinite
	// unitGrad holds the gradient of one privacy unit (example or user). It is zero outside the
	// ranges in writtenRanges.
	unitGrad      []float32
	writtenRanges []flat.Range
	total         []float64 // running sum of the clipped gradients; see flushEvery

	// The remaining fields are used only if Private.Calibrated is set.
	//
	// numProbes is the number of candidate labels that are tried on each example, in order to find
	// the example's largest possible gradient.
	numProbes int
	label     [1]float32 // label holds the candidate label whose gradient is being measured.
	// maxSquaredNorms holds, for each example in the chunk, the largest squared gradient norm that
	// any candidate label produced.
	maxSquaredNorms []float64
	// residuals holds output minus target for each example in the chunk. It is used only for
	// regression.
	residuals []float64
	offset    biasOffset
}

// flushEvery is the maximum number of clipped gradients that are summed in float32. Each such
// partial sum is then added to a float64 total. This limits the rounding error, which in float32
// alone would grow faster than the number of gradients.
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

// begin prepares the clipper for a training run.
func (c *clipper) begin(params []float32, examples int, p *Private) error {
	c.units, c.numProbes = examples, c.probes(p)
	c.offset, c.clip = newBiasOffset(c.chunk.network, params, p)
	if p.Units != nil {
		c.units = len(p.Units)
	}
	if !c.distinct(examples, p.Units...) {
		return errors.New("Private.Units lists an example twice, or lists an example that does not exist")
	}
	for i := range c.layers {
		c.layers[i].all.params = c.layers[i].paramsOf(params)
	}
	return nil
}

// distinct reports whether all numbers in the lists are in [0, n) and no number occurs twice.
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

// step samples the privacy units (examples or users) for one DP-SGD step, and writes the sum of
// their clipped gradients to its first argument.
func (c *clipper) step(sum, x, y []float32, p *Private) error {
	defer c.offset.write(sum)
	if p.Draw != nil {
		return c.sumDrawn(sum, p)
	}
	sample := p.Sample(c.units)
	if !c.distinct(c.units, sample) {
		return errors.New("Private.Sample returned an index that is duplicated or out of range")
	}
	c.sum(sum, x, y, sample, p.Units)
	return nil
}

// sumDrawn calls Private.Draw to sample the examples for one DP-SGD step. It stores the total of
// their clipped gradients in `sum`.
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
		return errors.New("Private.Draw supplied an example that is listed twice, does not exist or " +
			"has no target")
	}
	c.writeTotal(sum)
	return err
}

// sum adds up the clipped gradients of the sampled privacy units (examples or users), and stores
// the result in the slice `sum`. `units` lists each user's examples, as in Private.Units.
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

// reset prepares the layers for a new step and clears sum.
func (c *clipper) reset(sum []float32) {
	for i := range c.layers {
		c.layers[i].transpose()
	}
	clear(sum)
}

// flushToTotal adds the clipped gradients of the sampled examples or users to c.total. It uses
// `sum` as scratch space, which must be zero on entry and is zero again on return.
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

// writeTotal converts c.total to float32 and stores it in sum.
func (c *clipper) writeTotal(sum []float32) {
	for i, v := range c.total[:len(sum)] {
		sum[i] = float32(v)
	}
}

// add clips the gradient of each sampled privacy unit (example or user) and adds it to sum. It
// packs several units into each chunk of examples, and splits a unit only if the unit is larger
// than a chunk.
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

// flushPending runs the examples queued in c.rows through the network together, adds their clipped
// gradients to sum, and empties the queue.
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

// addUnit clips the gradient of one privacy unit (example or user) and adds it to sum. The unit
// consists of examples [from, to) of the current chunk.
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

// squaredNorm returns the squared gradient norm of examples [from, to). It covers only the layers
// that can compute this norm without computing the gradient itself (ghost clipping). For all other
// layers, it computes the gradient and adds it to c.unitGrad.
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

// addLarge clips the gradient of a user who has too many examples to process at once, and adds it
// to sum.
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

// addMaterialised clips the gradient of one example or user, which is stored in c.unitGrad. If `ok`
// is true, it adds the clipped gradient to `sum`. It then clears c.unitGrad and returns the
// clipping factor.
//
// Some layers compute only the norm of their gradient (ghost clipping), so c.unitGrad omits them.
// `squares` is the squared gradient norm of those layers. The caller must scale their gradients by
// the returned factor.
func (c *clipper) addMaterialised(sum []float32, squares float64, ok bool) (factor float32) {
	if factor = clipFactor(c.materialisedSquaredNorm(squares), c.clip); ok && factor > 0 {
		for _, r := range c.writtenRanges {
			kernel.Axpy(sum[r.From:r.To], factor, c.unitGrad[r.From:r.To])
		}
	}
	zero(c.unitGrad, c.writtenRanges)
	return factor
}

// materialisedSquaredNorm computes the squared norm of the gradient in c.unitGrad, adds it to
// `squares`, and returns the total. It also records in c.writtenRanges which ranges of that
// gradient may be non-zero.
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

// propagate runs the forward and backward passes for the n loaded examples. Afterwards every layer
// holds, for each example, the gradient of that example's loss with respect to the layer's outputs.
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

// backward propagates the loss gradient from the last layer to the earlier layers. It computes no
// parameter gradients.
func (c *clipper) backward(n, padded int) {
	for i := len(c.layers) - 1; i >= 0; i-- {
		if c.layers[i].needsGrad {
			c.layers[i].backwardDeltas(n, padded)
		}
	}
}
