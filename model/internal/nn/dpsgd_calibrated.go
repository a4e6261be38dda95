package nn

import (
	"math"
	"slices"

	"choir.example/model/internal/losses"
	"choir.example/model/kernel"
)

// Clipping shortens the gradients of surprising labels most. So DP-SGD learns too few of a rare
// class, and the median of a number. Private.Calibrated avoids both within the same clip norm.
//
// Classes. An example's gradient is scaled by the factor that the longest gradient of all labels
// would need. That factor does not depend on the example's own label, so the expected gradient
// vanishes where the model gives the true probabilities. The unit is then clipped as ever, so its
// bound rests on none of this.
//
// Numbers. Their residual has no bound, and a factor for the far labels would drown the near ones
// in noise. So only the last layer's bias, the offset, learns from the whole residual. All else
// learns from clipped gradients of the output without the offset. If it saw the offset, it would
// pull the answers back to the median, and the two would drift apart.
//
// Each unit splits the clip norm by its own residual: the offset takes what it needs, and the rest
// is clipped to what is left. A fixed share would have to cut far labels, such as all that count in
// a label that is mostly 0, or shrink every residual against the same noise.

const (
	// offsetSlope is the part of the clip norm that the offset takes for a residual of one deviation
	// of the label.
	offsetSlope = .1
	// maxOffsetShare is the largest such part. So residuals count in full up to 9.5 deviations, and
	// the rest keeps at least √(1 − .95²), or 31 %.
	maxOffsetShare = .95
	// offsetGain lengthens the offset's steps, which offsetSlope makes short. Without it the offset
	// would lag behind the rest in the two rounds of a recurring job's first run.
	offsetGain = 2
)

// biasOffset sums the gradient of the bias that gives a model of a number its mean.
type biasOffset struct {
	index int // among the parameters; -1 if there is no offset
	value *float32
	clip  float64 // of a whole unit
	sum   float64

	// Of the unit that is being clipped:
	seen     int     // examples that reserve has seen; 0 after the last
	residual float64 // their sum
	reserved float64 // part of the clip norm
}

// newBiasOffset returns the offset of a training, and the clip norm of the rest until reserve cuts
// it.
func newBiasOffset(n *Network, params []float32, p *Private) (o biasOffset, rest float64) {
	last := n.last()
	if !p.Calibrated || !losses.LearnsMean(n.loss) || n.CheckBaseRate() != nil || !last.trainable() {
		return biasOffset{index: -1}, p.Clip
	}
	at := last.paramOffset + last.size() - last.width
	return biasOffset{index: at, value: &params[at], clip: p.Clip}, p.Clip
}

// reserve notes the residual of the next part of a unit's examples. After the last part it has
// reserved the offset's part of the clip norm, and returns the clip norm of the rest.
func (o *biasOffset) reserve(residual float64, part, examples int) (rest float64) {
	if o.seen == 0 {
		o.residual = 0
	}
	o.seen, o.residual = (o.seen+part)%examples, o.residual+residual
	o.reserved = math.Abs(offsetPart(o.residual, examples, maxOffsetShare))
	return o.clip * math.Sqrt(1-o.reserved*o.reserved)
}

// add adds a unit of so many examples, whose residuals have the given sum. It takes no more of the
// clip norm than is reserved.
func (o *biasOffset) add(residual float64, examples int) {
	o.sum += o.clip * offsetPart(residual, examples, o.reserved)
}

// offsetPart returns a unit's gradient of the offset in clip norms, from -limit to limit.
func offsetPart(residual float64, examples int, limit float64) float64 {
	if math.IsNaN(residual) {
		return 0
	}
	return min(max(residual*exampleWeight(examples)*offsetSlope, -limit), limit)
}

// write ends a step. It replaces what the clipped gradients left at the offset's place in the sum.
func (o *biasOffset) write(sum []float32) {
	if o.index >= 0 {
		sum[o.index] = float32(o.sum)
	}
	o.sum = 0
}

// applyGain applies offsetGain to the noised sum.
func (o *biasOffset) applyGain(noised []float32) {
	if o.index >= 0 {
		noised[o.index] *= offsetGain
	}
}

// exampleWeight is the weight of each example in a unit. A customer's labels may all agree. With
// more weight their sum would then be clipped, and more so for the surprising label.
func exampleWeight(examples int) float64 { return 1 / float64(examples) }

// maxProbes is the most labels that are tried for each example. Each costs a backward pass.
const maxProbes = 32

// probes returns how many labels are tried for each example: all, only the least likely one, or
// none. Of two classes, the less likely one has the longer gradient. Of many it has about the
// longest, which must do where backward passes are expensive.
func (c *clipper) probes(p *Private) int {
	classes := losses.NumClasses(c.chunk.network.loss)
	expensive := func(l clippedLayer) bool {
		return l.needsGrad && l.size() > 0 && l.reads == nil && (l.dense == nil || l.dense.positions > 1)
	}
	switch {
	case !p.Calibrated || classes == 0:
		return 0
	case classes == 2 || classes > maxProbes || slices.ContainsFunc(c.layers, expensive):
		return 1
	}
	return classes
}

// probe finds the longest gradient that a label gives each of n examples, after the forward pass.
func (c *clipper) probe(n, padded int) {
	t := c.chunk
	top, w := &t.passes[len(t.passes)-1], t.network.Outputs()
	clear(c.maxSquaredNorms)
	for class := range c.numProbes {
		for i := range n {
			out := top.out[i*w:][:w]
			c.label[0] = float32(class)
			if c.numProbes == 1 {
				c.label[0] = argmin(out)
			}
			t.loss.Gradient(1, out, c.label[:], top.dout[i*w:][:w])
		}
		c.backward(n, padded)
		for i := range c.layers {
			if l := &c.layers[i]; l.saved != nil { // its backward pass may have overwritten that
				l.forwardChunk(n, padded)
			}
		}
		for i := range n {
			c.maxSquaredNorms[i] = max(c.maxSquaredNorms[i],
				c.materialisedSquaredNorm(c.squaredNorm(i, i+1)))
			zero(c.unitGrad, c.writtenRanges)
		}
	}
}

// argmin returns the class with the lowest logit. A single logit is that of class 1.
func argmin(logits []float32) float32 {
	if len(logits) == 1 && logits[0] < 0 {
		return 1
	}
	return float32(max(slices.Index(logits, slices.Min(logits)), 0))
}

// setUnitWeights prepares the clipping of a unit of so many examples, for those of them that are in
// the chunk. For a number it splits the clip norm, and for classes it scales the deltas.
func (c *clipper) setUnitWeights(from, to, examples int) {
	if c.offset.index >= 0 {
		c.clip = c.offset.reserve(c.residual(from, to), to-from, examples)
	}
	for i := from; i < to && c.numProbes > 0; i++ {
		factor := clipFactor(c.maxSquaredNorms[i], c.clip*exampleWeight(examples))
		for _, l := range c.trained {
			kernel.Scale(l.all.dout[i*l.width:][:l.width], factor)
		}
	}
}

// takeOffset notes the residuals of n examples, and takes the offset out of their outputs.
func (c *clipper) takeOffset(n int) {
	t := c.chunk
	out, w := t.passes[len(t.passes)-1].out, t.network.Outputs()
	for i := 0; i < n && c.offset.index >= 0; i++ {
		c.residuals[i] = float64(out[i*w]) - float64(t.y[i])
		out[i*w] -= *c.offset.value
	}
}

// residual returns the sum of the residuals of some examples of the chunk.
func (c *clipper) residual(from, to int) (sum float64) {
	for _, r := range c.residuals[from:to] {
		sum += r
	}
	return sum
}
