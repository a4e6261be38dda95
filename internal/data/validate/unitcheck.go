package validate

import "math"

// TypicalRange is the size of other people's numbers, without zeros. Where that is uncertain, it
// lies between Min and Max. An end that is 0 is unknown.
type TypicalRange struct {
	Min float64 `json:"Least"` // nodes store these keys
	Max float64 `json:"Most"`
}

// UnitCheck finds numbers in another unit than the usual ones, among all that a table has in a
// column: most of them, those of some imports, or the newest. Give it the numbers in the order of
// their arrival, and call EndImport between imports. A zero value with Typical set is ready for
// use.
type UnitCheck struct {
	Typical TypicalRange

	last     float64
	up, down side
}

// side follows the numbers that are jumpSteps above the usual ones, or below them. Its segments are
// those in which such numbers lead by most (Page's CUSUM, as in shift).
type side struct {
	all, current segment // of the table, and of the present import
	newest       segment // up to the last number
	imports      segment // up to the last import
	best         segment // of whole imports
}

// segment sums up neighbouring numbers.
type segment struct {
	n, outliers         int
	steps, outlierSteps int
	// odd numbers less the others; one that repeats the last counts for neither
	lead         int
	rises, falls int
}

func (s *segment) add(o segment) {
	s.n, s.outliers, s.steps, s.outlierSteps = s.n+o.n, s.outliers+o.outliers, s.steps+o.steps,
		s.outlierSteps+o.outlierSteps
	s.lead, s.rises, s.falls = s.lead+o.lead, s.rises+o.rises, s.falls+o.falls
}

// extend is add for a segment that restarts when it has lost its lead.
func (s *segment) extend(o segment) {
	s.add(o)
	if s.lead <= 0 {
		*s = segment{}
	}
}

// Number takes a value; NaN is a missing one.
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

// EndImport ends the numbers of an import.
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

// Check returns the warning after the last number, or nil. others says whose numbers are usual.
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
	// A file may end with its costliest goods, but then others do too, or it is sorted.
	newest := 2*s.newest.outliers >= s.all.outliers &&
		10*min(s.newest.rises, s.newest.falls) > s.newest.rises+s.newest.falls
	switch {
	case newest && s.isSignificant(s.newest):
		return "its newest numbers are", s.newest
	case s.isSignificant(s.best):
		return "the numbers of some imports are", s.best
	case float64(2*s.all.outliers)-n >= max(8, 2*math.Sqrt(n)):
		return allNumbers, s.all
	}
	return "", segment{}
}

// isSignificant reports whether a part has more of a lead than chance gives to any, and has jumped
// from the table's other numbers as well. So a good week in a costly shop does not.
func (s *side) isSignificant(part segment) bool {
	rest := s.all.n - part.n
	if rest < minHistory || float64(part.lead) < 8+2*math.Log(float64(s.all.n)) {
		return false
	}
	steps := float64(part.steps)/float64(part.n) - float64(s.all.steps-part.steps)/float64(rest)
	return math.Abs(steps) >= jumpSteps-driftSteps/2.
}

// stepsAbove returns by how many steps the odd numbers lie above a size.
func (s segment) stepsAbove(size float64) float64 {
	return float64(s.outlierSteps)/float64(s.outliers) - float64(stepOf(size))
}
