package infer

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// Whole numbers may be codes, such as those of branches, whose order means nothing.

const (
	shortCode    = 999 // longer numbers may be those of customers, unless the header says otherwise
	rowsPerCode  = 5   // codes repeat at least so often, on average
	manyCodes    = 255 // more long codes stay numbers: neighbours are alike, as with postcodes
	longestCycle = 24  // hours; days of the month are too many to learn one by one
)

// detectCodes makes a numeric column a category if its name or its values say that it holds codes.
func (p *profile) detectCodes(rows int, label *target) {
	h := p.header
	if p.column.Kind != schemas.Numeric || !p.whole || p.hasUnits() || p.rounded || h.Measure ||
		len(p.words) < 3 {
		return
	}
	if len(p.words)*rowsPerCode > p.values {
		if (h.ID && !h.Code || h.Item) && len(p.words) > fewIDs {
			p.asHashedID(rows)
		}
		return
	}
	if !h.ID && !h.Class && !(h.Cycle && p.high <= longestCycle) {
		numbers := p.sampled(schemas.Numeric)
		counts := frequencies(numbers)
		if smooth(counts) || !h.Code && !h.Item && !scattered(counts) && !label.jumps(numbers) {
			return
		}
	}
	switch short := p.low >= -1 && p.high <= shortCode; {
	case short && p.high-p.low < 3*float64(len(p.words)):
		p.listRange()
	case (short || (h.Code || h.Item) && len(p.words) <= manyCodes) && p.asCategory(rows):
	case h.ID && !h.Code, h.Item, h.Code && p.high-p.low < 3*float64(len(p.words)):
		p.asHashedID(rows)
	default:
		p.note = "if these are codes, not measured numbers, list them as categories"
		return
	}
	p.note = joinNotes("numbers are taken for codes", p.note)
}

// listRange lists all whole numbers from the least to the largest. That does not show which are
// rare, and takes in those that only other files have.
func (p *profile) listRange() {
	p.column = schemas.Column{Name: p.name, Kind: schemas.Category}
	for x := int(p.low); x <= int(p.high); x++ {
		p.column.Categories = append(p.column.Categories, strconv.Itoa(x))
	}
	for word := range p.words {
		if !slices.Contains(p.column.Categories, schemas.WithoutPoint(word)) {
			p.column.Open = true // for NA and the like
		}
	}
}

func frequencies(numbers []float64) map[float64]float64 {
	counts := map[float64]float64{}
	for _, x := range sortedNumbers(numbers) {
		counts[x]++
	}
	return counts
}

// smooth reports whether some numbers are much more frequent than others, and neighbours are alike
// in that, as with counts and ages.
func smooth(counts map[float64]float64) bool {
	var pairs, sum, squares, products float64
	for _, x := range slices.Sorted(maps.Keys(counts)) {
		if counts[x+1] > 0 {
			a, b := math.Log(counts[x]), math.Log(counts[x+1])
			pairs, sum, squares, products = pairs+1, sum+(a+b)/2, squares+(a*a+b*b)/2, products+a*b
		}
	}
	mean := sum / pairs
	variance, covariance := squares/pairs-mean*mean, products/pairs-mean*mean
	return pairs >= 8 && variance > .5 && covariance > .65*variance
}

// scattered reports whether the frequencies of many neighbouring numbers are far apart. Measured
// numbers have such heaps only at round numbers, dozens and prices that end in 9.
func scattered(counts map[float64]float64) bool {
	round := func(x float64) bool {
		return math.Mod(x, 5) == 0 || math.Mod(x, 6) == 0 || math.Mod(x, 10) == 9
	}
	pairs, apart := 0, 0
	for x, a := range counts {
		if b := counts[x+1]; b > 0 && a+b >= 20 && !round(x) && !round(x+1) {
			pairs++
			if max(a, b) > 3*min(a, b) {
				apart++
			}
		}
	}
	return pairs >= 8 && 5*apart >= 2*pairs
}

// longTail reports whether few large values would dwarf the others, unless the logarithm is taken.
func (p *profile) longTail() bool {
	const skewed = 2 // that of an exponential distribution
	if p.low < 0 || p.high <= 10 || p.values < minSampleRows {
		return false
	}
	numbers := sortedNumbers(p.sampled(schemas.Numeric))
	plain := skewness(numbers)
	for i, x := range numbers {
		numbers[i] = math.Log1p(x)
	}
	return plain > skewed && math.Abs(skewness(numbers)) < .75*plain
}

func skewness(numbers []float64) float64 {
	var mean, second, third float64
	n := float64(len(numbers))
	for _, x := range numbers {
		mean += x / n
	}
	for _, x := range numbers {
		second += (x - mean) * (x - mean) / n
		third += (x - mean) * (x - mean) * (x - mean) / n
	}
	return third / math.Pow(second, 1.5)
}
