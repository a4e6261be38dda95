package validate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"choir.example/internal/reasons"
)

// A mistake of units is a factor of 60, 100 or 1,000. Seasons, sales and inflation move a column by
// a factor of two or three from one week to the next. The limits lie between those, in steps.
const (
	leap  = 10 // a factor of 32: the least that counts as a jump
	drift = 3  // a factor of 3: ordinary change, which is granted before anything is compared
)

// unlikely is the surprise, in nats, of a chance of one in a million. A table of thirty columns is
// judged ten thousand times a year.
const unlikely = 13.8

const (
	scaleCure = "if they are in another unit, such as cents or grams, convert them"
	earlier   = "earlier rows"
	someOf    = "%d of its numbers, the first on this line, are"
	allOf     = "its numbers are"
)

// against compares a file's numbers with earlier ones. It looks for the threshold beyond which the
// file has most surprisingly many, which finds a jump of all its rows and one of a part alike.
// Numbers that are usual in other pass too.
func (s *scale) against(past, other *scale) *Doubt {
	if s.n == 0 || past.n == 0 {
		return nil
	}
	file, usual := s.all(), past.all()
	if s.counts(past, file, usual) {
		return nil
	}
	var odd group
	most := unlikely
	for step := s.first; step <= s.top(); step++ {
		sign := signOf(step - usual.median)
		if sign*(step-usual.median) < leap-drift || s.bins[step-s.first].n == 0 {
			continue
		}
		g, known := s.beyond(step, sign), past.beyond(step-sign*drift, sign)
		// In large files every small change is significant, so it must be large, too.
		large := 50*g.n >= s.n && s.share(g) >= 4*past.share(known) &&
			s.share(g) >= 4*other.share(other.beyond(step-sign*drift, sign))
		if !large || sign*(g.median-usual.median) < leap || len(g.values) < variety {
			continue
		}
		if x := surprise(g.runs, file.runs, known.runs, usual.runs); x > most {
			odd, most = g, x
		}
	}
	steps := file.mean - usual.mean
	switch {
	case odd.n > 0 && (2*odd.n <= s.n || s.shifted(odd, usual) != nil ||
		math.Abs(steps) < leap || math.Abs(odd.mean-file.mean) > drift):
		return s.part(odd, usual)
	case odd.n > 0, sameDigits(file, usual):
		return jumped(Likely, file.line, allOf, steps, earlier).of(cmp.Or(odd.n, s.n))
	case file.n >= variety && len(file.values) == 1 && len(usual.values) > 1:
		// one value for each file, such as the day's rain: the past has few of them, in many rows
	case past.n >= enoughPast && math.Abs(steps) >= leap &&
		(s.first > past.top()+drift || s.top() < past.first-drift):
		// too few to tell from one large order, but like nothing before
		return jumped(Possible, file.line, allOf, steps, earlier).of(s.n)
	}
	return nil
}

// after judges a few numbers together with those that came just before them.
func (s *scale) after(recent []float64, past *scale) *Doubt {
	var both scale
	file := s.all()
	for _, x := range slices.Concat(recent, file.values) {
		both.see(file.line, x)
	}
	if math.Abs(file.mean-past.all().mean) < halfway { // these are not among the odd ones
		return nil
	}
	d := both.against(past, &scale{})
	if d == nil {
		return nil
	}
	return jumped(Possible, file.line, "its latest numbers are", both.farthest(past),
		earlier).of(s.n)
}

// farthest returns by how many steps the numbers on the side of the last one differ from the past.
func (s *scale) farthest(past *scale) float64 {
	usual := past.all()
	sign := signOf(stepOf(s.last) - usual.median)
	g := s.beyond(usual.median+sign*int(math.Floor(halfway)), sign)
	if g.n == 0 {
		g = s.all()
	}
	return g.mean - usual.mean
}

// counts reports whether a column is a counter, whose scale says only how long it has run: it is in
// order, and starts again or goes on where it was.
func (s *scale) counts(past *scale, file, usual group) bool {
	if !s.ordered() || 5*min(past.rises, past.falls) > past.rises+past.falls {
		return false
	}
	again := file.whole == file.n && usual.whole == usual.n && s.first <= past.first+drift
	return again || s.first >= past.top()-1 && s.first <= past.top()+1
}

// shifted returns the shift at the file's end that holds just these numbers, or nil.
func (s *scale) shifted(odd, usual group) *shift {
	h := &s.up
	if odd.mean < usual.mean {
		h = &s.down
	}
	if n := s.n - h.n; h.excess == 0 || 4*odd.n > 5*n || 2*odd.n < n ||
		math.Abs(h.mean-usual.mean) > halfway {
		return nil
	}
	return h
}

// part describes a jump in some of a file's rows.
func (s *scale) part(odd, usual group) *Doubt {
	if h := s.shifted(odd, usual); h != nil {
		return jumped(Likely, h.line, "from this line on, its numbers are",
			float64(s.sum-h.sum)/float64(s.n-h.n)-usual.mean, earlier).of(odd.n)
	}
	level := Likely
	// Cents and grams are whole. A few large amounts with decimals are rather a costly new product.
	if 5*odd.n < s.n && odd.mean > usual.mean && 2*odd.whole < odd.n {
		level = Possible
	}
	return jumped(level, odd.line, fmt.Sprintf(someOf, odd.n), odd.mean-usual.mean,
		earlier).of(odd.n)
}

// sameDigits reports whether a column of few different values, such as rates of tax, has all its
// earlier digits with the point moved by two or three places.
func sameDigits(file, usual group) bool {
	if file.n < variety || usual.n < 10 || len(usual.values) > 4*variety ||
		math.Abs(file.mean-usual.mean) < leap {
		return false
	}
	return slices.ContainsFunc([]float64{100, 1000, .01, .001}, func(factor float64) bool {
		return !slices.ContainsFunc(file.values, func(x float64) bool {
			return slices.Contains(usual.values, x) || !slices.ContainsFunc(usual.values,
				func(old float64) bool { return math.Abs(old*factor-x) < 1e-9*x })
		})
	})
}

// within looks for two scales in a file that has no past to be compared with.
func (s *scale) within() *Doubt {
	const least = 5 // numbers of each scale
	if s.n < 2*least || s.ordered() {
		return nil
	}
	file := s.all()
	for _, h := range []*shift{&s.up, &s.down} {
		before, after := float64(h.n), float64(s.n-h.n)
		// A file in groups, such as by product, has had other shifts.
		if h.excess == 0 || min(before, after) < least || max(s.up.ended, s.down.ended) > h.excess/2 {
			continue
		}
		steps := float64(s.sum-h.sum)/after - h.mean
		between := steps * steps * before * after / float64(s.n)
		spread := math.Sqrt(max(0, file.square-between) / float64(s.n-2))
		middle := int(math.Round(h.mean + steps/2))
		varied := min(len(s.beyond(middle, 1).values), len(s.beyond(middle, -1).values)) >= variety
		if varied && math.Abs(steps) >= max(leap, 2.5*spread) && math.Sqrt(between) >= 8*spread {
			return jumped(Likely, h.line, "from this line on, its numbers are", steps,
				"the rows above").of(s.n - h.n)
		}
	}
	return s.twoHumps(least)
}

// twoHumps divides the numbers where the halves are narrowest (Otsu, 1979). The halves of one hump
// are at most 3.5 of their deviations apart, and by chance more in a small file.
func (s *scale) twoHumps(least int) *Doubt {
	var low, high group
	narrowest := math.Inf(1)
	for step := s.first; step < s.top(); step++ {
		if a, b := s.beyond(step, -1), s.beyond(step+1, 1); a.square+b.square < narrowest {
			low, high, narrowest = a, b, a.square+b.square
		}
	}
	steps, n := high.mean-low.mean, float64(s.n)
	if min(low.n, high.n) < max(least, s.n/50) || min(len(low.values), len(high.values)) < variety ||
		steps < leap || steps < (3.5+10/math.Sqrt(n))*math.Sqrt(narrowest/n) {
		return nil
	}
	level := Possible // a shop may sell both socks and sofas, but writes their prices alike
	if high.whole == high.n && 2*low.whole < low.n {
		level = Likely
	}
	odd := high
	if low.n < high.n {
		odd, steps = low, -steps
	}
	return jumped(level, odd.line, fmt.Sprintf(someOf, odd.n), steps, "the other rows").of(odd.n)
}

// jumped words a doubt. Its factor is coarse, so that it tells nothing of a single row.
func jumped(level Level, line int, subject string, steps float64, others string) *Doubt {
	digits := math.Abs(steps) / 2 * math.Log10(2)
	factor := math.Pow(10, math.Round(digits))
	if math.Abs(digits-math.Round(digits)) > .3 {
		factor = 3 * math.Pow(10, math.Floor(digits))
	}
	than, code := "times larger", reasons.NumbersLarger
	if steps < 0 {
		than, code = "times smaller", reasons.NumbersSmaller
	}
	return &Doubt{Kind: Scale, Level: level, Line: line, Cure: scaleCure, part: subject != allOf,
		code: code, Pending: Pending{Small: steps < 0},
		What: fmt.Sprintf("%s about %.0f %s than in %s", subject, factor, than, others)}
}

// surprise is minus the logarithm of the chance that k of n new numbers are odd, and known of the
// past ones, if both come from one source: the leading term of Fisher's exact test.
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

func signOf(n int) int { return 1 - 2*count(n < 0) }
