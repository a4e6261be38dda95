package nn

import (
	"math"
	"slices"

	"choir.example/internal/kernel"
	"choir.example/model/internal/losses"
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
	// offsetSlope scales the gradient of the output bias (the offset). A residual of one standard
	// deviation of the label gives a gradient of offsetSlope times the clipping norm.
	offsetSlope = .1
	// maxOffsetShare is the largest fraction of the clipping norm that the gradient of the output
	// bias may use. Residuals of up to 9.5 standard deviations are therefore not clipped, and the
	// other parameters keep at least √(1 − 0.95²), or 31%, of the norm.
	maxOffsetShare = .95
	// offsetGain is a factor that speeds up the learning of the output bias (the offset). The
	// bias's gradient is scaled down by offsetSlope, so it would otherwise learn more slowly than
	// the other parameters. Speed matters because the first run of a recurring job has only two
	// rounds.
	offsetGain = 2
)

// biasOffset accumulates the gradient of a regression model's output bias, which is also called the
// offset. This parameter learns the label's mean.
type biasOffset struct {
	// index is the position of the output bias in the parameters. It is -1 unless calibrated
	// regression is in use.
	index int
	value *float32
	clip  float64 // maximum gradient norm of one example or user, over all parameters
	sum   float64

	// The fields below describe the current privacy unit (one example or one user).
	//
	// `seen` counts the unit's examples that have been processed so far. It is reset to 0 after the
	// last one.
	seen     int
	residual float64 // residual is the sum of output minus target over the examples processed so far.
	// reserved is the fraction of the clipping norm that is set aside for the output bias.
	reserved float64
}

// newBiasOffset returns the accumulator for the output bias's gradient in a DP-SGD training run. It
// also returns the initial clipping norm for the other parameters. The reserve method later reduces
// that norm for each example or user.
func newBiasOffset(n *Network, params []float32, p *Private) (o biasOffset, rest float64) {
	last := n.last()
	if !p.Calibrated || !losses.LearnsMean(n.loss) || n.CheckBaseRate() != nil || !last.trainable() {
		return biasOffset{index: -1}, p.Clip
	}
	at := last.paramOffset + last.size() - last.width
	return biasOffset{index: at, value: &params[at], clip: p.Clip}, p.Clip
}

// reserve divides the clipping norm between the output bias and the other parameters, for one
// privacy unit (an example or a user). It returns the clipping norm that remains for the other
// parameters.
//
// A large unit is processed in parts, with one call per part, and only the last call's result is
// valid. `residual` is the part's summed residual. `part` and `examples` are the numbers of
// examples in the part and in the whole unit.
func (o *biasOffset) reserve(residual float64, part, examples int) (rest float64) {
	if o.seen == 0 {
		o.residual = 0
	}
	o.seen, o.residual = (o.seen+part)%examples, o.residual+residual
	o.reserved = math.Abs(offsetPart(o.residual, examples, maxOffsetShare))
	return o.clip * math.Sqrt(1-o.reserved*o.reserved)
}

// add accumulates the output bias's gradient for one privacy unit (an example or a user). The
// arguments are the unit's summed residual and its number of examples. The gradient is clipped to
// the share of the clipping norm that biasOffset.reserve set aside.
func (o *biasOffset) add(residual float64, examples int) {
	o.sum += o.clip * offsetPart(residual, examples, o.reserved)
}

// offsetPart returns the output bias's gradient for one privacy unit (example or user), as a
// fraction of the clipping norm. The result is clamped to [-limit, limit].
func offsetPart(residual float64, examples int, limit float64) float64 {
	if math.IsNaN(residual) {
		return 0
	}
	return min(max(residual*exampleWeight(examples)*offsetSlope, -limit), limit)
}

// write is called at the end of a DP-SGD step. It stores the accumulated gradient of the output
// bias at the bias's index in sum, and resets the accumulator.
func (o *biasOffset) write(sum []float32) {
	if o.index >= 0 {
		sum[o.index] = float32(o.sum)
	}
	o.sum = 0
}

// applyGain multiplies the output bias's gradient by offsetGain, after noise has been added.
func (o *biasOffset) applyGain(noised []float32) {
	if o.index >= 0 {
		noised[o.index] *= offsetGain
	}
}

// exampleWeight returns the weight of each of a user's examples. The weights add up to 1, so the
// user's summed gradient stays within the clipping norm even if all examples have the same label.
// Without the weights, clipping would shrink the gradients of unlikely labels the most, and so bias
// the predictions.
func exampleWeight(examples int) float64 { return 1 / float64(examples) }

// Calibrated DP-SGD tries several labels on each example, to find the label with the largest
// gradient. maxProbes is the maximum number of labels to try. Each label costs one backward pass.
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

// probe finds the largest squared gradient norm that each of n examples could have under any label,
// and stores it in c.maxSquaredNorms. It runs one backward pass for each label that it tries (see
// probes). It must be called after the forward pass.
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
			// The backward pass may have overwritten values that the layer saved during its forward
			// pass. Repeat the forward pass to restore them.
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

// setUnitWeights prepares the gradients of one privacy unit (an example or a user) for unbiased
// clipping; see Private.Calibrated. It handles the current chunk's examples in the index range
// [from, to), which must all belong to that unit. `examples` is the unit's total number of
// examples.
//
// For regression, it divides the clipping norm between the output bias and the other parameters.
// For classification, it scales each layer's output gradients.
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

// takeOffset records the residual (output minus target) of each of n examples, and then subtracts
// the output bias from their outputs. It does nothing unless calibrated regression is in use.
func (c *clipper) takeOffset(n int) {
	t := c.chunk
	out, w := t.passes[len(t.passes)-1].out, t.network.Outputs()
	for i := 0; i < n && c.offset.index >= 0; i++ {
		c.residuals[i] = float64(out[i*w]) - float64(t.y[i])
		out[i*w] -= *c.offset.value
	}
}

// residual returns the sum of the residuals (output minus target) of the current chunk's examples
// in the index range [from, to).
func (c *clipper) residual(from, to int) (sum float64) {
	for _, r := range c.residuals[from:to] {
		sum += r
	}
	return sum
}
