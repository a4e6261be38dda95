package validate

import "math"

// TypicalRange is the typical magnitude of a column's non-zero numbers on other nodes. If the
// magnitude is uncertain, it lies between Min and Max. A bound of 0 is unknown.
type TypicalRange struct {
	// The JSON keys differ from the field names, and must not change because nodes store them on
	// disk.
	Min float64 `json:"Least"`
	Max float64 `json:"Most"`
}

// UnitCheck detects whether a column uses a different unit on this node than on other nodes. It
// compares the column's values with the range in `Typical`, which is the only field that must be
// set. The different unit may affect most rows, some imports, or only the newest rows. Add the
// values in arrival order, and call EndImport between imports.
type UnitCheck struct {
	Typical TypicalRange

	last     float64
	up, down side
}

// side tracks a column's outliers in one direction, either above or below the typical range. An
// outlier is a value that is outside that range by a factor of 32 or more (jumpSteps).
//
// It also finds stretches of consecutive values that are mostly outliers, using Page's CUSUM
// method.
type side struct {
	all, current segment // the column's values in the table and in the current import
	newest       segment // the latest stretch of values that are mostly outliers
	imports      segment // the latest stretch of imports whose values are mostly outliers
	best         segment // the stretch of imports with the largest excess of outliers
}

// segment summarises consecutive numbers.
type segment struct {
	n, outliers         int
	steps, outlierSteps int
	// `lead` is the number of outliers minus the number of other values. A value that repeats the
	// previous one is not counted.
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

// Check returns a warning if the column seems to use a different unit than the range in a.Typical.
// Otherwise it returns nil. Call it after the last number. `others` tells the reader of the warning
// where that range came from.
func (a *UnitCheck) Check(others string) *Warning {
	a.EndImport()
	if subject, outliers := a.up.check(); outliers.n > 0 {
		return jumpWarning(Likely, 0, subject, outliers.stepsAbove(a.Typical.Max), others)
	}
	if subject, outliers := a.down.check(); outliers.n > 0 {
		return jumpWarning(Likely, 0, subject, outliers.stepsAbove(a.Typical.Min), others)
	}
	return nil
}

func (s *side) check() (subject string, _ segment) {
	n := float64(s.all.n)
	// A file may simply end with its most expensive items, which is not a change of unit. So flag
	// the newest numbers only if they include at least half of the table's outliers and are not
	// sorted.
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

// isSignificant reports whether a segment meets two conditions: it has too many outliers to be
// chance, and its scale differs from the rest of the table. The second condition prevents a warning
// when a shop whose prices are always high has a good week.
func (s *side) isSignificant(part segment) bool {
	rest := s.all.n - part.n
	if rest < minHistory || float64(part.lead) < 8+2*math.Log(float64(s.all.n)) {
		return false
	}
	steps := float64(part.steps)/float64(part.n) - float64(s.all.steps-part.steps)/float64(rest)
	return math.Abs(steps) >= jumpSteps-driftSteps/2.
}

// stepsAbove returns the mean distance by which the outliers exceed `size`, on a logarithmic scale.
// Two steps on that scale are a factor of 2.
func (s segment) stepsAbove(size float64) float64 {
	return float64(s.outlierSteps)/float64(s.outliers) - float64(stepOf(size))
}
