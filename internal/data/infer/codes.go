package infer

import (
	"math"
	"regexp"
	"slices"
	"strconv"

	"choir.example/internal/data/schemas"
)

// Thresholds for detecting integers that are unordered categorical codes, such as branch numbers.

const (
	// shortCode is the largest integer that is not suspected of being a customer id. Larger
	// integers become categories only if the column's name suggests codes or items.
	shortCode   = 999
	rowsPerCode = 5 // minimum average number of rows per distinct value
	// manyCodes is the maximum number of distinct values in a category column that has large
	// integers (above shortCode). The limit prevents columns such as postcodes from becoming
	// categories.
	manyCodes = 255
	// longestCycle applies to a column whose name suggests a repeating unit of time, such as
	// "hour". The column is treated as categorical if no value exceeds longestCycle. Hours stay
	// within this limit, but days of a month do not.
	longestCycle = 24
)

var (
	postcodeNames = regexp.MustCompile(`(?i)(zip|post(al)?).?code|(^|[ _])(zip|plz|cep)$|邮编`)
	flagNames     = regexp.MustCompile(`^((?i:is|has|was)[ _A-Z]|是否)|(?i:flag)`)
)

// detectCodes turns a numeric column into a category or a hashed id if its name suggests that the
// numbers are codes.
func (p *profile) detectCodes(rows int) {
	if p.kind != "" {
		return
	}
	h := p.header
	if p.column.Kind == schemas.Boolean && p.fits(schemas.Numeric) && h.Measure &&
		!flagNames.MatchString(p.name) {
		// A count that has been only 0 or 1 so far may be 2 later.
		p.column.Kind, p.column.Max = schemas.Numeric, 1
	}
	if p.column.Kind != schemas.Numeric || p.measured != nil || !p.whole || p.hasUnits() ||
		p.rounded || h.Measure || len(p.words) < 3 {
		return
	}
	if postcodeNames.MatchString(p.name) {
		if len(p.words) > min(manyCodes, p.values/rowsPerCode) || !p.asCategory(rows) {
			p.asHashedID(rows)
		}
		return
	}
	if len(p.words)*rowsPerCode > p.values {
		if (h.ID || h.Item) && len(p.words) > fewIDs {
			p.asHashedID(rows)
		}
		return
	}
	if !h.ID && !h.Class && !h.Code && !h.Item && (!h.Cycle || p.high > longestCycle) {
		return
	}
	dense := p.high-p.low < 3*float64(len(p.words))
	switch short := p.low >= -1 && p.high <= shortCode; {
	case short && dense:
		p.listRange()
	case (short || (h.Code || h.Item) && len(p.words) <= manyCodes) && p.asCategory(rows):
	case h.ID, h.Item, h.Code && dense:
		p.asHashedID(rows)
	}
}

// listRange makes the column a category that lists every integer from its minimum to its maximum.
// Listing the whole range does not reveal which values are rare, and covers values that occur only
// in other files.
func (p *profile) listRange() {
	p.column = schemas.Column{Name: p.name, Kind: schemas.Category}
	p.listsRange = true
	for x := int(p.low); x <= int(p.high); x++ {
		p.column.Categories = append(p.column.Categories, strconv.Itoa(x))
	}
	for word := range p.words {
		if !slices.Contains(p.column.Categories, schemas.WithoutFraction(word)) {
			// The file has a value, such as NA, that is not a listed category. Make the column an
			// open category, which reads such values as missing.
			p.column.Open = true
		}
	}
}

// longTail reports whether the column is so right-skewed that it should be log-transformed.
func (p *profile) longTail() bool {
	const skewed = 2 // the skewness of an exponential distribution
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
