package validate

import (
	"fmt"
	"math"
)

// minSurpriseFew is the significance threshold of checkFewRows, expressed as -ln(p) with p = 0.001.
// This is strict enough to avoid false warnings, because only a few numbers are tested.
const minSurpriseFew = 6.9

// checkFewRows detects a small number of values that use a different unit from the rest of the
// column. An example is the amounts from one sales channel of a small shop. histogram.compare
// cannot detect so few outliers.
//
// A large value alone is weak evidence, because it could be a large sale. The outliers must also
// differ in format (integer or decimal), or lie far beyond all earlier values. Even then they may
// be correct, so this warning never rejects a file.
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
		// Ignore outliers if they are just a few values that repeat in many rows. These are
		// probably the prices of an expensive product, not amounts in a different unit.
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

// formSurprise measures how unusual the outliers' number format (integer or decimal) is. The result
// is -ln(p), where p is the probability of that format arising by chance. If `sign` is 1, it tests
// whether the large outliers are all integers, like cents among euros. If `sign` is -1, it tests
// whether the small outliers all have decimals.
//
// It returns 0 if the format is common among the earlier numbers. It also returns 0 if the format
// is common among those that lie on the same side of the median as the outliers. For example,
// expensive items often have round prices.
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
