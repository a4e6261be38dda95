// Package losses implements the loss functions that training minimises. Packages nn and families
// look them up by name with [New].
//
// To add a loss, implement [Loss] in a new file and add an entry to the losses map.
package losses

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/config/nearest"
)

// Loss is a loss function. Its value is averaged over the examples and, for sequences, over the
// positions.
type Loss interface {
	Targets() int // number of targets for one example
	// Accepts reports whether y is a valid target. ValidTargets describes the valid targets for use
	// in error messages.
	Accepts(y float32) bool
	ValidTargets() string
	// Gradient returns the mean loss of n examples. It also computes that loss's gradient with
	// respect to the model's outputs (`out`), and writes it to `dout`.
	Gradient(n int, out, y, dout []float32) float64
}

// losses maps each loss name to its constructor, which takes the shape of one example's output.
var losses = map[string]func(shape []int) (Loss, error){
	"hinge":    newHinge,
	"logistic": newLogistic,
	"softmax":  newSoftmax,
	"squared":  newSquared,

	"soft-labels": newSoftLabels,

	"squared-hinge": newSquaredHinge,

	"bpr":             newBPR,
	"sampled-softmax": newSampledSoftmax,
}

// Names returns the names of the losses in sorted order.
func Names() []string { return slices.Sorted(maps.Keys(losses)) }

// New returns the named loss for outputs of the given shape.
func New(name string, shape []int) (Loss, error) {
	if l, ok := parseIntervalLoss(name); ok {
		return l, l.check(shape)
	}
	build, ok := losses[name]
	if !ok {
		return nil, &nearest.Unknown{Word: name, Known: Names()}
	}
	l, err := build(shape)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return l, nil
}

// classes is a number of classes. The valid targets are the integers from 0 to classes-1.
type classes int

func (c classes) Accepts(y float32) bool {
	return y >= 0 && y < float32(c) && y == float32(math.Trunc(float64(y)))
}

func (c classes) ValidTargets() string { return fmt.Sprintf("a class from 0 to %d", int(c)-1) }
