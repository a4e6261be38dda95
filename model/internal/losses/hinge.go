package losses

import "choir.example/model/internal/flat"

// hinge is the loss of a support vector machine: the distance by which each score falls short of a
// margin of 1. A single output is a binary classifier with targets 0 and 1. Several outputs are
// one-versus-rest classifiers, and the target is the class index (Rifkin and Klautau 2004, §2.1).
//
// The squared form is the L2-loss of linear support vector machines (Fan et al. 2008, §2.1). Unlike
// the standard form, it is differentiable at the margin, so steps of a fixed size do not oscillate
// there.
type hinge struct {
	classes
	outputs int
	squared bool
}

func newHinge(shape []int) (Loss, error) {
	n := flat.NumElements(shape)
	return hinge{classes(max(n, 2)), n, false}, nil
}

func newSquaredHinge(shape []int) (Loss, error) {
	n := flat.NumElements(shape)
	return hinge{classes(max(n, 2)), n, true}, nil
}

func (l hinge) Targets() int { return 1 }

func (l hinge) Gradient(n int, out, y, dout []float32) float64 {
	sum, scale := 0.0, 1/float32(n)
	for i, z := range out {
		side := float32(-1)
		if class := int(y[i/l.outputs]); class == i%l.outputs && l.outputs > 1 || class == 1 &&
			l.outputs == 1 {
			side = 1
		}
		dout[i] = 0
		// The negated comparison is also true for NaN, so a NaN output makes the loss NaN.
		if short := 1 - side*z; !(short <= 0) {
			cost, slope := short, float32(1)
			if l.squared {
				cost, slope = short*short, 2*short
			}
			sum += float64(cost)
			dout[i] = -side * slope * scale
		}
	}
	return sum / float64(n)
}
