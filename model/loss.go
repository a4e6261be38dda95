package model

import (
	"fmt"
	"math"

	"choir.example/internal/nearest"
)

// loss is what training minimises: the mean over the examples, and over the positions of a
// sequence.
type loss interface {
	targets() int // number of targets for one example
	// accepts reports whether a target is valid; wants describes the valid ones for errors.
	accepts(y float32) bool
	wants() string
	// gradient writes to dout the gradient of the mean loss of n examples with respect to out, and
	// returns the mean loss.
	gradient(n int, out, y, dout []float32) float64
}

// losses is the table of losses by name. Each takes the shape of one example's output.
var losses = map[string]func(shape []int) (loss, error){
	"hinge":    newHinge,
	"logistic": newLogistic,
	"softmax":  newSoftmax,
	"squared":  newSquared,

	"soft-labels": newSoftLabels,

	"squared-hinge": newSquaredHinge,

	"bpr":             newBPR,
	"sampled-softmax": newSampledSoftmax,
}

// Losses lists the losses by name.
func Losses() []string { return sortedNames(losses) }

func newLoss(name string, shape []int) (loss, error) {
	if l, ok := windowOf(name); ok {
		return l, l.check(shape)
	}
	build, ok := losses[name]
	if !ok {
		return nil, &nearest.Unknown{Word: name, Known: Losses()}
	}
	l, err := build(shape)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return l, nil
}

// classes is a number of classes; its targets are the whole numbers below it.
type classes int

func (c classes) accepts(y float32) bool {
	return y >= 0 && y < float32(c) && y == float32(math.Trunc(float64(y)))
}

func (c classes) wants() string { return fmt.Sprintf("a class, 0 to %d", int(c)-1) }
