package dp

import (
	"math"
	"math/bits"
	"slices"
)

const (
	// gridError is the target for how much PLD may overstate epsilon by rounding privacy losses to
	// a grid. The actual error can be larger if a fine enough grid would need too many points.
	gridError = 5e-4
	// maxPoints is the maximum number of grid points in a privacy loss distribution. It bounds the
	// time and memory that PLD needs.
	maxPoints = 1 << 18
	// tailShare is the fraction of delta that PLD reserves for privacy losses too large for its
	// grids.
	tailShare = 2e-5
)

// PLD returns an upper bound on the total epsilon of the events, by composing their privacy loss
// distributions (Koskela, Jälkö and Honkela 2020, "Computing Tight Differential Privacy Guarantees
// Using FFT"). Discretisation, truncated tails and round-off can only increase the bound.
//
// The result is usually less than 0.001 above the true epsilon, and is never above the result of
// RDP. PLD falls back to RDP where float64 is not precise enough: if epsilon or the number of steps
// exceeds 1e9, or if delta or a sample rate is below 1e-200.
func PLD(delta float64, events ...Event) (float64, error) {
	limit, err := RDP(delta, events...)
	extreme := func(e Event) bool { return e.Steps > 1e9 || e.Rate < 1e-200 }
	if err != nil || limit == 0 || limit > 1e9 || delta < 1e-200 ||
		slices.ContainsFunc(events, extreme) {
		return limit, err
	}
	events = merge(events)
	var steps float64
	for _, e := range events {
		steps += float64(e.Steps)
	}
	cut := tailShare * min(delta, 1-delta)
	var epsilon float64
	for _, adding := range []bool{false, true} {
		c := composition{delta: delta - cut, steps: steps}
		for _, e := range events {
			// Without sampling, adding a row or user gives the same loss distribution as removing
			// one. Such events therefore always use the distribution for removal.
			c.pairs = append(c.pairs, newPair(e, adding && e.Rate < 1, cut/steps))
		}
		epsilon = c.epsilon(epsilon, limit)
	}
	return epsilon, nil
}

// merge combines events that have equal parameters. It also combines all unsampled events (rate 1)
// into a single step with the same privacy loss.
func merge(events []Event) (merged []Event) {
	var precision float64
	for _, e := range events {
		e.Multiplier = min(e.Multiplier, maxMultiplier)
		same := slices.IndexFunc(merged, func(m Event) bool {
			return m.Multiplier == e.Multiplier && m.Rate == e.Rate && m.Steps <= 1e9
		})
		switch {
		case e.Rate == 1:
			precision += float64(e.Steps) / (e.Multiplier * e.Multiplier)
		case same >= 0:
			merged[same].Steps += e.Steps
		default:
			merged = append(merged, e)
		}
	}
	if precision > 0 {
		merged = append(merged, Event{(1 - roundOffMargin) / math.Sqrt(precision), 1, 1})
	}
	return merged
}

// A composition computes the total epsilon of several events for one of two cases: removing a row
// or user from the data set, or adding one. The result is always an upper bound. The numerical
// parameters (exponential tilt and grid spacing) affect only how tight the bound is.
type composition struct {
	pairs []dominatingPair
	delta float64
	steps float64 // total number of steps of all events
	tilt  float64
	fft   fft
}

// epsilon returns the smallest epsilon in [low, high] for which the composed events provably
// satisfy (epsilon, c.delta)-differential privacy. If there is no such value, it returns high.
func (c *composition) epsilon(low, high float64) float64 {
	singles, chernoff := c.discretise()
	if chernoff < low*(1-1e-6) {
		return low
	}
	var total lossDistribution
	for i, single := range singles {
		single = single.tilted(c.tilt)
		power, n := single, uint(c.pairs[i].Steps)
		for bit := bits.Len(n) - 2; bit >= 0; bit-- {
			power = c.compose(power, power)
			if n>>bit&1 == 1 {
				single = single.onGrid(power.grid)
				power = c.compose(power, single)
			}
		}
		if i > 0 {
			power = c.compose(total, power)
		}
		total = power
	}
	if total.delta(low) <= c.delta {
		return low
	}
	for high-low > 1e-10*(1+high) {
		if middle := (low + high) / 2; total.delta(middle) <= c.delta {
			high = middle
		} else {
			low = middle
		}
	}
	return high
}

// discretise returns, for each event, the privacy loss distribution of a single step. It also
// returns the Chernoff bound on the total epsilon. The best grid spacing and the best exponential
// tilt depend on each other, so discretise starts with coarse grids and refines them until both are
// stable.
func (c *composition) discretise() (singles []lossDistribution, chernoff float64) {
	for _, p := range c.pairs {
		singles = append(singles, p.discretise(p.grid(1024)))
	}
	for refined := true; refined; {
		c.tilt, chernoff = c.bestTilt(singles)
		refined = false
		for i, p := range c.pairs {
			if grid := max(c.grid(1), p.grid(c.points(1))); grid < singles[i].grid {
				singles[i], refined = p.discretise(grid), true
			}
		}
	}
	return singles, chernoff
}

// bestTilt returns the exponential tilt (see lossDistribution) that minimises the Chernoff bound on
// epsilon, and that bound. It uses golden-section search.
func (c *composition) bestTilt(singles []lossDistribution) (tilt, epsilon float64) {
	bound := func(logTilt float64) float64 {
		tilt := math.Exp(logTilt)
		sum := math.Log(peakWeight(tilt) / c.delta)
		for i, single := range singles {
			sum += float64(c.pairs[i].Steps) * single.logMoment(tilt)
		}
		return sum / tilt
	}
	a, b := math.Log(1e-8), math.Log(1e5)
	for _, single := range singles {
		b = min(b, -math.Log(single.grid))
	}
	best := b + (a-b)/math.Phi
	epsilon = bound(best)
	for math.Abs(b-a) > .02 { // Loop invariant: the best point so far is nearer to a than to b.
		next := a + (b-a)/math.Phi
		if e := bound(next); e < epsilon {
			a, best, epsilon = best, next, e
		} else {
			a, b = next, a
		}
	}
	return math.Exp(best), epsilon
}

// grid returns the grid spacing for a privacy loss distribution that covers the given number of
// steps. The spacing keeps the total error in epsilon near gridError.
//
// Each use of a distribution with spacing h adds a rounding variance of about h²/6. A variance v
// increases epsilon by v(1+c.tilt)/2. Distributions are composed by repeatedly doubling the number
// of steps, and gridError is divided equally among the doublings.
func (c *composition) grid(steps float64) float64 {
	shares := math.Log2(c.steps) + float64(len(c.pairs))
	last := min(math.Sqrt(12*gridError/(shares*(1+c.tilt))), .05/c.tilt)
	return math.Ldexp(1, math.Ilogb(last*math.Sqrt(steps/c.steps)))
}

// points returns the maximum number of grid points for a privacy loss distribution that covers the
// given number of steps. A distribution that covers few steps is used many times in the
// composition, and each use adds rounding error. It therefore gets more points.
func (c *composition) points(steps float64) int {
	switch uses := c.steps / steps; {
	case uses > 1<<17:
		return maxPoints
	case uses > 1<<15:
		return maxPoints / 2
	}
	return maxPoints / 4
}

// compose returns the distribution of the sum of two independent losses.
func (c *composition) compose(a, b lossDistribution) lossDistribution {
	grid := max(a.grid, b.grid)
	a, b = a.onGrid(grid), b.onGrid(grid)
	convolve := c.fft.convolve
	if uses := c.steps / (a.steps + b.steps); uses > 1<<9 {
		convolve = c.fft.convolvePeaked
	}
	mass, slack := convolve(a.mass, b.mass)
	sum := lossDistribution{
		first: a.first + b.first, grid: grid, mass: mass, steps: a.steps + b.steps,
		tilt: c.tilt, logScale: a.logScale + b.logScale,
		slack: a.slack + b.slack + a.slack*b.slack + slack,
	}.trimmed()
	for n := len(sum.mass); n > c.points(sum.steps); n = n/2 + 1 {
		grid *= 2
	}
	return sum.onGrid(max(grid, c.grid(sum.steps)))
}
