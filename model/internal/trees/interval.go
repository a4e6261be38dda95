package trees

import "math"

// intervalObjective is Squared for the first output, and the pinball loss of two quantiles for the
// others.
//
// The pinball loss has no curvature, so a Newton step needs the density of the label at the
// quantile. window takes that of a logistic distribution with the row's present interval.
//
// Trees fit their own rows better than new ones, so intervals that they fit there are far too
// narrow. Those rows only decide where the ends lie further out than elsewhere. Calibration rows,
// which no tree fits, decide how far out they lie on the whole.
type intervalObjective struct {
	Squared
	quantiles, logits, deviations [2]float64
}

// minIntervalWidth is the least interval that steps are scaled by, so that one can widen again.
const minIntervalWidth = 1. / 64

// Interval returns the objective of a standardised label with a prediction interval.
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
		leaf[1+k] = leaf[0] + float64(logit*.55) // the scale of a logistic distribution of variance 1
	}
}

// step moves the ends with the value, and at half the rate by themselves.
func (w intervalObjective) step(leaf []float64, rate float64) {
	w.Squared.step(leaf, rate)
	for k, deviation := range w.deviations {
		leaf[1+k] = float64(leaf[0]) + float64(rate/2*clamp(leaf[1+k]/deviation, maxGradient))
	}
}

// calibrate replaces the step that the ends share with the root by that of the calibration rows, or
// of all rows if there are none. It is a long step, so that the ends have arrived when early
// stopping finds the best value.
func (intervalObjective) calibrate(leaf, root []float64, held []gradSums, rate float64) {
	for k := 1; k < len(leaf); k++ {
		shared := root[k]
		if held[k].h > 0 {
			shared = -held[k].g / held[k].h
		}
		leaf[k] += float64(min(6, 1/rate)*shared) - root[k]
	}
}

// calibrator is an objective that holds rows out of the trees.
type calibrator interface {
	// calibrate changes the Newton steps of a leaf, given those of the root and the sums of the
	// calibration rows.
	calibrate(leaf, root []float64, held []gradSums, rate float64)
}

// maxDistinctWithoutHoldOut is the number of different rows of inputs up to which no row is held
// out. Equal rows are held out together, which would bias the value if there were few others.
const maxDistinctWithoutHoldOut = 1 << 12

func (e *Ensemble) hasFewDistinctRows() bool {
	kinds := 1
	for _, input := range e.binnedInputs {
		kinds = min(kinds*e.Inputs[input].Bins, maxDistinctWithoutHoldOut+1)
	}
	return kinds <= maxDistinctWithoutHoldOut
}

// calibrationRows returns for each row whether trees do not fit it: an eighth of the rows, by a
// hash of their content. It is nil if they fit all.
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
