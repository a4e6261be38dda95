package validate

import (
	"math"
	"slices"
)

// histogram is a histogram of the magnitudes of a column's numbers, without zeros. A step is half a
// doubling (1, 1.5, 2, 3, 4, ...), so a factor of 100 is about 13 steps.
type histogram struct {
	bins  []bin
	first int // the step of bins[0]
	n     int
	zeros int
	sum   int // of the steps

	last         float64
	rises, falls int // from one number to the next
	up, down     cusum
}

// bin is the numbers of one step.
type bin struct {
	n, whole int
	// numbers unlike the one before; the lines of an order repeat theirs
	runs   int
	line   int                  // of the first
	values [minDistinct]float64 // the first different ones; then 0
}

// minDistinct is the number of different values that count as more than one event. Rows are not
// independent: a costly product or the day's rainfall repeats one value in many of them.
const minDistinct = 3

// stepOf takes the exponent and the first bit of a positive number. Magnitudes beyond 2^±64 share
// the outermost steps.
func stepOf(x float64) int {
	return max(-128, min(128, int(math.Float64bits(x)>>51)-2*1023))
}

func (s *histogram) observe(line int, x float64) {
	if x = math.Abs(x); !(x > 0) {
		s.zeros += oneIf(x == 0)
		return
	}
	step := stepOf(x)
	if uint(step-s.first) >= uint(len(s.bins)) {
		s.grow(step)
	}
	b := &s.bins[step-s.first]
	if b.values[minDistinct-1] == 0 {
		b.addDistinct(line, x)
	}
	b.n, b.runs = b.n+1, b.runs+oneIf(x != s.last)
	b.whole += oneIf(math.Abs(x-float64(int64(x+.5))) < 1e-6)
	if s.n > 0 {
		s.rises, s.falls = s.rises+oneIf(x > s.last), s.falls+oneIf(x < s.last)
		s.up.observe(s, line, step, 1)
		s.down.observe(s, line, step, -1)
	}
	s.n, s.sum, s.last = s.n+1, s.sum+step, x
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// grow extends the bins to a step.
func (s *histogram) grow(step int) {
	if len(s.bins) == 0 {
		s.first = step
	}
	if step < s.first {
		s.bins, s.first = slices.Insert(s.bins, 0, make([]bin, s.first-step)...), step
	}
	s.bins = append(s.bins, make([]bin, max(0, step-s.first+1-len(s.bins)))...)
}

func (b *bin) addDistinct(line int, x float64) {
	if b.n == 0 {
		b.line = line
	}
	for i, v := range b.values {
		if v == 0 || v == x {
			b.values[i] = x
			return
		}
	}
}

// cusum finds the line from which a column is larger, or smaller, to its end. It is Page's CUSUM
// (Continuous inspection schemes, 1954) against the mean of the numbers before that line.
type cusum struct {
	excess float64 // 0 while there is no shift
	peak   float64 // largest excess of the present shift
	ended  float64 // that of shifts which have ended
	mean   float64 // of the steps before the shift
	line   int     // where it began
	n, sum int     // of the steps before it
}

// halfJumpSteps is half the steps of a factor of 100.
const halfJumpSteps = 6.5

func (h *cusum) observe(s *histogram, line, step, sign int) {
	if h.excess == 0 {
		if 2*sign*(step*s.n-s.sum) <= 2*halfJumpSteps*s.n {
			return
		}
		h.mean, h.line, h.n, h.sum = float64(s.sum)/float64(s.n), line, s.n, s.sum
	}
	if h.excess += float64(sign)*(float64(step)-h.mean) - halfJumpSteps; h.excess > h.peak {
		h.peak = h.excess
	} else if h.excess <= 0 {
		h.excess, h.peak, h.ended = 0, 0, max(h.ended, h.peak)
	}
}

// summary describes the numbers of some neighbouring bins.
type summary struct {
	n, whole     int
	runs         int
	values       []float64 // different ones, at most variety of each bin
	line         int       // the first
	median       int       // step
	mean, square float64   // of the steps; the sum of their squared deviations
}

// tail returns the numbers from a step upwards, or with a sign of -1 downwards.
func (s *histogram) tail(from, sign int) (g summary) {
	var sum, squares float64
	for i, b := range s.bins {
		step := s.first + i
		if b.n == 0 || sign*(step-from) < 0 {
			continue
		}
		if g.n == 0 || b.line < g.line {
			g.line = b.line
		}
		g.n, g.whole, g.runs = g.n+b.n, g.whole+b.whole, g.runs+b.runs
		sum, squares = sum+float64(b.n*step), squares+float64(b.n)*float64(step*step)
		for _, v := range b.values {
			if v > 0 {
				g.values = append(g.values, v)
			}
		}
	}
	if g.n == 0 {
		return g
	}
	g.mean = sum / float64(g.n)
	g.square = max(0, squares-sum*g.mean)
	for i, seen := 0, 0; 2*seen < g.n; i++ {
		if g.median = s.first + i; sign*(g.median-from) >= 0 {
			seen += s.bins[i].n
		}
	}
	return g
}

func (s *histogram) all() summary { return s.tail(s.first, 1) }

// share returns which part of all numbers a group is. Zeros count, because no unit changes them: if
// small numbers turn into zeros, the large ones have not jumped.
func (s *histogram) share(g summary) float64 { return float64(g.n) / float64(max(1, s.n+s.zeros)) }

// top returns the largest step.
func (s *histogram) top() int { return s.first + len(s.bins) - 1 }

// isMonotonic reports whether the numbers rise or fall nearly throughout, as a counter does, or the
// column that a file is sorted by.
func (s *histogram) isMonotonic() bool {
	return s.rises+s.falls >= 5 && 10*min(s.rises, s.falls) <= s.rises+s.falls
}
