package dp

import "math"

// lossDistribution is a privacy loss distribution on a grid of evenly spaced losses. The
// probability of loss(i) is
//
//	mass[i] * exp(logScale - tilt*loss(i))
//
// The stored masses are thus the probabilities weighted by exp(tilt*loss). This weighting is called
// exponential tilting.
//
// Distributions are convolved with an FFT, whose round-off error is proportional to the largest
// mass. Without tilting, that error would swamp tail probabilities as small as delta. Tilting
// prevents this by enlarging the masses of losses near epsilon. It can be applied first because it
// commutes with convolution.
//
// Only the `normalised` method modifies the masses. All other methods return a new value.
type lossDistribution struct {
	// `first` is the smallest loss, and `grid` is the spacing between losses. The spacing is a
	// power of two, and `first` is a multiple of the spacing. Every loss is therefore exact in
	// floating point.
	first, grid    float64
	mass           []float64
	tilt, logScale float64
	slack          float64 // upper bound on the total mass lost to round-off and trimming
	steps          float64 // number of noised steps that the distribution covers
}

func (d lossDistribution) loss(i int) float64 { return d.first + float64(i)*d.grid }

// logMoment returns an upper bound on log E[exp(tilt*loss)]. d must not be tilted yet.
func (d lossDistribution) logMoment(tilt float64) float64 {
	sum, shrink := 0.0, math.Exp(-tilt*d.grid)
	for _, m := range d.mass {
		sum = sum*shrink + (m + 1e-300) // adding 1e-300 keeps the sum from underflowing
	}
	return math.Log(sum) + tilt*d.loss(len(d.mass)-1) + float64(len(d.mass))*0x1p-51
}

// tilted returns d with exponential tilting applied. d must not be tilted yet.
func (d lossDistribution) tilted(tilt float64) lossDistribution {
	d.tilt, d.logScale, d.slack = tilt, d.logMoment(tilt), roundOffMargin
	mass := make([]float64, len(d.mass))
	for i, m := range d.mass {
		mass[i] = math.Exp(log(m) + tilt*d.loss(i) - d.logScale)
	}
	d.mass = mass
	return d.trimmed()
}

// trimmed removes both tails, as long as their mass is small compared with the existing error bound
// (d.slack). It adds the removed mass to that bound.
func (d lossDistribution) trimmed() lossDistribution {
	limit := min(d.slack/64, 1e-6)
	var left, right float64
	for len(d.mass) > 1 && left+d.mass[0] <= limit {
		left += d.mass[0]
		d.mass, d.first = d.mass[1:], d.first+d.grid
	}
	for n := len(d.mass) - 1; n > 0 && right+d.mass[n] <= limit; n-- {
		right += d.mass[n]
		d.mass = d.mass[:n]
	}
	d.slack += left + right
	return d.normalised()
}

// normalised scales d.mass in place so that it sums to 1, and adjusts d.logScale to compensate. It
// also adds a small margin to d.logScale. The margin ensures that round-off errors cannot make the
// probabilities too low.
func (d lossDistribution) normalised() lossDistribution {
	var sum float64
	for _, m := range d.mass {
		sum += m
	}
	for i := range d.mass {
		d.mass[i] /= sum
	}
	d.slack /= sum
	d.logScale += math.Log(sum) + roundOffMargin*(10+math.Abs(d.logScale))
	return d
}

// onGrid returns the distribution on a coarser grid, by doubling the spacing until it is at least
// the given value. Each doubling removes every second point, and splits that point's mass between
// its two neighbours. The split can only overstate the privacy loss; see dominatingPair.discretise.
func (d lossDistribution) onGrid(grid float64) lossDistribution {
	for d.grid < grid {
		up := math.Exp(d.tilt*d.grid) / (1 + math.Exp(-d.grid))
		down := math.Exp(-d.tilt*d.grid) / (1 + math.Exp(d.grid))
		odd := int(int64(d.first/d.grid) & 1)
		mass := make([]float64, (len(d.mass)+odd)/2+1)
		for i, m := range d.mass {
			if j := i + odd; j%2 == 0 {
				mass[j/2] += m
			} else {
				mass[j/2] += m * down
				mass[j/2+1] += m * up
			}
		}
		d.first, d.grid, d.mass = d.loss(-odd), 2*d.grid, mass
		d.slack *= max(1, up+down)
		d = d.normalised()
	}
	return d
}

// delta returns an upper bound on E[max(0, 1-exp(epsilon-loss))]. It assumes that the mass lost to
// round-off and trimming (d.slack) lies where it contributes most.
func (d lossDistribution) delta(epsilon float64) float64 {
	start := int(min(max(math.Ceil((epsilon-d.first)/d.grid), 0), float64(len(d.mass))))
	excess := max(d.loss(start)-epsilon, 0)
	untilt, gain := math.Exp(-d.tilt*excess), -math.Expm1(-excess)
	shrink, gap := math.Exp(-d.tilt*d.grid), -math.Expm1(-d.grid)
	const negligible = 1e-40
	sum := d.slack*peakWeight(d.tilt) + negligible
	for i := start; i < len(d.mass) && untilt > negligible; i++ {
		sum += d.mass[i] * untilt * gain
		untilt *= shrink
		gain += (1 - gain) * gap
	}
	return sum * (1 + maxPoints*roundOffMargin) * math.Exp(d.logScale-d.tilt*epsilon)
}

// peakWeight returns the maximum of exp(-tilt*x) * (1-exp(-x)).
func peakWeight(tilt float64) float64 { return math.Exp(-tilt*math.Log1p(1/tilt)) / (1 + tilt) }
