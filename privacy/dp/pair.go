package dp

import "math"

// A dominatingPair holds two distributions, P and Q. They describe the output of one noised step on
// two data sets that differ by one privacy unit (a row or a user).
//
// The output is measured in standard deviations of the noise. Without the privacy unit, it is N(0,
// 1). With the unit, its mean is 1/Event.Multiplier with probability Event.Rate, and 0 otherwise.
// This pair is the worst case in any dimension (Zhu, Dong and Wang 2022, "Optimal Accounting of
// Differential Privacy via Characteristic Function"). The privacy loss is log(P/Q) of an output
// drawn from P.
type dominatingPair struct {
	Event
	// adding is true if P is the output distribution without the extra row or user, and Q is the
	// distribution with it. If adding is false, P and Q are swapped.
	adding    bool
	low, high float64 // range of privacy losses that the discretisation covers
}

// newPair returns the worst-case pair of output distributions for one step of the mechanism e. It
// also chooses the range of privacy losses to cover. `tail` bounds the probability of a loss above
// that range.
func newPair(e Event, adding bool, tail float64) dominatingPair {
	shift := 1 / e.Multiplier
	logRatio := func(z float64) float64 {
		return logAdd(math.Log1p(-e.Rate), math.Log(e.Rate)+shift*(z-shift/2))
	}
	reach := normalTailQuantile(tail / 2)
	if adding {
		return dominatingPair{e, true, -logRatio(reach), -logRatio(-reach) + roundOffMargin}
	}
	left, right := -reach, max(reach, shift+normalTailQuantile(tail/2/e.Rate))
	if e.Rate == 1 {
		left += shift
	}
	return dominatingPair{e, false, logRatio(left), logRatio(right) + roundOffMargin}
}

// grid returns the smallest power-of-two spacing at which the given number of points covers the
// range of losses.
func (p dominatingPair) grid(points int) float64 {
	return math.Ldexp(2, math.Ilogb(max((p.high-p.low)/float64(points-3), 1e-10)))
}

// discretise returns the pair's privacy loss distribution on a grid. The mass between two grid
// points is split between them so that both P and Q keep their total mass. The true pair is a
// post-processing of the result, so the result can only overstate the privacy loss (Doroshenko et
// al. 2022, "Connect the Dots: Tighter Discrete Approximations of Privacy Loss Distributions").
// Losses below the grid are rounded up. The caller must subtract the probability of losses above
// the grid from delta.
func (p dominatingPair) discretise(grid float64) lossDistribution {
	d := lossDistribution{first: math.Floor(p.low/grid) * grid, grid: grid, steps: 1}
	d.mass = make([]float64, int(math.Ceil((p.high-d.first)/grid))+1)
	shrink, gap := math.Exp(-grid), -math.Expm1(-grid)
	lastP, lastQ := p.tails(d.first)
	d.mass[0] = lastP.below
	for i := 1; i < len(d.mass); i++ {
		nextP, nextQ := p.tails(d.loss(i))
		massP, errP := lastP.until(nextP)
		massQ, errQ := lastQ.until(tails{nextQ.below * shrink, nextQ.above * shrink})
		allowance := (errP + errQ) * (1 + math.Abs(d.loss(i))/100)
		up := min(max(massP-massQ+allowance, 0)/gap, massP)
		d.mass[i-1] += massP - up
		d.mass[i] = up
		lastP, lastQ = nextP, nextQ
	}
	return d
}

// tails returns the probabilities that the privacy loss is below and above the given value, under
// each of the output distributions P and Q. The probabilities under Q are multiplied by exp(loss),
// so that Q's upper tail does not underflow.
func (p dominatingPair) tails(loss float64) (ofP, ofQ tails) {
	logRatio := loss
	if p.adding {
		logRatio = -loss
	}
	z := p.output(logRatio)
	without, shifted := normalTails(z), normalTails(z-1/p.Multiplier)
	with := tails{
		(1-p.Rate)*without.below + p.Rate*shifted.below,
		(1-p.Rate)*without.above + p.Rate*shifted.above,
	}
	scale := math.Exp(loss)
	switch {
	case p.adding:
		return tails{without.above, without.below}, tails{with.above * scale, with.below * scale}
	case z > 3*farTail:
		return with, tails{scale, math.Exp(loss - z*z/2 + logScaledTail(z))}
	}
	return with, tails{without.below * scale, without.above * scale}
}

// output returns the noised output x for which log(f(x)/g(x)) equals logRatio. Here f is the
// output's density when the data set contains the extra row or user, and g is its density
// otherwise.
func (p dominatingPair) output(logRatio float64) float64 {
	excess := logRatio - math.Log1p(-p.Rate)
	if excess <= 0 {
		return math.Inf(-1)
	}
	return p.Multiplier*(logRatio+math.Log(-math.Expm1(-excess)/p.Rate)) + .5/p.Multiplier
}
