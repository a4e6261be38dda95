package trees

import "math"

// intervalObjective predicts a value and a prediction interval. It uses the squared error for the
// first output, and the pinball loss of two quantiles for the other two.
//
// The pinball loss has no curvature, so a Newton step needs the label's density at the quantile.
// The density is estimated from a logistic distribution that matches the row's current interval.
//
// Trees fit their training rows better than new rows, so intervals fitted on those rows would be
// far too narrow. The training rows therefore determine only where intervals are relatively wide or
// narrow. Held-out calibration rows, which no tree fits, determine their overall width.
type intervalObjective struct {
	Squared
	quantiles, logits, deviations [2]float64
}

// minIntervalWidth is a lower bound on the interval width used to scale steps, so that a collapsed
// interval can widen again.
const minIntervalWidth = 1. / 64

// Interval returns the objective for a standardised numeric label with a prediction interval
// between the quantiles low and high.
func Interval(low, high float64) Objective {
	w := intervalObjective{quantiles: [2]float64{low, high}}
	for k, q := range w.quantiles {
		w.logits[k], w.deviations[k] = log(q/(1-q)), math.Sqrt(q*(1-q))
	}
	return w
}

func (intervalObjective) Outputs() int           { return 3 }
func (intervalObjective) maxHessianSum() float64 { return 3 }

func (w intervalObjective) gradients(outputs, y []float32, d []gradPair) {
	for i, label := range y {
		z := outputs[3*i:][:3]
		d[3*i] = squaredGradPair(float64(z[0] - label))
		scale := max(float64(z[2]-z[1]), minIntervalWidth) / (w.logits[1] - w.logits[0])
		for k, q := range w.quantiles {
			slope := -q
			if z[1+k] > label {
				slope++
			}
			d[3*i+1+k] = squaredGradPair(slope * scale / w.deviations[k])
		}
	}
}

func (w intervalObjective) base(all []gradSums, leaf []float64) {
	w.Squared.base(all, leaf)
	for k, logit := range w.logits {
		// Place each end of the initial interval at the corresponding quantile of a logistic
		// distribution with variance 1. The scale of that distribution is 0.55.
		leaf[1+k] = leaf[0] + float64(logit*.55)
	}
}

// step computes the leaf values. Each end of the prediction interval first moves by the same amount
// as the predicted value. It then takes its own Newton step, at half the learning rate.
func (w intervalObjective) step(leaf []float64, rate float64) {
	w.Squared.step(leaf, rate)
	for k, deviation := range w.deviations {
		leaf[1+k] = float64(leaf[0]) + float64(rate/2*clamp(leaf[1+k]/deviation, maxGradient))
	}
}

// calibrate adjusts a leaf so that the held-out calibration rows determine the overall width of the
// prediction interval. For each end of the interval, it subtracts the root's Newton step from the
// leaf's step. It then adds a step that is computed from the calibration rows, or from all rows if
// none are held out.
//
// The added step is scaled up, so that the interval converges before early stopping ends the
// training.
func (intervalObjective) calibrate(leaf, root []float64, held []gradSums, rate float64) {
	for k := 1; k < len(leaf); k++ {
		shared := root[k]
		if held[k].h > 0 {
			shared = -held[k].g / held[k].h
		}
		leaf[k] += float64(min(6, 1/rate)*shared) - root[k]
	}
}

// calibrator is implemented by objectives that calibrate their predictions on held-out rows. The
// trees are not fitted to those rows.
type calibrator interface {
	// calibrate adjusts a leaf's Newton steps to fit the held-out calibration rows. `root` holds
	// the Newton steps of the tree's root, and `held` holds the gradient sums of the calibration
	// rows.
	calibrate(leaf, root []float64, held []gradSums, rate float64)
}

// maxDistinctWithoutHoldOut is a threshold on the number of distinct rows that the model's binned
// inputs can represent. Up to this number, no rows are held out for calibration. Identical rows are
// always held out together, so holding out some of only a few distinct rows would bias the
// predictions.
const maxDistinctWithoutHoldOut = 1 << 12

func (e *Ensemble) hasFewDistinctRows() bool {
	kinds := 1
	for _, input := range e.binnedInputs {
		kinds = min(kinds*e.Inputs[input].Bins, maxDistinctWithoutHoldOut+1)
	}
	return kinds <= maxDistinctWithoutHoldOut
}

// Reserve replaces the choice of calibration rows, if there are marks. Row 0 has mark `first`.
func (r *Rows) Reserve(marks *[]bool, first int) {
	if marks != nil && len(*marks) > 0 {
		copy(r.heldOut, (*marks)[first:])
	}
}

// calibrationRows reports for each row whether it is held out for calibration. A hash of the row's
// content selects one row in eight. It returns nil if the ensemble holds out no rows.
func (e *Ensemble) calibrationRows(x, y []float32) (held []bool) {
	if _, ok := e.Objective.(calibrator); !ok || e.hasFewDistinctRows() {
		return nil
	}
	for i, label := range y {
		hash := hash64(uint64(math.Float32bits(label)))
		for _, input := range e.binnedInputs {
			hash = hash64(hash + uint64(x[i*len(e.Inputs)+input]))
		}
		held = append(held, hash64(hash)>>61 == 0)
	}
	return held
}
