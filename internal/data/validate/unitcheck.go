package validate

import "math"

// TypicalRange gives bounds (Min and Max) on the typical magnitude of a column's non-zero values on
// other nodes. A bound is 0 if it is unknown.
type TypicalRange struct {
	// The JSON keys differ from the field names, and must not change because nodes store them on
	// disk.
	Min float64 `json:"Least"`
	Max float64 `json:"Most"`
}

// UnitCheck detects whether a column uses one unit on this node and another on other nodes. The
// mismatch may affect most rows, some imports, or only the newest rows.
//
// To use it, set the Typical field to the range on other nodes. Then pass the column's values to
// the Number method in arrival order, and call EndImport between imports.
type UnitCheck struct {
	Typical TypicalRange

	last     float64
	varies   bool // whether the numbers have more than one magnitude
	up, down side
}

// side tracks a column's outliers in one direction, either above or below the typical range. An
// outlier is a value that is outside that range by a factor of 32 or more (see jumpSteps).
//
// The type also finds stretches of consecutive values that are mostly outliers, using Page's CUSUM
// method.
type side struct {
	all, current segment // summaries of the whole column and of the current import
	newest       segment // the latest stretch of values that are mostly outliers
	imports      segment // the latest stretch of consecutive imports that hold mostly outliers
	best         segment // the stretch of imports in which outliers most outnumber other values
}

// segment is a summary of a stretch of consecutive values in a column.
type segment struct {
	n, outliers         int
	steps, outlierSteps int
	// `lead` is the number of outliers minus the number of non-outliers. A run of equal values
	// counts as one value.
	lead         int
	rises, falls int
}

func (s *segment) add(o segment) {
	s.n, s.outliers, s.steps, s.outlierSteps = s.n+o.n, s.outliers+o.outliers, s.steps+o.steps,
		s.outlierSteps+o.outlierSteps
	s.lead, s.rises, s.falls = s.lead+o.lead, s.rises+o.rises, s.falls+o.falls
}

// extend adds segment o to the end of s. If outliers are not the majority in the combined segment,
// extend resets s to empty.
func (s *segment) extend(o segment) {
	s.add(o)
	if s.lead <= 0 {
		*s = segment{}
	}
}

// Number records a value. NaN means a missing value.
func (a *UnitCheck) Number(x float64) {
	const factor = 1 << (jumpSteps / 2)
	x = math.Abs(x)
	if !(x > 0) {
		return
	}
	one := segment{n: 1, steps: stepOf(x), rises: oneIf(x > a.last), falls: oneIf(x < a.last)}
	a.up.observe(one, a.Typical.Max > 0 && x >= factor*a.Typical.Max)
	a.down.observe(one, factor*x <= a.Typical.Min)
	a.varies = a.varies || a.last > 0 && x != a.last
	a.last = x
}

func (s *side) observe(one segment, isOutlier bool) {
	one.lead = -one.rises - one.falls
	if isOutlier {
		one.outliers, one.outlierSteps, one.lead = 1, one.steps, -one.lead
	}
	s.current.add(one)
	if isOutlier || s.newest.n > 0 {
		s.newest.extend(one)
	}
}

// EndImport marks the end of an import's numbers.
func (a *UnitCheck) EndImport() {
	for _, s := range []*side{&a.up, &a.down} {
		s.all.add(s.current)
		s.imports.extend(s.current)
		if s.imports.lead > s.best.lead {
			s.best = s.imports
		}
		s.current = segment{}
	}
}

// Check returns a warning if the column's values are so far from a.Typical that they seem to use a
// different unit. Otherwise it returns nil. Call it after recording all values. `others` is text
// for the warning that says where the typical range came from.
func (a *UnitCheck) Check(others string) *Warning {
	a.EndImport()
	if !a.varies { // a constant describes the shop, such as its floor area
		return nil
	}
	if subject, outliers := a.up.check(); outliers.n > 0 {
		return jumpWarning(Likely, 0, subject, outliers.stepsAbove(a.Typical.Max), others)
	}
	if subject, outliers := a.down.check(); outliers.n > 0 {
		return jumpWarning(Likely, 0, subject, outliers.stepsAbove(a.Typical.Min), others)
	}
	return nil
}

// Accepting returns the next range to try in the search for one that accepts the recorded values.
// It starts from their geometric mean, and widens the range to the outliers that Check reports. The
// result equals a.Typical if there are none. Its bounds are coarse, so they reveal no row.
func (a *UnitCheck) Accepting() TypicalRange {
	mean := func(steps, n int) float64 { return math.Exp2(math.Round(float64(steps)/float64(n)) / 2) }
	a.EndImport()
	next := a.Typical
	if all := a.up.all; next == (TypicalRange{}) && all.n > 0 {
		return TypicalRange{mean(all.steps, all.n), mean(all.steps, all.n)}
	}
	if _, s := a.up.check(); s.outliers > 0 {
		next.Max = mean(s.outlierSteps, s.outliers)
	}
	if _, s := a.down.check(); s.outliers > 0 {
		next.Min = mean(s.outlierSteps, s.outliers)
	}
	return next
}

func (s *side) check() (subject string, _ segment) {
	n := float64(s.all.n)
	// A file that is sorted by price ends with its most expensive items, which is not a change of
	// unit. So warn about the newest values only if they are unsorted and include at least half of
	// the column's outliers.
	newest := 2*s.newest.outliers >= s.all.outliers &&
		10*min(s.newest.rises, s.newest.falls) > s.newest.rises+s.newest.falls
	switch {
	case newest && s.isSignificant(s.newest):
		return "the newest numbers are", s.newest
	case s.isSignificant(s.best):
		return "the numbers of some imports are", s.best
	case float64(2*s.all.outliers)-n >= max(8, 2*math.Sqrt(n)):
		return allNumbers, s.all
	}
	return "", segment{}
}

// isSignificant reports whether a segment of a column's values is unusual enough for a warning. The
// segment must have too many outliers to be explained by chance. Its values must also differ in
// scale from the rest of the column. Without this second condition, a good week at an expensive
// shop could cause a warning.
func (s *side) isSignificant(part segment) bool {
	rest := s.all.n - part.n
	if rest < minHistory || float64(part.lead) < 8+2*math.Log(float64(s.all.n)) {
		return false
	}
	steps := float64(part.steps)/float64(part.n) - float64(s.all.steps-part.steps)/float64(rest)
	return math.Abs(steps) >= jumpSteps-driftSteps/2.
}

// stepsAbove returns how far the outliers are above `size` on average. The result is in logarithmic
// steps, where two steps are a factor of 2.
func (s segment) stepsAbove(size float64) float64 {
	return float64(s.outlierSteps)/float64(s.outliers) - float64(stepOf(size))
}
