package infer

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// profile holds the statistics of a column from which its kind is inferred, and the result of the
// inference.
type profile struct {
	name   string
	header coltype.Header
	zone   string // the time zone that the file declares for this column
	// timeOfDay names the column whose cells are joined to this column's dates. Only a pooled profile
	// has several names.
	timeOfDay    []string
	onlyDays     bool // the first rows have dates without a time of day
	offsets      offsets
	probe        *parse.Probe
	unit         string // unit (such as €) in the first file, if the profile combines several files
	sampler      *sampler
	sample       []string // the value in each sampled row; empty if missing
	numberCounts parse.NumberCounts
	errorCells   parse.ErrorCells
	undecoded    undecodedCell
	orders       dateOrders
	durations    durationRange
	candidates   []candidate // the column kinds that the values might have

	// The label's profile omits the values in `pending`. pendingRows counts their rows.
	pending     []string
	pendingRows map[string]int
	guests      []string // the ids that the owner column's profile omits

	checks   validate.Column
	warnings []validate.Warning // warnings from the file reader
	line     *int               // line number of the current row
	cell     string             // the value in the current row, for a supportCounter

	// manyItems continues `words` beyond its limit, if the column is the label or names items.
	manyItems *itemCounts
	isLabel   bool // whether the caller named the column as the label

	values int // number of non-missing values
	// nullWords is the number of cells that hold a missing-value marker such as NA. These cells are
	// treated as missing unless the column is a category. They are also counted in `values`.
	nullWords int
	// words maps each distinct value to its number of occurrences. It is nil once the values exceed
	// a size limit.
	words          map[string]int
	counter        *wordCounter // takes the place of `words` while rows are added
	bytesLeft      int          // remaining memory budget for `words`
	unique         bool         // whether no value has been seen twice so far
	runes          int          // number of characters in all values
	blanks         int          // number of spaces in all values
	unspaced       int          // number of characters from scripts written without spaces
	digits         int          // number of values with a digit
	runs           int          // number of values equal to the previous value
	previous       string       // the previous value
	long           bool         // whether a value exceeds maxCategoryBytes
	longValues     int          // number of such values
	clock          bool         // whether a value is a time of day without a date
	namedAsTime    bool         // see drafter.namesTime
	periodValues   int          // number of months or weeks before the first other value
	hasZero        bool         // whether a number is 0
	bare           bool         // whether all numbers have only digits and a decimal point
	last           float64      // the previous number
	low            float64      // the smallest number
	high           float64      // the largest number
	whole          bool         // whether all numbers are integers
	rising         bool         // whether the numbers are strictly increasing
	climbs         bool         // whether any number is larger than the previous number
	falls          bool         // whether any number is smaller than the previous number
	nonNumbers     int          // number of values that are not numbers, up to maxNonNumbers
	firstNonNumber string       // the first value that is not a number
	length         int          // largest number of ids in a sequence
	topID          float64      // largest id in any sequence

	plainNumbers int        // number of values that parse.Probe.ShortNumber reads
	hasDecimals  bool       // whether such a value has a point that cannot separate thousands
	zoneless     string     // a time in ISO format without a zone, if the column has one
	times        []float64  // the value of each recorded row as a time, while all values are times
	parsed       [1]float64 // the current value as a candidate reads it

	// A measurement has many distinct fractions, which the draft of a large file stops counting.
	mayBeMeasurement, isMeasurement bool

	numbers, booleans, lists bool   // whether JSON values of these types occurred
	rounded                  bool   // whether a JSON number may have lost digits
	unusable                 string // why the column cannot be read; empty if it can

	column    schemas.Column // the inferred column definition
	ignored   string         // why the column is ignored; empty if it is not
	optional  bool           // whether the column is ignored but the user may include it
	suggested bool           // whether the column is ignored, and only the user may include it
	oneDay    bool           // whether the column is the constant date of a daily export
	personal  string         // the kind of personal data in the column, if any
	// withheld is true if values were omitted from the categories because they look personal.
	withheld   bool
	listsRange bool // whether the categories are a range of integers, and not values from rows
	namesNodes bool // whether the column says which node each row belongs to
	role
	kind         schemas.Kind // the kind that the caller chose, if any
	unlisted     bool         // whether the caller wanted a category, but got a hashed id
	vouched      bool         // whether the caller overrode the guess that the values are people's names
	hasRemarks   bool         // whether any were hidden
	hidesRemarks bool         // whether remarks count as missing; see schemas.IsRemark
	score        float64      // see Summary.Score

	// measured holds the value of a derived column in each sampled row. Durations are in seconds.
	measured []float64
	instants []float64 // cache for drafter.instants

	// `recorded` holds the column's values if drafter.keepsValues is true. `row` points to the index
	// of the current row.
	recorded *valueLog
	row      *int
	// These fields are set only in a profile that combines several files. If the column holds
	// personal data in one of the files, personalIn is its profile in that file. `serials` is true
	// if the values are unique within each file.
	personalIn *profile
	serials    bool
}

// candidate tracks whether a column's values can be parsed as one particular kind, such as numeric
// or time.
type candidate struct {
	kind      schemas.Kind
	schema    *schemas.Schema
	rejected  bool  // whether any value failed to parse as this kind
	ambiguity error // the error for the first ambiguous value
}

const (
	maxWordBytesTotal = 32 << 20 // memory limit for the distinct values of all columns
	// maxWordBytes is the memory limit for the distinct values of one column. It is low enough that
	// a schema file that lists all these values can still be loaded.
	maxWordBytes = 2 << 20
	// An item column gets several columns' shares of the total, up to the size of a job's list.
	itemShares = 8
	// wordOverhead is the estimated memory use in bytes of a distinct value, apart from its text.
	wordOverhead     = 16
	maxCategoryBytes = 200   // maximum length of a category
	maxNumber        = 1e100 // larger numbers are treated as text
	maxNonNumbers    = 1000  // limit on the count of non-numeric values
)

func newProfile(name string, probe *parse.Probe, among int, s *sampler) *profile {
	p := &profile{name: name, header: coltype.Of(name), probe: probe, sampler: s,
		words: map[string]int{}, counter: &wordCounter{index: map[string]int{}},
		bytesLeft: min(maxWordBytes, maxWordBytesTotal/among),
		unique:    true, whole: true, rising: true, bare: true, line: new(int), low: math.Inf(1),
		high: math.Inf(-1), last: math.Inf(-1), offsets: offsets{}, score: math.NaN()}
	if p.header.Item {
		p.bytesLeft = min(schemas.MaxListBytes, itemShares*maxWordBytesTotal/among)
	}
	for _, c := range []schemas.Column{
		{Kind: schemas.Boolean},
		{Kind: schemas.Numeric, Min: -maxNumber, Max: maxNumber, Percent: true},
		{Kind: schemas.Time},
		{Kind: schemas.Sequence, Length: 1, Max: schemas.MaxID},
	} {
		p.candidates = append(p.candidates,
			candidate{kind: c.Kind, schema: &schemas.Schema{Columns: []schemas.Column{c}, Label: "-"}})
	}
	return p
}

// observe adds a value to the profile.
func (p *profile) observe(text string) {
	x, isNumber := p.probe.ShortNumber(text)
	chars, isPlain := characters{runes: len(text), hasDigit: true}, true
	if !isNumber {
		chars, isPlain = plainCharacters(text)
	}
	if !isPlain {
		text = strings.TrimSpace(text)
	}
	if text == "" || p.probe.IsMissing(text) || schemas.IsGuest(p.guests, text) {
		return
	}
	if !isPlain {
		if !utf8.ValidString(text) {
			text = p.undecoded.add(*p.line, text)
		}
		text = schemas.SingleSpaced(schemas.Composed(text))
		chars = charactersOf(text)
	}
	if p.pending != nil && schemas.Lists(p.pending, text) {
		p.pendingRows[strings.Clone(text)]++
		return
	}
	if !isNumber && p.hides(text) {
		return
	}
	p.cell = text
	if p.recorded != nil {
		p.recorded.add(*p.row, text)
	}
	p.values++
	if !isNumber && schemas.IsMissingWord(text) {
		p.nullWords++
	}
	if p.periodValues == p.values-p.nullWords-1 && schemas.IsPeriod(text) {
		p.periodValues++
	}
	if !isNumber { // a short number has lost no digits
		p.checks.ID(*p.line, text)
	}
	p.countCharacters(text, chars)
	repeated := p.countWord(text)
	if p.sampler.slot >= 0 {
		p.addToSample(text)
	}
	if !p.durations.other {
		p.durations.add(text)
	}
	numeric := false
	for i := range p.candidates {
		switch t := &p.candidates[i]; {
		case t.rejected:
		case t.kind == schemas.Numeric:
			if isNumber && !hasLeadingZero(text) {
				p.addShortNumber(text, x)
			} else {
				p.try(t, text)
			}
			numeric = !t.rejected && t.ambiguity == nil
		case t.kind == schemas.Time:
			p.try(t, text)
			p.recordTime(t, text)
		case !repeated: // booleans and sequences have no statistic that a repeat would change
			p.try(t, text)
		}
	}
	if !numeric && p.nonNumbers < maxNonNumbers {
		p.countNonNumber(text)
	}
}

// hides counts an error cell or a hidden remark, and reports whether text is one.
func (p *profile) hides(text string) bool {
	switch {
	case schemas.IsErrorCell(text):
		p.errorCells.Add(text)
	case p.hidesRemarks && schemas.IsRemark(text):
		p.hasRemarks = true
	default:
		return false
	}
	return true
}

// addShortNumber is like try for a number that parse.Probe.ShortNumber has read.
func (p *profile) addShortNumber(text string, x float64) {
	const thousands = len(".000")
	// Further decimal points add nothing to the evidence of the number format.
	if !p.hasDecimals {
		if point := strings.IndexByte(text, '.'); point >= 0 {
			p.numberCounts.Add(text)
			p.hasDecimals = len(text)-point != thousands
		}
	}
	p.plainNumbers++
	p.bare = p.bare && text[0] != '-'
	p.number(x)
	p.checks.Number(*p.line, x)
}

// countNonNumber increments p.nonNumbers if the value is not a number. It is called only for
// columns that have already failed to parse as numeric.
func (p *profile) countNonNumber(text string) {
	if hasLeadingZero(text) && p.kind != schemas.Numeric {
		p.nonNumbers = maxNonNumbers
	} else if !p.probe.Accepts(p.candidate(schemas.Numeric).schema, text) {
		p.nonNumbers, p.firstNonNumber = p.nonNumbers+1, cmp.Or(p.firstNonNumber, text)
	}
}

// try parses a value as the candidate's kind, as an import would, and updates the statistics for
// that kind.
func (p *profile) try(t *candidate, text string) {
	c := &t.schema.Columns[0]
	into := p.parsed[:]
	into[0] = 0
	err := p.probe.Read(t.schema, text, into)
	if err == nil && c.Kind == schemas.Time && differsInDigits(text, p.zoneless) {
		return
	}
	if c.Kind == schemas.Numeric {
		p.numberCounts.Add(text)
	} else if c.Kind == schemas.Time && (err != nil || p.probe.DateOrder() != "") {
		p.orders.add(text)
	}
	switch {
	case err != nil && p.probe.IsAmbiguous(text, err):
		t.ambiguity = cmp.Or(t.ambiguity, err)
	case err != nil:
		t.rejected = true
	case math.IsNaN(into[0]): // The value is a missing-value marker, which is valid for every kind.
	// A column of German ja/nein is not inferred as boolean, because "ja" is also a language code.
	// These words are converted to true and false only when a schema is inferred from several files
	// (see `normalizer`).
	case c.Kind == schemas.Boolean:
		t.rejected = strings.EqualFold(text, "ja") || strings.EqualFold(text, "nein")
	case c.Kind == schemas.Numeric:
		t.rejected = hasLeadingZero(text) && p.kind != schemas.Numeric
		p.bare = p.bare && parse.IsPlainNumber(text)
		p.number(into[0])
		if schemas.IsPercentage(text) {
			p.checks.Percentage(into[0])
		} else {
			p.checks.Amount(*p.line, text)
		}
		p.checks.Number(*p.line, into[0])
	case c.Kind == schemas.Time:
		var x float64
		_, serial := schemas.SerialDate(text)
		number := serial || schemas.ParseNumber(text, &x) == nil
		t.rejected = number && !p.isSerialDate(text) || !p.periods && schemas.IsPeriod(text)
		c.Counter = number && t.rejected
		p.clock = p.clock || schemas.ClockOnly(text)
		p.offsets.observe(p.probe.YearFirst(text))
		if len(text) >= len(time.DateOnly) && len(leadingDigits(text)) == len("2026") && !number &&
			!schemas.IsPeriod(text) && schemas.Zoneless(text) {
			p.zoneless = strings.Clone(text)
		}
	case c.Kind == schemas.Sequence:
		p.sequence(text)
	}
}

// differsInDigits reports whether two texts are equal apart from the values of their digits.
func differsInDigits(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if a[i] != b[i] && !(parse.IsDigit(a[i]) && parse.IsDigit(b[i])) {
			return false
		}
	}
	return true
}

// hasLeadingZero reports whether text starts with a zero followed by a digit, as in 01067. Such a
// value is a code, not a number.
func hasLeadingZero(text string) bool {
	return len(text) > 1 && text[0] == '0' && parse.IsDigit(text[1])
}

func (p *profile) number(x float64) {
	if x <= p.low || x >= p.high {
		p.low, p.high = min(p.low, x), max(p.high, x)
	}
	p.whole = p.whole && x == math.Trunc(x)
	p.rising = p.rising && x > p.last
	p.climbs = p.climbs || x > p.last && !math.IsInf(p.last, -1)
	p.falls = p.falls || x < p.last
	p.hasZero = p.hasZero || x == 0
	p.last = x
}

func (p *profile) sequence(text string) {
	p.length = max(p.length, strings.Count(text, " ")+1)
	for id := range strings.SplitSeq(text, " ") {
		var x float64
		if schemas.ParseNumber(id, &x) == nil {
			p.topID = max(p.topID, x)
		}
	}
}

// candidate returns the candidate for kind, which must be Boolean, Numeric, Time or Sequence.
func (p *profile) candidate(kind schemas.Kind) *candidate {
	return &p.candidates[slices.IndexFunc(p.candidates,
		func(t candidate) bool { return t.kind == kind })]
}

// fits reports whether all values parse unambiguously as the given kind.
func (p *profile) fits(kind schemas.Kind) bool {
	t := p.candidate(kind)
	return !t.rejected && t.ambiguity == nil
}

// hasUnits reports whether the numbers have a currency or a percent sign.
func (p *profile) hasUnits() bool { return p.unit != "" || p.probe.Unit() != "" }

// checkAmbiguous returns an error if the column's values are ambiguous, so that the user must
// specify the number or date format.
func (p *profile) checkAmbiguous() error {
	if p.fits(schemas.Boolean) && !p.lists {
		return nil
	}
	if p.fits(schemas.Numeric) {
		return p.probe.CheckThousands()
	}
	for _, t := range p.candidates {
		if !t.rejected && t.ambiguity != nil {
			return t.ambiguity
		}
	}
	return nil
}
