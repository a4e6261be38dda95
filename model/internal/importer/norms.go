package importer

import (
	"errors"
	"math"
	"slices"

	"choir.example/model/internal/nn"
)

var errTraining = errors.New("the model was exported in training mode; call model.eval() before " +
	"exporting")

func batchNorm(c *call) (value, error) {
	x, err := c.floatInput(0)
	if err != nil {
		return value{}, err
	}
	if len(c.Outputs) > 1 {
		return value{}, errTraining
	}
	if len(x.shape) < 2 || x.batchAxis == 1 {
		return value{}, errAcrossBatch
	}
	var vectors [4][]float32
	for i := range vectors {
		if vectors[i], err = c.constantVector(i+1, x.shape[1]); err != nil {
			return value{}, err
		}
	}
	gain, bias, mean, variance := vectors[0], vectors[1], vectors[2], vectors[3]
	for i := range gain {
		factor := float64(gain[i]) / math.Sqrt(float64(variance[i])+float64(c.Float("epsilon", 1e-5)))
		gain[i], bias[i] = float32(factor), float32(float64(bias[i])-float64(float64(mean[i])*factor))
	}
	shape := slices.Repeat([]int{1}, len(x.shape))
	shape[1] = len(gain)
	return c.scaled(x, shape, gain, bias)
}

// layerEpsilon is the constant that choir's layer normalisation adds to the variance.
const layerEpsilon = 1e-5

func layerNorm(c *call) (value, error) {
	x, err := c.floatInput(0)
	if err != nil {
		return value{}, err
	}
	axis, err := axisOf(c.Int("axis", -1), len(x.shape))
	if err != nil {
		return value{}, err
	}
	if axis != len(x.shape)-1 || axis == x.batchAxis {
		return value{}, unsupported("normalising over axes other than the last")
	}
	gain, errGain := c.constantVector(1, x.shape[axis])
	bias, errBias := c.constantVector(2, x.shape[axis])
	x, err = c.asChannels(x, axis)
	if err := errors.Join(errGain, errBias, err); err != nil {
		return value{}, err
	}
	if epsilon := c.Float("epsilon", layerEpsilon); !almostEqual(epsilon, layerEpsilon) {
		// choir's layer norm has a fixed epsilon, but the graph uses a different one. Scale the
		// input to compensate: multiplying it by k is equivalent to dividing epsilon by k².
		factor := float32(math.Sqrt(layerEpsilon / float64(epsilon)))
		x = x.viewOn(nn.LayerSpec{Kind: "scale", Frozen: true},
			slices.Repeat([]float32{factor}, len(gain)), make([]float32, len(gain)))
	}
	return x.viewOn(nn.LayerSpec{Name: c.module(), Kind: "layernorm"}, gain, bias), nil
}

// scaled adds a layer that computes x·factor + shift. The factor and the shift are constants that
// are broadcast to the shape of x. The layer is frozen if x holds booleans, or if x is just the
// network's input, possibly rearranged or scaled.
func (c *call) scaled(x value, shape []int, factor, shift []float32) (value, error) {
	x, err := c.makeBijective(x)
	if err != nil {
		return value{}, err
	}
	// Find out which factor and shift apply to each element of x. To do so, number the constants
	// and broadcast these numbers to the shape of x. Using viewOf ensures that the numbers count
	// towards the import's memory limit.
	index, err := c.viewOf(x.layer, shape, noAxis)
	if err == nil {
		index, err = c.broadcast(index, x.shape)
	}
	if err != nil {
		return value{}, err
	}
	own := perChannel(x, index.indices)
	if own == nil {
		x.layer = x.layer.flattened()
		own = perChannel(x, index.indices)
	}
	if err := chargeBudget(&c.indexBudget, 2, len(own)); err != nil {
		return value{}, err
	}
	weight, bias := make([]float32, len(own)), make([]float32, len(own))
	for channel, i := range own {
		weight[channel], bias[channel] = factor[i], shift[i]
	}
	spec := nn.LayerSpec{Name: c.module(), Kind: "scale",
		Frozen: x.layer.mask || x.layer.isInput(maxRuns)}
	return x.viewOn(spec, weight, bias), nil
}

// perChannel converts a list with one number per element of x into a list with one number per
// channel of x's layer. It returns nil if two elements of the same channel have different numbers.
// x must contain each output of its layer exactly once (see isBijective).
func perChannel(x value, numbers []int32) []int32 {
	own := slices.Repeat([]int32{-1}, x.layer.channels())
	for i, place := range x.indices {
		channel := int(place) % len(own)
		if own[channel] >= 0 && own[channel] != numbers[i] {
			return nil
		}
		own[channel] = numbers[i]
	}
	return own
}

// isInput reports whether the output of layer l is just the network's input, possibly rearranged or
// scaled. `steps` limits the number of layers that are examined.
func (l *layer) isInput(steps int) bool {
	if l.Kind == "" || l.codes != nil {
		return true
	}
	moves := []string{"flatten", "select", "channels", "shuffle", "concat", "gather"}
	if steps <= 0 || !(l.Frozen || slices.Contains(moves, l.Kind)) {
		return false
	}
	return !slices.ContainsFunc(l.from, func(from *layer) bool {
		return !from.isInput(steps/len(l.from) - 1)
	})
}
