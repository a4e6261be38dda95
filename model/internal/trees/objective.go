package trees

import (
	"math"

	"choir.example/internal/kernel"
)

// Objective is the loss function that the trees minimise. Its results are bit-identical on every
// processor.
type Objective interface {
	// Outputs returns the number of values per leaf.
	Outputs() int
	// accepts reports whether a target is valid.
	accepts(y float32) bool
	// gradients computes the gradient and Hessian of each output of each row, and writes them to d
	// as fixed-point numbers. Gradients are scaled by fixedPointOne, and Hessians by hessianUnit.
	// Before scaling, gradients are within ±maxGradient.
	gradients(outputs, y []float32, d []gradPair)
	hessianUnit() float64
	// maxMagnitude returns upper bounds, in fixed point, on the absolute gradient and Hessian of a
	// single output of a row. The bounds also hold for the sum of several outputs of a row. The
	// search for tree splits uses such sums when there are many classes.
	maxMagnitude() gradPair
	// maxHessianSum returns an upper bound on the total Hessian that one row adds to the histograms
	// of an input.
	maxHessianSum() float64
	// droppedBits returns how many low bits of a gradient and of a Hessian are rounded away in
	// low-precision histograms (see Ensemble.Coarse).
	droppedBits() (g, h uint)
	// base computes the best constant prediction, and writes it to `leaf`. `all` holds the gradient
	// sums of all rows, computed with every output set to 0.
	base(all []gradSums, leaf []float64)
	// step converts the Newton steps in `leaf` to leaf values, in place. It clips them and applies
	// the learning rate.
	step(leaf []float64, rate float64)
}

// gradPair is the gradient and the Hessian of one output of one row.
type gradPair = kernel.GradPair

const (
	fixedPointOne = kernel.GradientOne
	maxGradient   = 64 // limit on a regression gradient, in standard deviations of the label
	// maxLogit bounds a Newton step in classification, which would be far too large where the
	// Hessian is small.
	maxLogit = 4
)

// Logistic is the cross-entropy objective for a boolean label.
type Logistic struct{}

func (Logistic) Outputs() int           { return 1 }
func (Logistic) accepts(y float32) bool { return y >= 0 && y <= 1 }
func (Logistic) hessianUnit() float64   { return fixedPointOne }

func (Logistic) maxMagnitude() gradPair {
	return gradPair{G: fixedPointOne, H: fixedPointOne/4 + 1}
}

func (Logistic) maxHessianSum() float64 { return .25 + maxHessianRounding }

// droppedBits returns how many low bits of a gradient and a Hessian are rounded away in
// low-precision histograms (see Ensemble.Coarse). Gradients are rounded to multiples of 1/16. Even
// for a very rare label, this rounding increases the variance of the gradients by at most a
// sixteenth.
func (Logistic) droppedBits() (g, h uint) { return 12, 11 }

// maxHessianRounding is the maximum amount by which histogram rounding increases the Hessian of a
// class.
const maxHessianRounding = 1. / (fixedPointOne >> histogramShift)

func (Logistic) gradients(outputs, y []float32, d []gradPair) {
	kernel.LogisticGradients(d, outputs, y)
}

// smoothedCount recovers the number of rows in a class from gradient sums computed at the predicted
// probability p. It adds 0.5 for smoothing.
func smoothedCount(s gradSums, p float64) float64 {
	d := kernel.CrossEntropyGradient(p, 0)
	return max(float64(s.h/float64(d.H)*float64(d.G))-s.g, 0) + .5
}

func (Logistic) base(all []gradSums, leaf []float64) {
	leaf[0] = log(smoothedCount(all[0], .5) / smoothedCount(gradSums{-all[0].g, all[0].h}, .5))
}

func (Logistic) step(leaf []float64, rate float64) { leaf[0] = rate * clamp(leaf[0], maxLogit) }

// Softmax is the cross-entropy objective for a multiclass label. Softmax(n) is the objective for n
// classes.
type Softmax int

func (s Softmax) Outputs() int           { return int(s) }
func (Softmax) hessianUnit() float64     { return fixedPointOne }
func (Softmax) droppedBits() (g, h uint) { return Logistic{}.droppedBits() }

// maxMagnitude returns upper bounds on the absolute gradient and Hessian of a row. Both bounds are
// the fixed-point representation of 1, plus one unit per class to allow for rounding errors.
func (s Softmax) maxMagnitude() gradPair {
	return gradPair{G: fixedPointOne + int32(s), H: fixedPointOne + int32(s)}
}
func (s Softmax) maxHessianSum() float64 {
	return 1 - 1/float64(s) + float64(float64(s)*maxHessianRounding)
}

func (s Softmax) accepts(y float32) bool {
	return y >= 0 && y < float32(s) && y == float32(int(y))
}

// MaxClasses is the maximum number of classes in a Softmax. Each leaf stores one value per class.
const MaxClasses = 256

func (s Softmax) gradients(outputs, y []float32, d []gradPair) {
	var weights [MaxClasses]float64
	for i, class := range y {
		row, top, sum := outputs[i*int(s):][:s], float32(-math.MaxFloat32), 0.0
		for _, z := range row {
			if z > top {
				top = z
			}
		}
		for k, z := range row {
			weights[k] = kernel.PortableExp(float64(z - top))
			sum += weights[k]
		}
		for k := range row {
			d[i*int(s)+k] = kernel.CrossEntropyGradient(weights[k]/sum, 0)
		}
		d[i*int(s)+int(class)].G -= fixedPointOne
	}
}

func (s Softmax) base(all []gradSums, leaf []float64) {
	rows := 0.0
	for k := range leaf {
		leaf[k] = smoothedCount(all[k], 1/float64(s))
		rows += leaf[k]
	}
	for k := range leaf {
		leaf[k] = log(leaf[k] / rows)
	}
}

// step scales the Newton steps by (K-1)/K, because all K classes are updated at once (Friedman
// 2001, §4.6).
func (s Softmax) step(leaf []float64, rate float64) {
	for k, v := range leaf {
		leaf[k] = rate * clamp(v, maxLogit) * float64(s-1) / float64(s)
	}
}

// Squared is the squared-error objective for a standardised numeric label.
type Squared struct{}

// countUnit is the fixed-point Hessian of one row for the squared-error loss. Histograms drop the
// low bits of each Hessian, which turns this value into exactly 1. Their sums therefore stay small.
const countUnit = 1 << histogramShift

func (Squared) Outputs() int           { return 1 }
func (Squared) accepts(y float32) bool { return y-y == 0 }
func (Squared) hessianUnit() float64   { return countUnit }

func (Squared) maxMagnitude() gradPair {
	return gradPair{G: maxGradient * fixedPointOne, H: countUnit}
}

func (Squared) maxHessianSum() float64 { return 1 }

// droppedBits returns how many low bits of a gradient and a Hessian are rounded away in
// low-precision histograms (see Ensemble.Coarse). Gradients become multiples of 1/64 of the label's
// standard deviation. The unit must be this small because residuals may become much smaller than
// one standard deviation.
func (Squared) droppedBits() (g, h uint) { return 10, histogramShift }

func (Squared) gradients(outputs, y []float32, d []gradPair) {
	for i, z := range outputs {
		d[i] = squaredGradPair(float64(z - y[i]))
	}
}

func squaredGradPair(off float64) gradPair {
	return gradPair{G: int32(clamp(off, maxGradient) * fixedPointOne), H: countUnit}
}

func (Squared) base(all []gradSums, leaf []float64) { leaf[0] = -all[0].g / max(all[0].h, 1) }
func (Squared) step(leaf []float64, rate float64)   { leaf[0] = rate * clamp(leaf[0], maxGradient) }
