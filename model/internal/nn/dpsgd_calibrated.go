package nn

import (
	"math"
	"slices"

	"choir.example/model/internal/losses"
	"choir.example/model/kernel"
)

// Clipping shrinks the gradients of unlikely labels the most. As a result, DP-SGD underestimates
// the probability of a rare class, and in regression it learns the median instead of the mean.
// Private.Calibrated removes both biases without changing the clipping norm.
//
// For classification, an example's gradient is scaled by the factor that would clip the largest
// gradient among all possible labels. This factor does not depend on the example's actual label, so
// the expected gradient is zero when the model predicts the true probabilities. The unit is then
// clipped as usual, so the bound on its gradient does not depend on this scaling.
//
// For regression, the residual is unbounded, and a factor small enough for distant labels would
// drown nearby labels in noise. Therefore only the last layer's bias, called the offset, learns
// from the full residual. All other parameters learn from clipped gradients of the output without
// the offset. If their gradients included the offset, they would pull predictions back towards the
// median, and they and the offset would drift in opposite directions.
//
// Each unit divides the clipping norm according to its own residual: the offset gets the share that
// it needs, and the other parameters' gradient is clipped to the remainder. A fixed share would
// either truncate large residuals, which carry all the information in a label that is mostly 0, or
// shrink every residual while the noise stays the same.

const (
	// offsetSlope is the fraction of the clipping norm that the offset uses when the residual is
	// one standard deviation of the label.
	offsetSlope = .1
	// maxOffsetShare is the largest fraction of the clipping norm that the offset may use.
	// Residuals of up to 9.5 standard deviations therefore count in full, and the other parameters
	// keep at least √(1 − 0.95²), or 31%, of the norm.
	maxOffsetShare = .95
	// offsetGain scales up the offset's steps, which offsetSlope makes small. Without it, the
	// offset would lag behind the other parameters during the two rounds of a recurring job's first
	// run.
	offsetGain = 2
)

// biasOffset accumulates the gradient of the offset: the output bias through which a regression
// model learns the label's mean.
type biasOffset struct {
	index int // parameter index of the offset; -1 if there is none
	value *float32
	clip  float64 // clipping norm of a whole unit
	sum   float64

	// State of the unit that is being clipped:
	seen     int     // examples passed to reserve so far; reset to 0 after the last one
	residual float64 // sum of those examples' residuals
	reserved float64 // fraction of the clipping norm reserved for the offset
}

// newBiasOffset returns the offset for a training run, and the initial clipping norm for the other
// parameters. The reserve method later reduces that norm for each unit.
func newBiasOffset(n *Network, params []float32, p *Private) (o biasOffset, rest float64) {
	last := n.last()
	if !p.Calibrated || !losses.LearnsMean(n.loss) || n.CheckBaseRate() != nil || !last.trainable() {
		return biasOffset{index: -1}, p.Clip
	}
	at := last.paramOffset + last.size() - last.width
	return biasOffset{index: at, value: &params[at], clip: p.Clip}, p.Clip
}

// reserve records the summed residual of the next part examples of a unit, whose total size is
// examples. Once the whole unit has been recorded, the offset's share of the clipping norm is
// reserved, and the result is the clipping norm left for the other parameters.
func (o *biasOffset) reserve(residual float64, part, examples int) (rest float64) {
	if o.seen == 0 {
		o.residual = 0
	}
	o.seen, o.residual = (o.seen+part)%examples, o.residual+residual
	o.reserved = math.Abs(offsetPart(o.residual, examples, maxOffsetShare))
	return o.clip * math.Sqrt(1-o.reserved*o.reserved)
}

// add adds a unit's offset gradient, given its summed residual and its number of examples. It never
// uses more of the clipping norm than reserve set aside.
func (o *biasOffset) add(residual float64, examples int) {
	o.sum += o.clip * offsetPart(residual, examples, o.reserved)
}

// offsetPart returns a unit's offset gradient as a fraction of the clipping norm, clamped to
// [-limit, limit].
func offsetPart(residual float64, examples int, limit float64) float64 {
	if math.IsNaN(residual) {
		return 0
	}
	return min(max(residual*exampleWeight(examples)*offsetSlope, -limit), limit)
}

// write finishes a step. It overwrites the offset's entry in sum with the accumulated offset
// gradient, and resets the accumulator.
func (o *biasOffset) write(sum []float32) {
	if o.index >= 0 {
		sum[o.index] = float32(o.sum)
	}
	o.sum = 0
}

// applyGain multiplies the offset's entry in the noised sum by offsetGain.
func (o *biasOffset) applyGain(noised []float32) {
	if o.index >= 0 {
		noised[o.index] *= offsetGain
	}
}

// exampleWeight returns the weight of each example in a unit with the given number of examples. All
// of a user's examples may have the same label. With a larger weight, their summed gradient would
// then be clipped, and more strongly for an unlikely label.
func exampleWeight(examples int) float64 { return 1 / float64(examples) }

// maxProbes is the maximum number of labels that are tried for each example. Each label costs one
// backward pass.
const maxProbes = 32

// probes returns the number of labels to try for each example: all labels, only the least likely
// one, or none. With two classes, the less likely label always has the larger gradient. With more
// classes, the least likely label has approximately the largest gradient, and that approximation is
// used when backward passes are expensive.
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

// probe finds, for each of n examples, the largest squared gradient norm among the labels that it
// tries. It must be called after the forward pass.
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
			// The backward pass may have overwritten the layer's saved values.
			if l := &c.layers[i]; l.saved != nil {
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

// argmin returns the class with the lowest logit. A single logit is treated as the logit of class 1
// in a binary classifier.
func argmin(logits []float32) float32 {
	if len(logits) == 1 && logits[0] < 0 {
		return 1
	}
	return float32(max(slices.Index(logits, slices.Min(logits)), 0))
}

// setUnitWeights prepares rows [from, to) of the chunk for clipping. They belong to a unit with the
// given total number of examples. For regression it divides the clipping norm between the offset
// and the other parameters; for classification it scales the deltas.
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

// takeOffset records the residuals of n examples and subtracts the offset from their outputs.
func (c *clipper) takeOffset(n int) {
	t := c.chunk
	out, w := t.passes[len(t.passes)-1].out, t.network.Outputs()
	for i := 0; i < n && c.offset.index >= 0; i++ {
		c.residuals[i] = float64(out[i*w]) - float64(t.y[i])
		out[i*w] -= *c.offset.value
	}
}

// residual returns the sum of the residuals of examples [from, to) of the chunk.
func (c *clipper) residual(from, to int) (sum float64) {
	for _, r := range c.residuals[from:to] {
		sum += r
	}
	return sum
}
