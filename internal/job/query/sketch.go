package query

import (
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// A sketch summarises the values of one column within one group of rows, to estimate quantiles. Its
// first histogram covers the column's whole range. Each further histogram has finer bins in a range
// that the query requested (see Zoom). Every histogram counts all values, including those outside
// its range.
type sketch []histogram

// histogram counts values to estimate quantiles. It alternates between two kinds of bins: one for
// values strictly between two edges, and one for values equal to an edge. The outermost bins are
// unbounded, so no value is clamped.
//
// The edges are numbers with few decimal digits, as most prices and counts are. A frequently
// repeated value is therefore likely to equal an edge, which makes a quantile at that value exact.
type histogram struct {
	edges []float64 // in ascending order
	at    int       // offset of the first bin in the vector that a node sends in response to the query
}

func (h histogram) bins() int { return 2*len(h.edges) + 1 }

// bin returns the offset in the vector of the bin that contains x.
func (h histogram) bin(x float64) int {
	i, equal := slices.BinarySearch(h.edges, x)
	if equal {
		return h.at + 2*i + 1
	}
	return h.at + 2*i
}

// maxZoomBins is the maximum number of bins in a histogram that refines a quantile estimate (see
// Zoom). With this many bins, the estimate gains four or five significant digits.
const maxZoomBins = 1 << 16

// edgesFor returns the edges of a histogram for a column, with at most the given number of bins.
// The edges have up to four significant digits, or fewer if there are not enough bins. The largest
// edge is at least ten times the largest magnitude in the column's range.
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

// digitsOf returns the decimal exponents of the last and the first significant digit of a finite
// number.
func digitsOf(x float64) (last, first int) {
	var buf [32]byte
	digits, last := parseDecimal(strconv.AppendFloat(buf[:0], math.Abs(x), 'e', -1, 64))
	return last, last + len(strconv.AppendInt(buf[:0], digits, 10)) - 1
}

// scaled returns the float nearest to n × 10^exponent. The result is the same on every processor.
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

// edgesBetween returns histogram edges for a refined range (see Zoom), using at most the given
// number of bins. The edges are evenly spaced, or roughly logarithmically spaced if the range spans
// many powers of ten.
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

// floatToOrdinal maps floats to integers in an order-preserving way. ordinalToFloat is its inverse.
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

// roundSignificant rounds x to the given number of significant digits.
func roundSignificant(x float64, digits int) float64 {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'e', digits-1, 64), 64)
	return max(min(x, math.MaxFloat64), -math.MaxFloat64)
}

// Tolerance is the acceptable error of an estimated quantile, measured in rank rather than value.
// For example, a reported median may lie anywhere between the 49th and the 51st percentile.
const Tolerance = 0.01

// Quantile is an estimated quantile of one column within one group of rows. For example, if Percent
// is 90, then 90% of the values are at most Value.
type Quantile struct {
	Percent float64 `json:"percent"`
	Value   float64 `json:"value"`
	// RankError is a guaranteed bound on the error of the estimate, as a fraction of all values. If
	// Percent is 50 and RankError is 0.01, Value lies between the 49th and the 51st percentile.
	RankError float64 `json:"rank_error"`
	// Zoom is the range of values in which a follow-up query must use finer histogram bins. The
	// finer bins either improve this estimate, or preserve the precision that earlier fine bins
	// gave it. Zoom is nil if no finer bins are needed.
	Zoom *Zoom `json:"zoom,omitempty"`
}

// quantile estimates a quantile from each histogram of the sketch, and returns the most precise
// estimate. `number` is the sketch's index in Plan.sketches, and `count` is the number of values in
// the sketch.
func (s sketch) quantile(number int, sum []int64, count int64, percent float64) (best Quantile) {
	best.RankError = math.Inf(1)
	from, to := -math.MaxFloat64, math.MaxFloat64 // bounds on the true quantile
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
	// This estimate is precise only because the query used finer bins around it. Other quantiles
	// may need a follow-up query, which would recompute this estimate too. Request finer bins
	// again, so that it stays precise.
	case used.at != s[0].at:
		best.Zoom = &Zoom{float64(number), used.edges[0], used.edges[len(used.edges)-1]}
		if from < to {
			best.Zoom[1], best.Zoom[2] = from, to
		} else if best.Value < math.MaxFloat64 {
			best.Zoom[1], best.Zoom[2] = best.Value, math.Nextafter(best.Value, math.MaxFloat64)
		}
	}
	return best
}

// find estimates the value at position `rank` in the sorted values. The estimate is the closest bin
// edge (`edge`), which is `missed` positions away from `rank`. The true value lies between `from`
// and `to`.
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
