package infer

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// profile holds what is known about a column whose kind is not yet decided.
type profile struct {
	name         string
	header       coltype.Header
	zone         string // that the file has noted for its times
	offsets      offsets
	probe        *parse.Probe
	unit         string // of pooled columns, whose numbers have lost it: that of the first file
	sampler      *sampler
	sample       []string // its values in the sample's rows; empty if missing
	numberCounts parse.NumberCounts
	dates        dateOrders
	candidates   []candidate // kinds that all values so far may have

	checks   validate.Column
	warnings []validate.Warning // by the reader of the file
	line     *int               // of the present row

	values int // number of values that are not missing
	// number of those that are words such as NA, which count as missing unless the column is a
	// category
	nullWords      int
	words          map[string]int // how often each occurred; nil once there is no more room
	bytesLeft      int            // bytes left for words
	unique         bool           // whether no word occurred twice, as far as words are known
	runes          int            // number of characters in all values
	blanks         int            // number of blanks in all values
	unspaced       int            // number of their letters in scripts without blanks
	digits         int            // number of values with a digit
	runs           int            // number of values that equal the one before
	previous       string         // that one
	long           bool           // whether a value is longer than categories may be
	clock          bool           // whether a time has no date
	bare           bool           // whether all numbers are only digits and a point
	last           float64        // last number
	low            float64        // least number
	high           float64        // largest number
	whole          bool           // whether all numbers are whole
	rising         bool           // whether each number is larger than the last
	falls          bool           // whether some number is smaller than the last
	nonNumbers     int            // number of values that are not numbers, up to maxNonNumbers
	firstNonNumber string         // the first of them
	length         int            // largest number of ids in a sequence
	topID          float64        // largest id in any sequence

	numbers, booleans, lists bool   // whether JSON values of these types occurred
	rounded                  bool   // whether a JSON number may have lost digits
	unusable                 string // why it cannot be a column, if so

	column     schemas.Column  // the decision
	note       string          // what a person should look at
	ignored    string          // why the column is ignored, if so
	optional   bool            // whether it could be included all the same
	oneDay     bool            // whether it holds one date, which is that of its rows
	personal   string          // what personal values it holds, if any
	private    map[string]bool // words that only one person has
	withheld   bool            // whether some of its values are personal
	namesNodes bool            // whether it says which node holds the row
	owner      bool            // whether the caller has named it as the owner

	// In a file of a joint draft: all its values, and the number of the present row.
	recorded *valueLog
	row      *int
	// For the rows of all files together: the same column in a file where it is personal, and
	// whether it differs in every row of each file.
	personalIn *profile
	serials    bool
}

// candidate is a kind that a column may have.
type candidate struct {
	schema    *schemas.Schema
	rejected  bool  // whether some value does not have this kind
	ambiguity error // about the first value with two possible readings
}

const (
	maxWordBytesTotal = 32 << 20 // bytes for the words of all columns
	// bytes for the words of one column: a schema with this many can still be read
	maxWordBytes     = 2 << 20
	wordOverhead     = 16    // bytes for a word beside its text
	maxCategoryBytes = 200   // bytes in a category
	maxNumber        = 1e100 // larger numbers count as words
	maxNonNumbers    = 1000  // largest count of outliers
)

func newProfile(name string, probe *parse.Probe, among int, s *sampler) *profile {
	p := &profile{name: name, header: coltype.Of(name), probe: probe, sampler: s,
		words: map[string]int{}, bytesLeft: min(maxWordBytes, maxWordBytesTotal/among),
		unique: true, whole: true, rising: true, bare: true, line: new(int), low: math.Inf(1),
		high: math.Inf(-1), last: math.Inf(-1), offsets: offsets{}}
	for _, c := range []schemas.Column{
		{Kind: schemas.Boolean}, {Kind: schemas.Numeric, Min: -maxNumber, Max: maxNumber},
		{Kind: schemas.Time},
		{Kind: schemas.Sequence, Length: 1, Max: schemas.MaxID},
	} {
		p.candidates = append(p.candidates,
			candidate{schema: &schemas.Schema{Columns: []schemas.Column{c}, Label: "-"}})
	}
	return p
}

// observe observes a value.
func (p *profile) observe(text string) error {
	text = strings.TrimSpace(text)
	if text == "" || p.probe.IsMissing(text) {
		return nil
	}
	if !utf8.ValidString(text) {
		return fmt.Errorf("%s: %w", schemas.Quoted(text), validate.ErrEncoding)
	}
	text = schemas.Composed(text)
	if p.recorded != nil {
		p.recorded.add(*p.row, text)
	}
	p.values++
	if schemas.IsMissingWord(text) {
		p.nullWords++
	}
	p.checks.ID(*p.line, text)
	p.countCharacters(text)
	p.countWord(text)
	p.addToSample(text)
	for i := range p.candidates {
		if t := &p.candidates[i]; !t.rejected {
			p.try(t, text)
		}
	}
	if p.nonNumbers < maxNonNumbers && !p.fits(schemas.Numeric) {
		p.countNonNumber(text)
	}
	return nil
}

// countNonNumber counts a value that is not a number. It is called only after the first one.
func (p *profile) countNonNumber(text string) {
	if hasLeadingZero(text) {
		p.nonNumbers = maxNonNumbers
	} else if p.probe.Read(p.candidate(schemas.Numeric).schema, text, make([]float64, 1)) != nil {
		p.nonNumbers, p.firstNonNumber = p.nonNumbers+1, cmp.Or(p.firstNonNumber, text)
	}
}

// countCharacters notes what a value is made of.
func (p *profile) countCharacters(text string) {
	p.blanks += strings.Count(text, " ")
	p.long = p.long || len(text) > maxCategoryBytes
	if strings.ContainsFunc(text, unicode.IsDigit) {
		p.digits++
	}
	for _, r := range text {
		p.runes++
		if coltype.Unspaced(r) {
			p.unspaced++
		}
	}
	if text == p.previous {
		p.runs++
	}
	p.previous = text
}

// countWord stores a word as long as there is room.
func (p *profile) countWord(text string) {
	if p.words == nil {
		return
	}
	if n := p.words[text]; n > 0 {
		// an assignment replaces the key, which must not hold on to its whole row
		p.words[strings.Clone(text)], p.unique = n+1, false
		return
	}
	if p.bytesLeft -= len(text) + wordOverhead; p.bytesLeft < 0 || p.long ||
		len(p.words) == schemas.MaxNames {
		p.words = nil
		return
	}
	p.words[strings.Clone(text)] = 1
}

// try reads a value as one kind, in the same way as an import.
func (p *profile) try(t *candidate, text string) {
	c := &t.schema.Columns[0]
	into := make([]float64, schemas.Length(c))
	err := p.probe.Read(t.schema, text, into)
	if c.Kind == schemas.Numeric {
		p.numberCounts.Add(text)
	} else if c.Kind == schemas.Time && (err != nil || p.probe.DateOrder() != "") {
		p.dates.add(text)
	}
	switch {
	case err != nil && p.probe.IsAmbiguous(text, err):
		t.ambiguity = cmp.Or(t.ambiguity, err)
	case err != nil:
		t.rejected = true
	case math.IsNaN(into[0]): // a word for a missing value
	// ja is also a language, so only other files' words make it a boolean
	case c.Kind == schemas.Boolean:
		t.rejected = strings.EqualFold(text, "ja") || strings.EqualFold(text, "nein")
	case c.Kind == schemas.Numeric:
		t.rejected = hasLeadingZero(text)
		p.bare = p.bare && parse.IsPlainNumber(text)
		p.number(into[0])
		p.checks.Amount(*p.line, text)
		p.checks.Number(*p.line, into[0])
	case c.Kind == schemas.Time:
		var x float64
		t.rejected = schemas.ParseNumber(text, &x) == nil
		p.clock = p.clock || schemas.ClockOnly(text)
		p.offsets.observe(p.probe.YearFirst(text))
	case c.Kind == schemas.Sequence:
		p.sequence(text)
	}
}

// hasLeadingZero reports whether the digits are a code and not a number, such as 01067.
func hasLeadingZero(text string) bool {
	return len(text) > 1 && text[0] == '0' && parse.IsDigit(text[1])
}

func (p *profile) number(x float64) {
	p.low, p.high = min(p.low, x), max(p.high, x)
	p.whole = p.whole && x == math.Trunc(x)
	p.rising = p.rising && x > p.last
	p.falls = p.falls || x < p.last
	p.last = x
}

func (p *profile) sequence(text string) {
	ids := strings.Fields(text)
	p.length = max(p.length, len(ids))
	for _, id := range ids {
		var x float64
		if schemas.ParseNumber(id, &x) == nil {
			p.topID = max(p.topID, x)
		}
	}
}

// candidate returns the trial of a kind that has one.
func (p *profile) candidate(kind schemas.Kind) *candidate {
	return &p.candidates[slices.IndexFunc(p.candidates,
		func(t candidate) bool { return t.schema.Columns[0].Kind == kind })]
}

// fits reports whether all values have a kind.
func (p *profile) fits(kind schemas.Kind) bool {
	t := p.candidate(kind)
	return !t.rejected && t.ambiguity == nil
}

// hasUnits reports whether numbers have a currency or a per cent sign.
func (p *profile) hasUnits() bool { return p.unit != "" || p.probe.Unit() != "" }

// checkAmbiguous returns an error if the column has no kind until a person says how its values are
// written.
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
