package personal

import (
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
)

const (
	// The scale factor of the residual trees (called the step) is selected from evenly spaced
	// candidates that start at 0. These constants are the number of candidates and their spacing.
	steps    = 9
	stepSize = .25
	// The scale factor of the residual trees has a normal prior with this mean and standard
	// deviation.
	priorStepMean, priorStepStdDev = .5, .5
	// overruleZScore is the threshold for rejecting the selected scale factor of the residual
	// trees. The selection relies partly on training rows, which may be outdated. If the factor
	// raises the validation loss by more than this many standard errors, it is selected again on
	// the validation rows only.
	overruleZScore = 2
	// With few validation rows, the best weight for the local trees is uncertain, so it is reduced.
	// It is multiplied by n/(n+halfWeightRows), where n is the effective number of validation rows.
	halfWeightRows = 100
	// When validation rows are few, the local trees get less than their best weight. These
	// constants limit that reduction: it may raise the validation loss by at most shrinkageZScore
	// standard errors. (This equals a change of three standard errors in the weight.) The limit
	// does not apply with fewer than minTestRows effective validation rows.
	minTestRows, shrinkageZScore = 20, 1.5
)

// heldOut holds the candidate predictions for one row that was not used for training. There is one
// prediction for each candidate scale factor of the residual trees, and one for each candidate
// number of local trees. For regression, a prediction is the predicted value. For classification,
// it is the probability of the true class.
type heldOut struct {
	y        float32
	residual [steps]float32
	local    [5]float32 // one prediction for each number of trees in localTreeCounts
	group    uint32     // see dataset.groupOf
	offsets  [2]float32 // see dataset.offsets
}

// scoreSteps stores one prediction of the row for each candidate scale factor of the residual
// trees. z is a scratch buffer.
func (a *heldOut) scoreSteps(l label, shared, trees, z []float32) {
	for i := range a.residual {
		stepFrom(z, shared, trees, float32(i)*stepSize)
		a.residual[i] = l.predictionFor(z, a.y)
	}
}

// predictHeldOut returns the predictions of the residual trees and the local trees for each row.
// The last argument is the dataset from which the rows were binned.
func (m *Model) predictHeldOut(rows *binned, from *dataset) []heldOut {
	k := m.Label.Margins
	all := make([]heldOut, len(rows.y))
	buffer := make([]float32, min(len(all), blockRows)*k)
	z := make([]float32, k)
	counts := localTreeCounts()
	for first := 0; first < len(all); first += blockRows {
		block := all[first:min(first+blockRows, len(all))]
		bins := rows.all[first*rows.width:][:len(block)*rows.width]
		sums := buffer[:len(block)*k]
		m.Residual.predict(sums, bins, len(block), len(m.Residual.Trees))
		for r := range block {
			a, i := &block[r], first+r
			a.y = rows.y[i]
			a.group = from.groupOf(i)
			if from.offsets != nil {
				a.offsets = from.offsets[i]
			}
			a.scoreSteps(m.Label, from.margins[i*k:], sums[r*k:][:k], z)
		}
		m.Local.start(sums)
		for n := range m.Local.Trees {
			m.Local.Trees[n].add(sums, bins, len(block))
			at := slices.Index(counts, n+1)
			for r := 0; at >= 0 && r < len(block); r++ {
				copy(z, sums[r*k:])
				block[r].local[at] = m.Label.predictionFor(z, block[r].y)
			}
		}
	}
	return all
}

// stepLosses holds the loss, summed over rows, for each candidate scale factor (step) of the
// residual trees.
type stepLosses struct {
	rows, groups int
	sums         [steps]float64
}

func (s *stepLosses) add(l label, a *heldOut) {
	s.rows++
	for i, prediction := range a.residual {
		s.sums[i] += l.loss(prediction, a.y)
	}
}

// addOutOfFold adds the losses of booster b on its held-out rows, which cross-validation excluded
// from b's training. `shared` holds the federated model's raw outputs, from which b started.
func (s *stepLosses) addOutOfFold(b *booster, shared []float32) {
	k := b.label.Margins
	trees, z := make([]float32, k), make([]float32, k)
	for i, y := range b.rows.y {
		if b.isHeldOut(i) {
			for j := range trees {
				trees[j] = b.margins[i*k+j] - shared[i*k+j]
			}
			a := heldOut{y: y}
			a.scoreSteps(b.label, shared[i*k:], trees, z)
			s.add(b.label, &a)
		}
	}
}

// mapStep returns the index of the candidate scale factor with the highest posterior probability
// (the MAP estimate).
func (s *stepLosses) mapStep(l label) int {
	unit := 1.0 // divisor that converts the loss to a negative log likelihood
	if lowest := slices.Min(s.sums[:]); l.Kind == schemas.Numeric && lowest > 0 {
		unit = 2 * lowest / float64(s.rows)
	} else if l.Kind == schemas.Numeric && s.rows > 0 {
		return slices.Index(s.sums[:], 0)
	}
	// The rows of a group count as one observation.
	if s.groups < s.rows {
		unit *= float64(s.rows) / float64(s.groups)
	}
	return argmin(steps, func(i int) float64 {
		off := (float64(i)*stepSize - priorStepMean) / priorStepStdDev
		return s.sums[i]/unit + off*off/2
	})
}

// selectBlend uses the given validation rows to select the scale factor of the residual trees, and
// the number and weight of the local trees. For the scale factor, it also uses the cross-validated
// losses of the training rows (outOfFold). The validation rows must be sorted by group.
func (m *Model) selectBlend(rows []heldOut, outOfFold stepLosses) blend {
	var newest stepLosses
	y := make([]float32, len(rows))
	for i := range rows {
		y[i] = rows[i].y
		newest.add(m.Label, &rows[i])
		outOfFold.add(m.Label, &rows[i])
	}
	groups := countGroups(rows)
	outOfFold.groups += groups
	step := outOfFold.mapStep(m.Label)
	stepped := func(step int) blendPrediction {
		return func(a *heldOut) float32 { return a.residual[step] }
	}
	// If the selected scale factor gives a clearly higher validation loss than a factor of 0, the
	// training rows are outdated. Select the factor again, on the validation rows only.
	if m.isWorse(rows, stepped(step), stepped(0), overruleZScore) {
		step = argmin(steps, func(i int) float64 { return newest.sums[i] })
	}
	b := blend{Step: float32(step) * stepSize}
	if len(m.Local.Trees) > 0 {
		b.Trees, b.Weight = m.selectLocalWeight(rows, step, m.Label.effectiveRows(y, groups))
	}
	return b
}

// A blendPrediction predicts a held-out row with one candidate blend. A blend consists of a scale
// factor for the residual trees, and a number and weight of local trees.
type blendPrediction func(*heldOut) float32

// prediction returns the blendPrediction of b.
func (b blend) prediction() blendPrediction {
	step, local := int(b.Step/stepSize), max(slices.Index(localTreeCounts(), b.Trees), 0)
	return func(a *heldOut) float32 {
		return a.residual[step] + b.Weight*(a.local[local]-a.residual[step])
	}
}

// selectLocalWeight selects the number of local trees and their weight.
func (m *Model) selectLocalWeight(
	rows []heldOut, step int, effectiveRows float64,
) (trees int, weight float32) {
	mixed := func(local int, weight float32) blendPrediction {
		b := blend{Step: float32(step) * stepSize, Trees: localTreeCounts()[local], Weight: weight}
		return b.prediction()
	}
	const tenths = 10
	local := argmin(len(localTreeCounts()), func(i int) float64 {
		return m.loss(rows, mixed(i, 1))
	})
	best := float32(argmin(tenths+1, func(i int) float64 {
		return m.loss(rows, mixed(local, float32(i)/tenths))
	})) / tenths
	weight = best * float32(effectiveRows/(effectiveRows+halfWeightRows))
	for effectiveRows >= minTestRows &&
		m.isWorse(rows, mixed(local, weight), mixed(local, best), shrinkageZScore) {
		weight = min(weight+.5/tenths, best)
	}
	return localTreeCounts()[local], weight
}

func (m *Model) loss(rows []heldOut, of blendPrediction) (sum float64) {
	for i := range rows {
		sum += m.Label.loss(of(&rows[i]), rows[i].y)
	}
	return sum
}

// isWorse reports whether the first predictor is significantly worse than the second on the given
// rows. That is the case if its mean loss is higher by more than zScore standard errors. Each
// group is one observation.
func (m *Model) isWorse(rows []heldOut, one, than blendPrediction, zScore float64) bool {
	var rise eval.Sample
	var inGroup float64
	for i := range rows {
		a := &rows[i]
		inGroup += m.Label.loss(one(a), a.y) - m.Label.loss(than(a), a.y)
		if endsGroup(rows, i) {
			rise.Add(inGroup)
			inGroup = 0
		}
	}
	return rise.MeanAboveZero(zScore)
}

// argmin returns the index in [0, n) with the lowest loss. Ties go to the lowest index.
func argmin(n int, loss func(int) float64) (best int) {
	lowest := math.Inf(1)
	for i := range n {
		if l := loss(i); l < lowest {
			best, lowest = i, l
		}
	}
	return best
}
