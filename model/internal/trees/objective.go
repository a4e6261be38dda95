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

// window is Squared for the first output, and the pinball loss of two quantiles for the others.
//
// The pinball loss has no curvature, so a Newton step needs the density of the label at the
// quantile. window takes that of a logistic distribution with the row's present interval.
type window struct {
	Squared
	quantiles, logits, deviations [2]float64
}

// narrowest is the least interval that steps are scaled by, so that one can widen again.
const narrowest = 1. / 64

// Window returns the objective of a standardised label with a prediction interval.
func Window(low, high float64) Objective {
	w := window{quantiles: [2]float64{low, high}}
	for k, q := range w.quantiles {
		w.logits[k], w.deviations[k] = log(q/(1-q)), math.Sqrt(q*(1-q))
	}
	return w
}

func (window) Outputs() int { return 3 }

func (w window) derive(outputs, y []float32, d []derivative) {
	for i, label := range y {
		z := outputs[3*i:][:3]
		d[3*i] = ofError(float64(z[0] - label))
		scale := max(float64(z[2]-z[1]), narrowest) / (w.logits[1] - w.logits[0])
		for k, q := range w.quantiles {
			slope := -q
			if z[1+k] > label {
				slope++
			}
			d[3*i+1+k] = ofError(slope * scale / w.deviations[k])
		}
	}
}

func (w window) base(all []moments, leaf []float64) {
	w.Squared.base(all, leaf)
	for k, logit := range w.logits {
		leaf[1+k] = leaf[0] + float64(logit*.55) // the scale of a logistic distribution of variance 1
	}
}

// step moves the ends with the value. Their own steps are longer than its step, so that they have
// arrived when early stopping finds the best value.
func (w window) step(leaf []float64, rate float64) {
	w.Squared.step(leaf, rate)
	for k, deviation := range w.deviations {
		leaf[1+k] = float64(leaf[0]) + float64(min(2*rate, 1)*within(leaf[1+k]/deviation, maxGradient))
	}
}
