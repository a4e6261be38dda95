package trees

import "math"

// Objective is what trees minimise. All its arithmetic gives the same bits on every processor.
type Objective interface {
	// Outputs is the number of values in a leaf.
	Outputs() int
	// accepts reports whether a target is valid.
	accepts(y float32) bool
	// gradients writes the gradient and Hessian of each output of some rows, in units of 1/unit and
	// 1/hessianUnit. Gradients are within ±maxGradient.
	gradients(outputs, y []float32, d []gradPair)
	hessianUnit() float64
	// maxMagnitude bounds the magnitudes of what derive writes, and of its sum over any outputs of a
	// row that are searched together.
	maxMagnitude() gradPair
	// maxHessianSum bounds the Hessians of a row in the histograms of an input, added up.
	maxHessianSum() float64
	// droppedBits is how many low bits of a gradient and a Hessian coarse histograms round away.
	droppedBits() (g, h uint)
	// base writes the best constant, given the sums of all rows at outputs of 0.
	base(all []gradSums, leaf []float64)
	// step turns the Newton steps of a leaf into its values.
	step(leaf []float64, rate float64)
}

// gradPair is the gradient and the Hessian of one output of one row.
type gradPair struct{ g, h int32 }

const (
	fixedPointOne = 1 << 16
	maxGradient   = 64 // standard deviations of a numeric label
	// maxLogit bounds a Newton step, which is far too long where the Hessian is small.
	maxLogit = 4
)

// Logistic is the cross entropy of a yes-or-no label.
type Logistic struct{}

func (Logistic) Outputs() int           { return 1 }
func (Logistic) accepts(y float32) bool { return y >= 0 && y <= 1 }
func (Logistic) hessianUnit() float64   { return fixedPointOne }

func (Logistic) maxMagnitude() gradPair { return gradPair{fixedPointOne, fixedPointOne/4 + 1} }
func (Logistic) maxHessianSum() float64 { return .25 + maxHessianRounding }

// A gradient counts in sixteenths. That adds at most a sixteenth to its variance, however rare the
// label is.
func (Logistic) droppedBits() (g, h uint) { return 12, 11 }

// maxHessianRounding is the most that histograms add to a Hessian of a class by rounding.
const maxHessianRounding = 1. / (fixedPointOne >> histogramShift)

func (Logistic) gradients(outputs, y []float32, d []gradPair) {
	for i, z := range outputs {
		d[i] = logisticGradPair(1/(1+exp(-float64(z))), float64(y[i]))
	}
}

func logisticGradPair(p, y float64) gradPair {
	return gradPair{int32((p - y) * fixedPointOne), int32(p*(1-p)*fixedPointOne) + 1}
}

// smoothedCount returns the number of rows of a class, and half a row, from sums at its probability
// p.
func smoothedCount(s gradSums, p float64) float64 {
	d := logisticGradPair(p, 0)
	return max(float64(s.h/float64(d.h)*float64(d.g))-s.g, 0) + .5
}

func (Logistic) base(all []gradSums, leaf []float64) {
	leaf[0] = log(smoothedCount(all[0], .5) / smoothedCount(gradSums{-all[0].g, all[0].h}, .5))
}

func (Logistic) step(leaf []float64, rate float64) { leaf[0] = rate * clamp(leaf[0], maxLogit) }

// Softmax is the cross entropy of this number of classes.
type Softmax int

func (s Softmax) Outputs() int           { return int(s) }
func (Softmax) hessianUnit() float64     { return fixedPointOne }
func (Softmax) droppedBits() (g, h uint) { return Logistic{}.droppedBits() }

// Rounding adds at most 1 for each class.
func (s Softmax) maxMagnitude() gradPair {
	return gradPair{fixedPointOne + int32(s), fixedPointOne + int32(s)}
}
func (s Softmax) maxHessianSum() float64 {
	return 1 - 1/float64(s) + float64(float64(s)*maxHessianRounding)
}

func (s Softmax) accepts(y float32) bool {
	return y >= 0 && y < float32(s) && y == float32(int(y))
}

// MaxClasses bounds a Softmax. Each leaf has a value for each class.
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
			weights[k] = exp(float64(z - top))
			sum += weights[k]
		}
		for k := range row {
			d[i*int(s)+k] = logisticGradPair(weights[k]/sum, 0)
		}
		d[i*int(s)+int(class)].g -= fixedPointOne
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

// step shortens the steps because all classes take them at once (Friedman 2001, §4.6).
func (s Softmax) step(leaf []float64, rate float64) {
	for k, v := range leaf {
		leaf[k] = rate * clamp(v, maxLogit) * float64(s-1) / float64(s)
	}
}

// Squared is the squared error of a standardised label.
type Squared struct{}

// countUnit is the Hessian of a squared error: 1 in histograms, which keeps them small.
const countUnit = 1 << histogramShift

func (Squared) Outputs() int           { return 1 }
func (Squared) accepts(y float32) bool { return y-y == 0 }
func (Squared) hessianUnit() float64   { return countUnit }

func (Squared) maxMagnitude() gradPair { return gradPair{maxGradient * fixedPointOne, countUnit} }
func (Squared) maxHessianSum() float64 { return 1 }

// A gradient counts in 64ths of the label's deviation, because errors may become much smaller.
func (Squared) droppedBits() (g, h uint) { return 10, histogramShift }

func (Squared) gradients(outputs, y []float32, d []gradPair) {
	for i, z := range outputs {
		d[i] = squaredGradPair(float64(z - y[i]))
	}
}

func squaredGradPair(off float64) gradPair {
	return gradPair{int32(clamp(off, maxGradient) * fixedPointOne), countUnit}
}

func (Squared) base(all []gradSums, leaf []float64) { leaf[0] = -all[0].g / max(all[0].h, 1) }
func (Squared) step(leaf []float64, rate float64)   { leaf[0] = rate * clamp(leaf[0], maxGradient) }
