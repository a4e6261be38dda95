package personal

import (
	"fmt"
	"math"
	"slices"
	"sort"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval"
	"choir.example/model"
)

// The constants that count rows count groups instead if the schema has a group column.
const (
	// MinCalibrationRows is the number of validation rows needed to calibrate an interval.
	MinCalibrationRows = 20
	// With fewer than fullCalibrationRows, the measured coverage is too noisy to follow exactly, so
	// the width stays closer to the release's.
	fullCalibrationRows = 100
	// Each side of an interval is at least minReachShare of the node's mean width before scaling,
	// and at least minReach standard deviations of the label. Otherwise no factor could widen a
	// collapsed interval, and a few such rows would inflate all others.
	minReachShare, minReach = .1, 1e-3
	// Tied labels can make the target coverage unreachable. The nearest coverage is then chosen,
	// unless it falls short by more than maxShortfall.
	maxShortfall = .08
	// roundingMargin widens the interval slightly, so that labels on its edge stay inside.
	roundingMargin = 1.001
)

// calibration scales the width of a prediction interval by one factor, so that the node's
// validation rows are covered at the nominal rate. This is split conformal prediction (Lei et al.
// 2018, "Distribution-Free Predictive Inference for Regression"), except that the same rows also
// select the blend. Scaling keeps the release's skew, and its relative widths between rows. The
// zero value leaves the width unchanged.
type calibration struct {
	Scale    float32
	MinReach float32 // lower limit for each side of the interval, before scaling
}

// Calibrated reports whether the model calibrates the width of its prediction interval.
func (m *Model) Calibrated() bool { return m.Served.Interval.Scale > 0 }

// apply calibrates the interval in one row of outputs.
func (c calibration) apply(out []float32) {
	if c.Scale > 0 {
		centre, below, above := c.sides(out)
		out[1], out[2] = centre-c.Scale*below, centre+c.Scale*above
	}
}

// sides returns the point around which an interval is scaled, and its distance from each bound. The
// point is the predicted value, unless that is near a bound or outside. The bounds may cross.
func (c calibration) sides(out []float32) (centre, below, above float32) {
	low, high := min(out[1], out[2]), max(out[1], out[2])
	inset := (high - low) / 5
	centre = min(max(out[0], low+inset), high-inset)
	return centre, max(centre-low, c.MinReach), max(high-centre, c.MinReach)
}

// intervalGoal describes what a release's prediction interval should cover.
type intervalGoal struct {
	coverage float64 // 0 if the release has no interval
	// The label's range, standardised. Served intervals are clamped to it.
	lowest, highest float32
	byPeriod        bool // whether the groups are periods
}

func intervalGoalOf(m *model.Model) intervalGoal {
	var low, high float64
	if _, err := fmt.Sscanf(m.Network.Spec().Loss, "window %g %g", &low, &high); err != nil ||
		m.Schema.LabelColumn().Kind != schemas.Numeric {
		return intervalGoal{}
	}
	c, n, ends := m.Schema.LabelColumn(), m.Schema.Values(), make([]float32, 2)
	m.Statistics.RowLabels([]schemas.Row{slices.Repeat(schemas.Row{c.Min}, n),
		slices.Repeat(schemas.Row{c.Max}, n)}, ends)
	return intervalGoal{high - low, ends[0], ends[1], schemas.PeriodsOf(m.Schema).Exist()}
}

// calibrate returns the calibration for held-out rows, whose values are predicted by `value`.
func (g intervalGoal) calibrate(rows []heldOut, value blendPrediction) (c calibration) {
	groups := float64(countGroups(rows))
	if g.byPeriod && groups >= eval.MinPeriods {
		groups = float64(len(rows)) // reduced below, as far as the rows of a period are correlated
	}
	// An interval with very high coverage needs enough rows for one to fall outside.
	if g.coverage == 0 || groups < max(MinCalibrationRows, g.coverage/(1-g.coverage)) {
		return c
	}
	var widths float64
	for i := range rows {
		widths += math.Abs(float64(rows[i].offsets[1] - rows[i].offsets[0]))
	}
	c.MinReach = float32(max(minReachShare*widths/float64(len(rows)), minReach))
	scores := make([]float32, len(rows))
	for i := range rows {
		a := &rows[i]
		v := value(a)
		scores[i] = g.score(c, []float32{v, v + a.offsets[0], v + a.offsets[1]}, a.y)
	}
	if g.byPeriod {
		groups /= g.designEffect(rows, scores)
	}
	slices.Sort(scores)
	c.Scale = g.selectScale(scores, groups)
	return c
}

// designEffect returns the factor by which periods raise the variance of the measured coverage.
func (g intervalGoal) designEffect(rows []heldOut, scores []float32) float64 {
	scale, covered := eval.UpperQuantile(slices.Clone(scores), g.coverage), eval.ByPeriod{}
	for i, score := range scores {
		hit := 0.0
		if score <= scale {
			hit = 1
		}
		covered.Add(int(rows[i].group), hit)
	}
	return covered.DesignEffect()
}

// score returns the smallest scale at which the interval in `out` covers the label y.
func (g intervalGoal) score(c calibration, out []float32, y float32) float32 {
	switch centre, below, above := c.sides(out); {
	case y < centre && y < g.highest:
		return (centre - y) / below
	case y > centre && y > g.lowest:
		return (y - centre) / above
	}
	return 0 // the centre equals the label, or is clamped to it
}

// selectScale returns the scale whose coverage is nearest to the goal. The scores must be sorted.
func (g intervalGoal) selectScale(scores []float32, groups float64) float32 {
	// A new row is equally likely to fall into each of the n+1 gaps between n scores.
	coverageAt := func(scale float32) float64 {
		covered := sort.Search(len(scores), func(i int) bool { return scores[i] > scale })
		return float64(covered) / float64(len(scores)+1)
	}
	stdErr := math.Sqrt(g.coverage * (1 - g.coverage) / groups)
	slack := stdErr * max(1-groups/fullCalibrationRows, 0)
	unscaled := coverageAt(1)
	target := min(max(unscaled, g.coverage-slack), g.coverage+slack)
	if target == unscaled {
		return 1
	}
	scaleFor := func(i int) float32 { return max(scores[i]*roundingMargin, 1e-6) }
	return scaleFor(argmin(len(scores), func(i int) float64 {
		off := coverageAt(scaleFor(i)) - target
		if off < -maxShortfall {
			return 1 - off
		}
		return math.Abs(off)
	}))
}
