package validate

import (
	"math"
	"slices"
)

// histogram counts the magnitudes of a column's non-zero numbers on a logarithmic scale. There are
// two bins per doubling, starting at 1, 1.5, 2, 3, 4 and so on. A bin's position on this scale is
// called its step, so a factor of 100 is about 13 steps.
type histogram struct {
	bins  []bin
	first int // first is the position (step) of bins[0] on the logarithmic scale.
	n     int
	zeros int
	sum   int // sum adds up the logarithmic bin positions (steps) of all counted numbers.

	last         float64
	rises, falls int // how often a number was above or below the previous one
	up, down     cusum
}

// bin summarises the numbers that fall in one interval of the logarithmic histogram.
type bin struct {
	n, whole int
	// `runs` counts the numbers in this bin that differ from the preceding number in the file. A
	// value that is repeated on consecutive lines, as often happens within one sales order, counts
	// only once.
	runs   int
	line   int                  // line of the first number
	values [minDistinct]float64 // the first few distinct numbers in this bin; unused elements are 0
}

// minDistinct is the number of distinct values that outliers must have to count as a pattern
// instead of a single event. Counting rows would not work, because a single event, such as one
// day's rainfall, can put the same value in many rows.
const minDistinct = 3

// stepOf returns the position (step) of a positive number on the histogram's logarithmic scale,
// which is about 2·log2(x). It is computed from the exponent and the first mantissa bit. Numbers
// above 2^64 or below 2^-64 get the outermost positions.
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
		// A shift starts with a number that is more than halfJumpSteps from the mean.
		above, limit := 2*(step*s.n-s.sum), 2*halfJumpSteps*s.n
		if s.up.excess != 0 || above > limit {
			s.up.observe(s, line, step, 1)
		}
		if s.down.excess != 0 || -above > limit {
			s.down.observe(s, line, step, -1)
		}
	}
	s.n, s.sum, s.last = s.n+1, s.sum+step, x
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// grow adds empty bins so that the histogram covers the given position on its logarithmic scale.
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

// cusum detects a shift in a column's scale: from some line to the end of the file, the numbers are
// consistently larger or consistently smaller than before. It implements Page's CUSUM test
// (Continuous inspection schemes, 1954). The test's reference level is the mean of the numbers
// before that line.
type cusum struct {
	excess float64 // excess is the CUSUM statistic. It is 0 while no shift in scale is in progress.
	peak   float64 // peak is the largest CUSUM statistic reached during the current shift in scale.
	// largest CUSUM statistic of any shift in scale that has already ended
	ended float64
	// mean is the mean logarithmic bin position (step) of the numbers before the shift in scale.
	mean float64
	line int // line on which the shift in scale started
	// These fields describe the numbers that came before the shift in scale: how many there were
	// (n), and the total of their positions on the logarithmic scale (sum).
	n, sum int
}

// halfJumpSteps is the number of histogram bins that correspond to a factor of about 10. On the
// logarithmic scale, this is half of a jump by a factor of 100. A number is evidence of a change of
// scale only if it is more than halfJumpSteps bins from the mean.
const halfJumpSteps = 6.5

// observe records a number that starts or continues a shift.
func (h *cusum) observe(s *histogram, line, step, sign int) {
	if h.excess == 0 {
		h.mean, h.line, h.n, h.sum = float64(s.sum)/float64(s.n), line, s.n, s.sum
	}
	if h.excess += float64(sign)*(float64(step)-h.mean) - halfJumpSteps; h.excess > h.peak {
		h.peak = h.excess
	} else if h.excess <= 0 {
		h.excess, h.peak, h.ended = 0, 0, max(h.ended, h.peak)
	}
}

// summary describes the numbers in a range of adjacent bins.
type summary struct {
	n, whole int
	runs     int
	values   []float64 // distinct values, at most minDistinct per bin
	line     int       // first line of the file with a number in these bins
	median   int       // median position of the numbers on the histogram's logarithmic scale
	// These fields hold the mean of the numbers' positions on the logarithmic scale, and the sum of
	// squared deviations from that mean.
	mean, square float64
}

// tail summarises the upper or lower end of the histogram. If `sign` is 1, it covers the bins at or
// above the position `from`. If `sign` is -1, it covers the bins at or below that position.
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

// share returns the fraction of the column's numbers that the summary g covers. Zeros count towards
// the total. Otherwise, if small numbers became 0, the fraction of large numbers would rise and
// look like a change of unit.
func (s *histogram) share(g summary) float64 { return float64(g.n) / float64(max(1, s.n+s.zeros)) }

// top returns the position (step) of the highest bin on the logarithmic scale.
func (s *histogram) top() int { return s.first + len(s.bins) - 1 }

// isMonotonic reports whether the numbers almost always rise or almost always fall, as in a counter
// or in the column by which a file is sorted.
func (s *histogram) isMonotonic() bool {
	return s.rises+s.falls >= 5 && 10*min(s.rises, s.falls) <= s.rises+s.falls
}
