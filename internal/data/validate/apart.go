package validate

import "math"

// Usual is the size of other people's numbers, without zeros. Where that is uncertain, it lies
// between Least and Most. An end that is 0 is unknown.
type Usual struct{ Least, Most float64 }

// Apart finds numbers in another unit than the usual ones, among all that a table has in a column:
// most of them, those of some imports, or the newest. Give it the numbers in the order of their
// arrival, and call Import between imports. A zero value with Usual set is ready for use.
type Apart struct {
	Usual Usual

	last     float64
	up, down side
}

// side follows the numbers that are a leap above the usual ones, or below them. Its stretches are
// those in which such numbers lead by most (Page's CUSUM, as in shift).
type side struct {
	all, present stretch // of the table, and of the present import
	newest       stretch // up to the last number
	imports      stretch // up to the last import
	best         stretch // of whole imports
}

// stretch sums up neighbouring numbers.
type stretch struct {
	n, odd          int
	steps, oddSteps int
	lead            int // odd numbers less the others; one that repeats the last counts for neither
	rises, falls    int
}

func (s *stretch) add(o stretch) {
	s.n, s.odd, s.steps, s.oddSteps = s.n+o.n, s.odd+o.odd, s.steps+o.steps, s.oddSteps+o.oddSteps
	s.lead, s.rises, s.falls = s.lead+o.lead, s.rises+o.rises, s.falls+o.falls
}

// extend is add for a stretch that begins anew when it has lost its lead.
func (s *stretch) extend(o stretch) {
	s.add(o)
	if s.lead <= 0 {
		*s = stretch{}
	}
}

// Number takes a value; NaN is a missing one.
func (a *Apart) Number(x float64) {
	const factor = 1 << (leap / 2)
	x = math.Abs(x)
	if !(x > 0) {
		return
	}
	one := stretch{n: 1, steps: stepOf(x), rises: count(x > a.last), falls: count(x < a.last)}
	a.up.see(one, a.Usual.Most > 0 && x >= factor*a.Usual.Most)
	a.down.see(one, factor*x <= a.Usual.Least)
	a.last = x
}

func (s *side) see(one stretch, odd bool) {
	one.lead = -one.rises - one.falls
	if odd {
		one.odd, one.oddSteps, one.lead = 1, one.steps, -one.lead
	}
	s.present.add(one)
	if odd || s.newest.n > 0 {
		s.newest.extend(one)
	}
}

// Import ends the numbers of an import.
func (a *Apart) Import() {
	for _, s := range []*side{&a.up, &a.down} {
		s.all.add(s.present)
		s.imports.extend(s.present)
		if s.imports.lead > s.best.lead {
			s.best = s.imports
		}
		s.present = stretch{}
	}
}

// Judge returns the doubt after the last number, or nil. others says whose numbers are usual.
func (a *Apart) Judge(others string) *Doubt {
	a.Import()
	if subject, odd := a.up.judge(); odd.n > 0 {
		return jumped(Likely, 0, subject, odd.above(a.Usual.Most), others)
	}
	if subject, odd := a.down.judge(); odd.n > 0 {
		return jumped(Likely, 0, subject, odd.above(a.Usual.Least), others)
	}
	return nil
}

func (s *side) judge() (subject string, _ stretch) {
	n := float64(s.all.n)
	// A file may end with its costliest goods, but then others do too, or it is sorted.
	newest := 2*s.newest.odd >= s.all.odd &&
		10*min(s.newest.rises, s.newest.falls) > s.newest.rises+s.newest.falls
	switch {
	case newest && s.standsOut(s.newest):
		return "its newest numbers are", s.newest
	case s.standsOut(s.best):
		return "the numbers of some imports are", s.best
	case float64(2*s.all.odd)-n >= max(8, 2*math.Sqrt(n)):
		return allOf, s.all
	}
	return "", stretch{}
}

// standsOut reports whether a part has more of a lead than chance gives to any, and has jumped from
// the table's other numbers as well. So a good week in a costly shop does not.
func (s *side) standsOut(part stretch) bool {
	rest := s.all.n - part.n
	if rest < enoughPast || float64(part.lead) < 8+2*math.Log(float64(s.all.n)) {
		return false
	}
	steps := float64(part.steps)/float64(part.n) - float64(s.all.steps-part.steps)/float64(rest)
	return math.Abs(steps) >= leap-drift/2.
}

// above returns by how many steps the odd numbers lie above a size.
func (s stretch) above(size float64) float64 {
	return float64(s.oddSteps)/float64(s.odd) - float64(stepOf(size))
}
