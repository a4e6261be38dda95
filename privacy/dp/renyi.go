package dp

import (
	"errors"
	"math"
)

// roundOffMargin is a relative allowance for the error of a few hundred float64 operations.
const roundOffMargin = 1e-13

// RDP returns the total epsilon of the events according to the Rényi accountant. It uses the same
// Rényi orders as the Price type. A Price rounds each step's cost up to a multiple of 2^-32, but
// RDP does not. A privacy ledger can therefore exceed RDP's result by up to 2^-32 per step.
func RDP(delta float64, events ...Event) (float64, error) {
	if err := checkDelta(delta); err != nil || len(events) == 0 {
		return 0, err
	}
	for _, e := range events {
		if err := e.check(); err != nil {
			return 0, err
		}
	}
	epsilon := math.Inf(1)
	for i := range Orders {
		sum := conversion(order(i), delta)
		for _, e := range events {
			sum += float64(e.Steps) * divergence(e.Multiplier, e.Rate, order(i))
		}
		epsilon = min(epsilon, sum)
	}
	if math.IsInf(epsilon, 1) {
		return 0, errors.New("noise multiplier is too small for a finite epsilon")
	}
	return max(epsilon, 0), nil
}

// conversion returns the amount to add to a Rényi divergence of order alpha to obtain epsilon
// (Balle et al. 2020, "Hypothesis Testing Interpretations and Rényi Differential Privacy", Theorem
// 21).
func conversion(alpha, delta float64) float64 {
	c := math.Log1p(-1/alpha) - (log(delta)+math.Log(alpha))/(alpha-1)
	return c + roundOffMargin*(1+math.Abs(c))
}

// divergence returns an upper bound on the Rényi divergence of order alpha for one step with noise
// multiplier sigma and sample rate q (Mironov, Talwar and Zhang 2019, "Rényi Differential Privacy
// of the Sampled Gaussian Mechanism", §3.3). logMoment is log A in the paper's notation.
func divergence(sigma, q, alpha float64) float64 {
	sigma = min(sigma, maxMultiplier)
	unsampled := alpha / (2 * sigma * sigma) * (1 + roundOffMargin)
	var logMoment float64
	switch {
	case q == 1 || sigma < 1/maxMultiplier:
		return unsampled
	case alpha == math.Floor(alpha):
		logMoment = logMomentInteger(sigma, q, alpha)
	default:
		logMoment = logMomentFraction(sigma, q, alpha)
	}
	// Add a relative and an absolute safety margin for round-off error. A relative margin alone is
	// not enough, because logMoment is often near 0, while its round-off error does not shrink
	// accordingly.
	logMoment = max(logMoment, 0)*(1+roundOffMargin) + alpha*4e-15
	return min(logMoment/(alpha-1), unsampled)
}

func logMomentInteger(sigma, q, alpha float64) float64 {
	in, out := log(q), math.Log1p(-q)
	sum, binomial := math.Inf(-1), 1.0
	for k := 0.0; k <= alpha; k++ {
		sum = logAdd(sum, math.Log(binomial)+k*in+(alpha-k)*out+k*(k-1)/(2*sigma*sigma))
		binomial *= (alpha - k) / (k + 1)
	}
	return sum
}

// logMomentFraction computes the log moment for a non-integer alpha. It follows Mironov, Talwar and
// Zhang, who split the integral at the point where the two Gaussians of the mixture have the same
// density. Each part is a binomial series.
//
// The terms with an index above alpha alternate in sign and may shrink slowly. They are summed with
// Algorithm 1 of Cohen, Rodriguez Villegas and Zagier (2000, "Convergence Acceleration of
// Alternating Series"). The terms' magnitudes are completely monotone, so n terms give a relative
// error of 2/5.8^n.
func logMomentFraction(sigma, q, alpha float64) float64 {
	in, out := log(q), math.Log1p(-q)
	split := sigma*sigma*(out-in) + .5
	side := func(k, z float64) float64 {
		// Far in the tail, the general formula would add a large positive and a large negative
		// term. Use an equivalent formula in which the two terms have been cancelled algebraically.
		if z < -farTail {
			return alpha*out - split*split/(2*sigma*sigma) + logScaledTail(-z)
		}
		return k*in + (alpha-k)*out + k*(k-1)/(2*sigma*sigma) + math.Log(normalTail(-z))
	}
	k, binomial := 0.0, 1.0
	nextTerm := func() float64 {
		term := math.Log(binomial) +
			logAdd(side(k, (split-k)/sigma), side(alpha-k, (alpha-k-split)/sigma))
		binomial *= math.Abs(alpha-k) / (k + 1)
		k++
		return term
	}
	head := math.Inf(-1)
	for k < alpha {
		head = logAdd(head, nextTerm())
	}
	const n = 22
	d := math.Cosh(n * math.Acosh(3))
	b, c, tail := -1.0, -d, 0.0
	for j := 0.0; j < n; j++ {
		c = b - c
		tail += c * math.Exp(nextTerm()-head)
		b *= (j + n) * (j - n) / ((j + .5) * (j + 1))
	}
	return head + math.Log1p(tail/d)
}
