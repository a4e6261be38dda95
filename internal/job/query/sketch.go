package query

import (
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// A sketch holds the values of one column in one cell: a histogram for the whole column, and one
// for each zoom. Each of them counts all values.
type sketch []histogram

// histogram has two kinds of bins in turn: one for the values between two edges, and one for those
// that equal an edge. The outer bins have no bounds, so nothing is clamped. Edges are short
// decimals, because prices and counts are, and so ties fall on them.
type histogram struct {
	edges []float64 // ascending
	at    int       // place of the first bin in the vector
}

func (h histogram) bins() int { return 2*len(h.edges) + 1 }

// bin returns the place of a value's bin in the vector.
func (h histogram) bin(x float64) int {
	i, equal := slices.BinarySearch(h.edges, x)
	if equal {
		return h.at + 2*i + 1
	}
	return h.at + 2*i
}

// maxZoomBins gives a zoom four or five further digits.
const maxZoomBins = 1 << 16

// edgesFor returns the edges of at most so many bins for a column. They have as many significant
// digits as fit, up to four, and reach at least ten times as far as the column's range.
func edgesFor(c *schemas.Column, bins int) []float64 {
	if c.Kind == schemas.Boolean {
		return []float64{0, 1}
	}
	_, top := digitsOf(max(math.Abs(c.Min), math.Abs(c.Max)))
	top = min(top+2, 308)
	low := max(min(0, top-5), top-24)
	sides := 1
	if c.Min < 0 {
		sides = 2
	}
	maxN := (bins-1)/2/sides - 1
	var edges []float64
	for _, step := range []int64{1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 3000} {
		if (10_000+9000*int64(top-low))/step+int64(top-low) >= int64(maxN) {
			continue
		}
		for exponent, n := low-4, step; exponent < top-3; exponent, n = exponent+1, 1000 {
			for ; n < 10_000; n += step {
				edges = append(edges, scaled(n, exponent))
			}
		}
		break
	}
	edges = append(edges, 0)
	if sides == 2 {
		for _, x := range edges[:len(edges)-1] {
			edges = append(edges, -x)
		}
	}
	slices.Sort(edges)
	return slices.Compact(edges)
}

// digitsOf returns the exponent of the last and of the first digit of a finite number.
func digitsOf(x float64) (last, first int) {
	var buf [32]byte
	digits, last := parseDecimal(strconv.AppendFloat(buf[:0], math.Abs(x), 'e', -1, 64))
	return last, last + len(strconv.AppendInt(buf[:0], digits, 10)) - 1
}

// scaled returns the float nearest to n × 10^exponent. All processors give the same.
func scaled(n int64, exponent int) float64 {
	switch exact := max(n, -n) < 1<<53; {
	case exact && exponent >= 0 && exponent <= 22:
		return float64(n) * math.Pow10(exponent)
	case exact && exponent < 0 && exponent >= -22:
		return float64(n) / math.Pow10(-exponent)
	}
	x, _ := strconv.ParseFloat(strconv.FormatInt(n, 10)+"e"+strconv.Itoa(exponent), 64)
	return max(min(x, math.MaxFloat64), -math.MaxFloat64)
}

// edgesBetween returns the edges of at most so many bins for a zoom. They are evenly spaced, or
// grow with the values if the range spans many powers of ten.
func edgesBetween(from, to float64, bins int) []float64 {
	maxN := int64((bins-1)/2 - 4)
	edges := []float64{from, to}
	if from > 0 && to < 100*from || to < 0 && from > 100*to {
		_, size := digitsOf(max(to, -from))
		_, width := digitsOf(to - from)
		exponent := max(width-4, size-16, -300)
		first := int64(from / scaled(1, exponent))
		steps := int64(to/scaled(1, exponent)) - first
		stride := int64(1)
		for i := 0; steps/stride > maxN; i++ {
			stride = []int64{2, 5, 10}[i%3] * int64(math.Pow10(i/3))
		}
		for n := first / stride * stride; n <= first+steps; n += stride {
			edges = append(edges, scaled(n, exponent))
		}
	} else {
		low := floatToOrdinal(from)
		for i, step := int64(1), (floatToOrdinal(to)-low)/uint64(maxN); i < maxN; i++ {
			edges = append(edges, roundSignificant(ordinalToFloat(low+uint64(i)*step), 3))
		}
	}
	slices.Sort(edges)
	return slices.Compact(edges)
}

// floatToOrdinal numbers all floats in ascending order, and ordered is its inverse.
func floatToOrdinal(x float64) uint64 {
	if math.Signbit(x) {
		return ^math.Float64bits(x)
	}
	return math.Float64bits(x) | 1<<63
}

func ordinalToFloat(n uint64) float64 {
	if n < 1<<63 {
		return math.Float64frombits(^n)
	}
	return math.Float64frombits(n &^ (1 << 63))
}

// roundSignificant returns a number with so many significant digits.
func roundSignificant(x float64, digits int) float64 {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'e', digits-1, 64), 64)
	return max(min(x, math.MaxFloat64), -math.MaxFloat64)
}

// Tolerance is the error of rank that a quantile may have.
const Tolerance = 0.01

// Quantile is a value that some percent of a cell's values do not exceed.
type Quantile struct {
	Percent float64 `json:"percent"`
	Value   float64 `json:"value"`
	// The value's rank is certain to be this near to Percent, as a share of all values.
	RankError float64 `json:"rank_error"`
	// the zoom for the next question, which brings this quantile nearer or keeps it as it is; nil if
	// it needs none
	Zoom *Zoom `json:"zoom,omitempty"`
}

// quantile returns the best that the sketch with a number knows of a quantile of count values.
func (s sketch) quantile(number int, sum []int64, count int64, percent float64) (best Quantile) {
	best.RankError = math.Inf(1)
	from, to := -math.MaxFloat64, math.MaxFloat64 // the true value lies between them
	var used histogram
	for _, h := range s {
		value, missed, low, high := h.find(sum, percent*float64(count)/100)
		from, to = max(from, low), min(to, high)
		if e := missed / float64(count); e < best.RankError {
			best, used = Quantile{Percent: percent, Value: value, RankError: e}, h
		}
	}
	switch {
	case best.RankError > Tolerance && from < to:
		best.Zoom = &Zoom{float64(number), from, to}
	case used.at != s[0].at: // its answer must be an edge again
		best.Zoom = &Zoom{float64(number), used.edges[0], used.edges[len(used.edges)-1]}
		if from < to {
			best.Zoom[1], best.Zoom[2] = from, to
		} else if best.Value < math.MaxFloat64 {
			best.Zoom[1], best.Zoom[2] = best.Value, math.Nextafter(best.Value, math.MaxFloat64)
		}
	}
	return best
}

// find returns the edge that is nearest to a rank, and by how many values it misses that rank. The
// value of that rank lies between from and to.
func (h histogram) find(sum []int64, rank float64) (edge, missed, from, to float64) {
	bins, below, i := sum[h.at:h.at+h.bins()], 0.0, 0
	for ; i < len(bins)-1 && below+float64(bins[i]) < rank; i++ {
		below += float64(bins[i])
	}
	if i%2 == 1 {
		return h.edges[i/2], 0, h.edges[i/2], h.edges[i/2]
	}
	from, to = -math.MaxFloat64, math.MaxFloat64
	missed = math.Inf(1)
	if i > 0 {
		from = h.edges[i/2-1]
		edge, missed = from, rank-below
	}
	if i < len(bins)-1 {
		to = h.edges[i/2]
		if above := below + float64(bins[i]) - rank; above < missed {
			edge, missed = to, above
		}
	}
	return edge, missed, from, to
}
