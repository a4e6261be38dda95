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
// the expected gradient is zero when the model predicts the true probabilities. The gradient of the
// privacy unit (an example or a user) is then clipped as usual, so its bound does not depend on
// this scaling.
//
// For regression, the residual is unbounded. A factor small enough for labels far from the
// prediction would drown the gradients of the other labels in noise. Therefore only the last
// layer's bias, called the offset, learns from the full residual. All other parameters learn from
// clipped gradients that are computed with the offset subtracted from the output. If the offset
// were included, these parameters would pull predictions back towards the median, while the offset
// would drift ever further in the opposite direction.
//
// The clipping norm is divided separately for each unit, according to the unit's residual. The
// offset gets the share that it needs, and the other parameters' gradient is clipped to the
// remainder. A fixed share would have one of two drawbacks. It would either truncate large
// residuals, which carry all the information in a label that is mostly 0, or shrink every residual
// while the noise stays the same.

const (
	// offsetSlope is the fraction of the clipping norm that goes to the output bias (the offset)
	// when the residual is one standard deviation of the label.
	offsetSlope = .1
	// maxOffsetShare is the largest fraction of the clipping norm that the offset may use.
	// Residuals of up to 9.5 standard deviations therefore count in full, and the other parameters
	// keep at least √(1 − 0.95²), or 31%, of the norm.
	maxOffsetShare = .95
	// offsetGain multiplies the gradient of the output bias (the offset), which offsetSlope makes
	// small. Without it, the offset would learn more slowly than the other parameters. That matters
	// in the first run of a recurring job, which has only two rounds.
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

// reserve records the summed residual of some of a unit's examples. The part argument is the number
// of these examples, and the examples argument is the size of the whole unit. Once the whole unit
// has been recorded, the offset's share of the clipping norm is reserved, and the result is the
// clipping norm left for the other parameters.
func (o *biasOffset) reserve(residual float64, part, examples int) (rest float64) {
	if o.seen == 0 {
		o.residual = 0
	}
	o.seen, o.residual = (o.seen+part)%examples, o.residual+residual
	o.reserved = math.Abs(offsetPart(o.residual, examples, maxOffsetShare))
	return o.clip * math.Sqrt(1-o.reserved*o.reserved)
}

// add adds a unit's gradient for the offset, given the unit's summed residual and number of
// examples. The gradient is limited to the share of the clipping norm that the reserve method set
// aside.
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

// exampleWeight returns the weight of each example in a unit with the given number of examples. The
// weights add up to 1, because all of a user's examples may have the same label. With larger
// weights, the summed gradient of such a user would be clipped. It would be clipped more for an
// unlikely label, which would bias the predictions again.
func exampleWeight(examples int) float64 { return 1 / float64(examples) }

// maxProbes is the maximum number of labels that are tried for each example, to find the label with
// the largest gradient. Each label costs one backward pass.
const maxProbes = 32

// probes returns how many labels are tried for each example, to find the label with the largest
// gradient. It returns 0 unless the model is a classifier and p.Calibrated is set.
//
// Normally all labels are tried. With two classes, only the less likely label is tried, because it
// always has the larger gradient. If there are many classes or backward passes are expensive, only
// the least likely label is tried, because its gradient is approximately the largest.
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

// probe tries the candidate labels (see probes) on each of n examples, and records each example's
// largest squared gradient norm. It must be called after the forward pass.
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

// setUnitWeights prepares rows [from, to) of the chunk for clipping. These rows belong to one unit,
// and the examples argument is the size of that whole unit. For regression, setUnitWeights divides
// the clipping norm between the offset and the other parameters. For classification, it scales each
// layer's output gradients.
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
