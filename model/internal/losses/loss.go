// Package losses has what training minimises. A new loss is a file and a row in the table losses.
package losses

import (
	"fmt"
	"maps"
	"math"
	"slices"

	"choir.example/internal/config/nearest"
)

// Loss is what training minimises: the mean over the examples, and over the positions of a
// sequence.
type Loss interface {
	Targets() int // number of targets for one example
	// Accepts reports whether a target is valid; ValidTargets describes the valid ones for errors.
	Accepts(y float32) bool
	ValidTargets() string
	// Gradient writes to dout the gradient of the mean loss of n examples with respect to out, and
	// returns the mean loss.
	Gradient(n int, out, y, dout []float32) float64
}

// losses is the table of losses by name. Each takes the shape of one example's output.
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

// Names lists the losses by name.
func Names() []string { return slices.Sorted(maps.Keys(losses)) }

// New returns the loss of that name for outputs of a shape.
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

// classes is a number of classes; its targets are the whole numbers below it.
type classes int

func (c classes) Accepts(y float32) bool {
	return y >= 0 && y < float32(c) && y == float32(math.Trunc(float64(y)))
}

func (c classes) ValidTargets() string { return fmt.Sprintf("a class, 0 to %d", int(c)-1) }
