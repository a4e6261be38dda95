package validate

import (
	"fmt"
	"math"
)

// minSurpriseFew is the surprise, in nats, of a chance of one in a thousand. It is enough for a
// warning, since few numbers get as far as being tested.
const minSurpriseFew = 6.9

// checkFewRows looks for numbers in another unit where they are too few to prove it, as in one
// channel of a small shop. A large order is as far from the usual, so they must also be written
// differently, or lie far beyond all earlier numbers. Even so it may be an order, and the warning
// is only a warning.
func (p *History) checkFewRows(s *histogram) *Warning {
	past := &p.since
	file, typical := s.all(), past.all()
	if typical.runs < minHistory || s.isCounter(past, file, typical) {
		return nil
	}
	var outliers summary
	for step := s.first; step <= s.top(); step++ {
		sign := signOf(step - typical.median)
		if sign*(step-typical.median) < jumpSteps-driftSteps || s.bins[step-s.first].n == 0 {
			continue
		}
		g, known := s.tail(step, sign), past.tail(step, sign)
		confirmed := func(other *histogram) bool {
			return s.share(g) < 4*other.share(other.tail(step-sign*driftSteps, sign))
		}
		// One value in many rows is a costly product.
		if g.n <= outliers.n || 50*g.n < s.n || g.n >= minDistinct*len(g.values) ||
			sign*(g.median-typical.median) < jumpSteps || s.share(g) < 4*past.share(known) ||
			confirmed(&p.before) || confirmed(&p.batches) {
			continue
		}
		far := step-past.top() >= max(jumpSteps, past.top()-past.first)
		form := past.formSurprise(g, typical, sign)
		if far || form > 0 && form+surprise(g.runs, file.runs, known.runs,
			typical.runs) > minSurpriseFew {
			outliers = g
		}
	}
	if outliers.n == 0 {
		return nil
	}
	subject := fmt.Sprintf(someNumbers, outliers.n)
	if outliers.n == 1 {
		subject = "this number is"
	}
	return jumpWarning(Possible, outliers.line, subject, outliers.mean-typical.mean,
		earlierRows).withRows(outliers.n)
}

// formSurprise returns the surprise that large numbers are all whole, as cents are among euros, or
// with a sign of -1 that small ones all have decimals. It is 0 unless that is unusual, also among
// the earlier numbers on their side: costly things often have round prices.
func (s *histogram) formSurprise(outliers, typical summary, sign int) float64 {
	like := func(g summary) int {
		if sign < 0 {
			return g.n - g.whole
		}
		return g.whole
	}
	side := s.tail(typical.median+sign*driftSteps, sign)
	chance := max(float64(like(typical)+1)/float64(typical.n+1),
		float64(like(side))/float64(side.n+1))
	if like(outliers) < outliers.n || chance > .1 {
		return 0
	}
	return -float64(len(outliers.values)) * math.Log(chance)
}
