package trees

import "math"

// Objective is what trees minimise. All its arithmetic gives the same bits on every processor.
type Objective interface {
	// Outputs is the number of values in a leaf.
	Outputs() int
	// accepts reports whether a target is valid.
	accepts(y float32) bool
	// derive writes the gradient and Hessian of each output of some rows, in units of 1/unit and
	// 1/hessianUnit. Gradients are within ±maxGradient.
	derive(outputs, y []float32, d []derivative)
	hessianUnit() float64
	// largest bounds the magnitudes of what derive writes, and of its sum over any outputs of a row
	// that are searched together.
	largest() derivative
	// heaviest bounds the Hessians of a row in the histograms of an input, added up.
	heaviest() float64
	// dropped is how many low bits of a gradient and a Hessian coarse histograms round away.
	dropped() (g, h uint)
	// base writes the best constant, given the sums of all rows at outputs of 0.
	base(all []moments, leaf []float64)
	// step turns the Newton steps of a leaf into its values.
	step(leaf []float64, rate float64)
}

// derivative is the gradient and the Hessian of one output of one row.
type derivative struct{ g, h int32 }

const (
	unit        = 1 << 16
	maxGradient = 64 // standard deviations of a numeric label
	// maxLogit bounds a Newton step, which is far too long where the Hessian is small.
	maxLogit = 4
)

// Logistic is the cross entropy of a yes-or-no label.
type Logistic struct{}

func (Logistic) Outputs() int           { return 1 }
func (Logistic) accepts(y float32) bool { return y >= 0 && y <= 1 }
func (Logistic) hessianUnit() float64   { return unit }

func (Logistic) largest() derivative { return derivative{unit, unit/4 + 1} }
func (Logistic) heaviest() float64   { return .25 + roundedUp }

// A gradient counts in sixteenths. That adds at most a sixteenth to its variance, however rare the
// label is.
func (Logistic) dropped() (g, h uint) { return 12, 11 }

// roundedUp is the most that histograms add to a Hessian of a class by rounding.
const roundedUp = 1. / (unit >> coarser)

func (Logistic) derive(outputs, y []float32, d []derivative) {
	for i, z := range outputs {
		d[i] = ofProbability(1/(1+exp(-float64(z))), float64(y[i]))
	}
}

func ofProbability(p, y float64) derivative {
	return derivative{int32((p - y) * unit), int32(p*(1-p)*unit) + 1}
}

// count returns the number of rows of a class, and half a row, from sums at its probability p.
func count(s moments, p float64) float64 {
	d := ofProbability(p, 0)
	return max(float64(s.h/float64(d.h)*float64(d.g))-s.g, 0) + .5
}

func (Logistic) base(all []moments, leaf []float64) {
	leaf[0] = log(count(all[0], .5) / count(moments{-all[0].g, all[0].h}, .5))
}

func (Logistic) step(leaf []float64, rate float64) { leaf[0] = rate * within(leaf[0], maxLogit) }

// Softmax is the cross entropy of this number of classes.
type Softmax int

func (s Softmax) Outputs() int       { return int(s) }
func (Softmax) hessianUnit() float64 { return unit }
func (Softmax) dropped() (g, h uint) { return Logistic{}.dropped() }

// Rounding adds at most 1 for each class.
func (s Softmax) largest() derivative { return derivative{unit + int32(s), unit + int32(s)} }
func (s Softmax) heaviest() float64   { return 1 - 1/float64(s) + float64(float64(s)*roundedUp) }

func (s Softmax) accepts(y float32) bool {
	return y >= 0 && y < float32(s) && y == float32(int(y))
}

// MaxClasses bounds a Softmax. Each leaf has a value for each class.
const MaxClasses = 256

func (s Softmax) derive(outputs, y []float32, d []derivative) {
	var weights [MaxClasses]float64
	for i, class := range y {
		row, top, sum := outputs[i*int(s):][:s], float32(-math.MaxFloat32), 0.0
		for _, z := range row {
			if z > top {
				top = z
			}
		}
		for k, z := range row {
			weights[k] = exp(float64(z - top))
			sum += weights[k]
		}
		for k := range row {
			d[i*int(s)+k] = ofProbability(weights[k]/sum, 0)
		}
		d[i*int(s)+int(class)].g -= unit
	}
}

func (s Softmax) base(all []moments, leaf []float64) {
	rows := 0.0
	for k := range leaf {
		leaf[k] = count(all[k], 1/float64(s))
		rows += leaf[k]
	}
	for k := range leaf {
		leaf[k] = log(leaf[k] / rows)
	}
}

// step shortens the steps because all classes take them at once (Friedman 2001, §4.6).
func (s Softmax) step(leaf []float64, rate float64) {
	for k, v := range leaf {
		leaf[k] = rate * within(v, maxLogit) * float64(s-1) / float64(s)
	}
}

// Squared is the squared error of a standardised label.
type Squared struct{}

// countUnit is the Hessian of a squared error: 1 in histograms, which keeps them small.
const countUnit = 1 << coarser

func (Squared) Outputs() int           { return 1 }
func (Squared) accepts(y float32) bool { return y-y == 0 }
func (Squared) hessianUnit() float64   { return countUnit }

func (Squared) largest() derivative { return derivative{maxGradient * unit, countUnit} }
func (Squared) heaviest() float64   { return 1 }

// A gradient counts in 64ths of the label's deviation, because errors may become much smaller.
func (Squared) dropped() (g, h uint) { return 10, coarser }

func (Squared) derive(outputs, y []float32, d []derivative) {
	for i, z := range outputs {
		d[i] = ofError(float64(z - y[i]))
	}
}

func ofError(off float64) derivative {
	return derivative{int32(within(off, maxGradient) * unit), countUnit}
}

func (Squared) base(all []moments, leaf []float64) { leaf[0] = -all[0].g / max(all[0].h, 1) }
func (Squared) step(leaf []float64, rate float64)  { leaf[0] = rate * within(leaf[0], maxGradient) }
