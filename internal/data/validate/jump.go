package validate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/reasons"
)

// These thresholds distinguish a wrong unit from normal variation. A wrong unit changes values by a
// factor of 60, 100 or 1,000. Seasons, sales and inflation change values by a factor of two or
// three from week to week. The thresholds are measured in histogram bins (steps), and two bins
// correspond to a factor of 2.
const (
	jumpSteps  = 10 // a factor of 32: the smallest change of scale that counts as a jump
	driftSteps = 3  // a factor of 3: changes of scale up to this size count as normal variation
)

// minSurprise is the threshold at which a change of scale is statistically significant. It is
// -ln(p), where p is one in a million. The threshold is strict to avoid false alarms: daily imports
// of a table with thirty columns cause ten thousand checks a year.
const minSurprise = 13.8

const (
	scaleHint   = "if the values are in a different unit, such as cents or grams, convert them"
	earlierRows = "earlier rows"
	someNumbers = "%d numbers, the first on this line, are"
	allNumbers  = "the numbers are"
)

// compare returns a warning if the scale of a file's numbers (s) differs from the scale of the
// column's earlier numbers (past). Otherwise it returns nil.
//
// It tries each histogram bin as the boundary between normal numbers and outliers. It picks the
// boundary at which the file's rate of outliers exceeds the earlier rate most significantly. This
// detects a change of scale even if only some rows are affected.
//
// A column can have a second valid scale, whose histogram is `other`. Numbers that are common in
// that histogram do not count as outliers.
func (s *histogram) compare(past, other *histogram) *Warning {
	if s.n == 0 || past.n == 0 {
		return nil
	}
	file, typical := s.all(), past.all()
	if s.isCounter(past, file, typical) {
		return nil
	}
	var outliers summary
	maxSurprise := minSurprise
	for step := s.first; step <= s.top(); step++ {
		sign := signOf(step - typical.median)
		if sign*(step-typical.median) < jumpSteps-driftSteps || s.bins[step-s.first].n == 0 {
			continue
		}
		g, known := s.tail(step, sign), past.tail(step-sign*driftSteps, sign)
		// In a large file even a small change is significant, so also require a large effect.
		large := 50*g.n >= s.n && s.share(g) >= 4*past.share(known) &&
			s.share(g) >= 4*other.share(other.tail(step-sign*driftSteps, sign))
		if !large || sign*(g.median-typical.median) < jumpSteps || len(g.values) < minDistinct {
			continue
		}
		if x := surprise(g.runs, file.runs, known.runs, typical.runs); x > maxSurprise {
			outliers, maxSurprise = g, x
		}
	}
	steps := file.mean - typical.mean
	switch {
	case outliers.n > 0 && (2*outliers.n <= s.n || s.matchingShift(outliers, typical) != nil ||
		math.Abs(steps) < jumpSteps || math.Abs(outliers.mean-file.mean) > driftSteps):
		return s.partialJump(outliers, typical)
	case outliers.n > 0, sameDigits(file, typical):
		return jumpWarning(Likely, file.line, allNumbers, steps,
			earlierRows).withRows(cmp.Or(outliers.n, s.n))
	case file.n >= minDistinct && len(file.values) == 1 && len(typical.values) > 1:
		// Do not warn if all rows in the file have the same value, such as the day's rainfall. Such
		// a column gets only one new value per file, so its history is too small for a comparison.
	case past.n >= minHistory && math.Abs(steps) >= jumpSteps &&
		(s.first > past.top()+driftSteps || s.top() < past.first-driftSteps):
		// The new numbers are far outside the column's earlier range. However, there are so few of
		// them that they could all come from one large sale, so the warning level is only
		// `Possible`.
		return jumpWarning(Possible, file.line, allNumbers, steps, earlierRows).withRows(s.n)
	}
	return nil
}

// compareRecent looks for a change of scale in a few new numbers (s). To get a larger sample, it
// combines them with the numbers that arrived just before (recent). It compares this sample with
// the column's history (past).
func (s *histogram) compareRecent(recent []float64, past *histogram) *Warning {
	var both histogram
	file := s.all()
	for _, x := range slices.Concat(recent, file.values) {
		both.observe(file.line, x)
	}
	// Do not warn if the new numbers are close to the column's usual scale, even if the numbers
	// that arrived just before them were unusual.
	if math.Abs(file.mean-past.all().mean) < halfJumpSteps {
		return nil
	}
	w := both.compare(past, &histogram{})
	if w == nil {
		return nil
	}
	return jumpWarning(Possible, file.line, "the latest numbers are", both.tailDistance(past),
		earlierRows).withRows(s.n)
}

// tailDistance returns the mean distance, in histogram bins, from the column's earlier numbers
// (`past`) to the outliers in s. If the last number in s is below the earlier median, it considers
// only the low outliers. Otherwise it considers only the high outliers.
func (s *histogram) tailDistance(past *histogram) float64 {
	typical := past.all()
	sign := signOf(stepOf(s.last) - typical.median)
	g := s.tail(typical.median+sign*int(math.Floor(halfJumpSteps)), sign)
	if g.n == 0 {
		g = s.all()
	}
	return g.mean - typical.mean
}

// isCounter reports whether a column is a counter, such as a serial number. A counter grows over
// time, so a change in its scale is normal. The new numbers (s) must be monotonic. They must either
// continue from the column's earlier numbers (`past`), or restart at the counter's beginning.
func (s *histogram) isCounter(past *histogram, file, typical summary) bool {
	if !s.isMonotonic() || 5*min(past.rises, past.falls) > past.rises+past.falls {
		return false
	}
	again := file.whole == file.n && typical.whole == typical.n && s.first <= past.first+driftSteps
	return again || s.first >= past.top()-1 && s.first <= past.top()+1
}

// matchingShift checks whether the outliers are concentrated at the end of the file, which means
// that the scale changed partway through the file. If so, it returns the state of the CUSUM
// change-point test, which identifies the line where the scale changed. Otherwise it returns nil.
func (s *histogram) matchingShift(outliers, typical summary) *cusum {
	h := &s.up
	if outliers.mean < typical.mean {
		h = &s.down
	}
	if n := s.n - h.n; h.excess == 0 || 4*outliers.n > 5*n || 2*outliers.n < n ||
		math.Abs(h.mean-typical.mean) > halfJumpSteps {
		return nil
	}
	return h
}

// partialJump returns the warning about a jump that affects only some of a file's rows.
func (s *histogram) partialJump(outliers, typical summary) *Warning {
	if h := s.matchingShift(outliers, typical); h != nil {
		return jumpWarning(Likely, h.line, "from this line on, the numbers are",
			float64(s.sum-h.sum)/float64(s.n-h.n)-typical.mean, earlierRows).withRows(outliers.n)
	}
	level := Likely
	// Lower the warning's level if the outliers are few, are larger than usual, and mostly have
	// decimals. Such outliers are probably the prices of an expensive new product. Amounts in a
	// wrong unit, such as cents or grams, would be integers.
	if 5*outliers.n < s.n && outliers.mean > typical.mean && 2*outliers.whole < outliers.n {
		level = Possible
	}
	return jumpWarning(level, outliers.line, fmt.Sprintf(someNumbers, outliers.n),
		outliers.mean-typical.mean, earlierRows).withRows(outliers.n)
}

// sameDigits reports whether each value in a file equals one of the column's earlier values with
// the decimal point moved by two or three places. The check applies only to columns with few
// distinct values, such as tax rates.
func sameDigits(file, typical summary) bool {
	if file.n < minDistinct || typical.n < 10 || len(typical.values) > 4*minDistinct ||
		math.Abs(file.mean-typical.mean) < jumpSteps {
		return false
	}
	return slices.ContainsFunc([]float64{100, 1000, .01, .001}, func(factor float64) bool {
		return !slices.ContainsFunc(file.values, func(x float64) bool {
			return slices.Contains(typical.values, x) || !slices.ContainsFunc(typical.values,
				func(old float64) bool { return math.Abs(old*factor-x) < 1e-9*x })
		})
	})
}

// findTwoScales looks for two different scales within a file, for tables that have too little
// history to compare with.
func (s *histogram) findTwoScales() *Warning {
	const minNumbers = 5 // each of the two scales needs at least this many numbers
	if s.n < 2*minNumbers || s.isMonotonic() {
		return nil
	}
	file := s.all()
	for _, h := range []*cusum{&s.up, &s.down} {
		before, after := float64(h.n), float64(s.n-h.n)
		// Look for a single lasting change of scale. If the scale also changed sharply elsewhere in
		// the file, the rows are probably just grouped, for example by product.
		if h.excess == 0 || min(before, after) < minNumbers ||
			max(s.up.ended, s.down.ended) > h.excess/2 {
			continue
		}
		steps := float64(s.sum-h.sum)/after - h.mean
		between := steps * steps * before * after / float64(s.n)
		spread := math.Sqrt(max(0, file.square-between) / float64(s.n-2))
		middle := int(math.Round(h.mean + steps/2))
		varied := min(len(s.tail(middle, 1).values), len(s.tail(middle, -1).values)) >= minDistinct
		if varied && math.Abs(steps) >= max(jumpSteps, 2.5*spread) &&
			math.Sqrt(between) >= 8*spread {
			return jumpWarning(Likely, h.line, "from this line on, the numbers are", steps,
				"the rows above").withRows(s.n - h.n)
		}
	}
	return s.findBimodal(minNumbers)
}

// findBimodal splits the numbers into a low and a high group, and warns if the groups are far
// apart. It chooses the split that minimises the variance within the groups (Otsu, 1979).
//
// Splitting a distribution with a single peak can already give groups that are 3.5 standard
// deviations apart, or somewhat more in a small sample. The groups must be further apart than that
// to cause a warning.
func (s *histogram) findBimodal(minNumbers int) *Warning {
	var low, high summary
	narrowest := math.Inf(1)
	for step := s.first; step < s.top(); step++ {
		if a, b := s.tail(step, -1), s.tail(step+1, 1); a.square+b.square < narrowest {
			low, high, narrowest = a, b, a.square+b.square
		}
	}
	steps, n := high.mean-low.mean, float64(s.n)
	if min(low.n, high.n) < max(minNumbers, s.n/50) ||
		min(len(low.values), len(high.values)) < minDistinct || steps < jumpSteps ||
		steps < (3.5+10/math.Sqrt(n))*math.Sqrt(narrowest/n) {
		return nil
	}
	// A shop can have two genuine price levels, so the warning level is normally `Possible`. Raise
	// it to `Likely` if the large numbers are all integers and most small ones have decimals. That
	// pattern suggests a mix of prices in cents and in euros.
	level := Possible
	if high.whole == high.n && 2*low.whole < low.n {
		level = Likely
	} else if isNearZero(low, high) {
		return nil
	}
	outliers := high
	if low.n < high.n {
		outliers, steps = low, -steps
	}
	return jumpWarning(level, outliers.line, fmt.Sprintf(someNumbers, outliers.n), steps,
		"the other rows").withRows(outliers.n)
}

// isNearZero reports whether the low group consists of values near zero, and not of values in
// another unit. A unit multiplies values, so it keeps their spread on the logarithmic scale, where
// values that approach zero spread much wider. Floating-point residues, such as 1e-15, lie further
// below the other values than any unit.
func isNearZero(low, high summary) bool {
	const maxUnitSteps = 66 // a factor of about 1e10
	spread := func(g summary) float64 { return math.Sqrt(g.square / float64(g.n)) }
	return spread(low) > 1.5*spread(high)+1 || high.mean-low.mean > maxUnitSteps
}

// jumpWarning builds a warning that numbers are about N times larger or smaller than others. It
// rounds the factor N coarsely, so that the message reveals nothing about any single row.
func jumpWarning(level Level, line int, subject string, steps float64, others string) *Warning {
	digits := math.Abs(steps) / 2 * math.Log10(2)
	factor := math.Pow(10, math.Round(digits))
	if math.Abs(digits-math.Round(digits)) > .3 {
		factor = 3 * math.Pow(10, math.Floor(digits))
	}
	than, code := "times larger", reasons.NumbersLarger
	if steps < 0 {
		than, code = "times smaller", reasons.NumbersSmaller
	}
	return &Warning{Kind: Scale, Level: level, Line: line, Hint: scaleHint,
		partial: subject != allNumbers, code: code, Pending: Pending{Small: steps < 0},
		Message: fmt.Sprintf("%s about %.0f %s than in %s", subject, factor, than, others)}
}

// surprise measures how significantly the rate of outliers differs between two samples. The new
// sample has k outliers among n numbers. The earlier sample has `known` outliers among `past`
// numbers.
//
// The result is -ln(p), where p is the probability of these counts if both samples come from the
// same distribution. p is the leading term of Fisher's exact test.
func surprise(k, n, known, past int) float64 {
	return logChoose(n+past, k+known) - logChoose(n, k) - logChoose(past, known)
}

func logChoose(n, k int) float64 {
	logFactorial := func(n int) float64 {
		x, _ := math.Lgamma(float64(n + 1))
		return x
	}
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}

func signOf(n int) int { return 1 - 2*oneIf(n < 0) }
