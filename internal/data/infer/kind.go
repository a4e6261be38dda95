package infer

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

const (
	// With fewer rows than this, the uniqueness and frequencies of values are not meaningful.
	fewRows = 5
	// A column with more distinct values than this may hold ids rather than classes.
	fewIDs       = 50
	fewNumbers   = 10 // a column with at most this many distinct numbers may hold classes
	minCoverage  = .7 // minimum fraction of a column's values that its categories must cover
	maxHashedIDs = 1_000_000
	bucketsPerID = 4 // hash buckets per distinct id, to keep collisions rare
	minHashedIDs = 1000
	minTextWords = 3 // minimum average number of words per value in a text column
	// Free text rarely repeats: on average, each distinct value occurs in fewer than this many
	// rows.
	rowsPerText        = 2
	valuesPerNonNumber = 10 // a column is mostly numeric if at most 1 in 10 values is not a number
)

// inferKind infers the column's kind, or marks the column as ignored.
func (p *profile) inferKind(rows int) {
	p.column = schemas.Column{Name: p.name}
	// In a name such as paid_by, "by" may introduce a means instead of a person.
	if p.header.Staff && shareOf(p.distinct(fewIDs), coltype.Means) > .5 {
		p.header = coltype.Header{}
	}
	switch {
	case p.unusable != "":
		p.ignored = p.unusable
	case !schemas.Readable(p.name):
		p.ignored = "the column name is empty or has leading or trailing spaces"
	case p.values == 0, p.values == p.nullWords:
		p.ignored = "the column has no values"
	case p.lists && (p.numbers || p.booleans || !p.fits(schemas.Sequence)):
		p.ignored = "the column mixes lists with other values"
	case p.lists:
		p.asSequence()
	case p.fits(schemas.Boolean) && !(p.fits(schemas.Numeric) && p.low == p.high):
		p.column.Kind = schemas.Boolean
	case p.booleans:
		p.ignored = "the column mixes booleans with other values"
	case p.holdsBirthDates():
		p.ignorePersonal("dates of birth")
	case p.isDurations():
		p.asDuration()
	case p.isShortDurations():
		p.ignored = shortDurationReason
	case p.fits(schemas.Time), p.isTimestamp():
		p.column.Kind = schemas.Time
	case p.fits(schemas.Numeric):
		p.inferFromNumbers(rows)
	default:
		p.inferFromWords(rows)
	}
	switch {
	case p.rounded && (p.column.Kind == schemas.ID || p.column.Kind == schemas.Category):
		p.ignored, p.optional = "the numbers are too large to be read exactly as ids; export "+
			"them as text", false
	case p.ignored == "" && len(p.words) == 1 && p.values == rows && rows >= fewRows:
		p.handleConstant()
	}
}

var (
	// aboutTheFile matches the names of columns that hold the date on which the file was exported.
	aboutTheFile = regexp.MustCompile(`(?i)export|extract|snapshot|generated|printed|as.?of|导出`)
	midnight     = regexp.MustCompile(`[ T]0?0:00`)
)

// handleConstant ignores a column that has the same value in every row. The exception is a date
// column in a file that covers a single day.
func (p *profile) handleConstant() {
	const same = "the value is the same in every row"
	switch {
	case p.column.Kind == schemas.Time && p.isDay():
		p.oneDay = true
	case p.column.Kind == schemas.Time, p.personal != "":
		p.ignore(same)
	default:
		p.ignore(same + "; if it varies in later files, pass --keep")
	}
}

// isDay is called for a time column that has the same value in every row. It reports whether that
// value is plausibly the day that the rows describe. It returns false for a placeholder such as
// 9999-12-31, and for a time of day other than midnight.
func (p *profile) isDay() bool {
	times, texts := sortedNumbers(p.sampled(schemas.Time)), p.distinct(1)
	if len(times) == 0 || len(texts) == 0 || p.clock || p.fits(schemas.Numeric) && !p.header.Time ||
		aboutTheFile.MatchString(p.name) {
		return false
	}
	t, _ := schemas.TimeOf(times[0])
	return ofThisCentury(t) && (!strings.Contains(texts[0], ":") || midnight.MatchString(texts[0]))
}

func ofThisCentury(t time.Time) bool { return t.Year() >= 1995 && t.Year() <= 2040 }

// ignore marks the column as ignored, and notes that the user could still add it as a feature.
func (p *profile) ignore(why string) { p.ignored, p.optional = why, true }

// personalReason returns the reason for ignoring a column that holds the given kind of personal
// data.
func personalReason(what string) string { return "personal data: " + what }

// ignorePersonal marks the column as ignored because it holds the given kind of personal data.
func (p *profile) ignorePersonal(what string) { p.personal, p.ignored = what, personalReason(what) }

// isTimestamp reports whether the numbers are plausible timestamps or dates between 1995 and 2040,
// such as 1767225600 or 20260101.
func (p *profile) isTimestamp() bool {
	h := p.header
	other := h.Thing() || h.Person || h.Contact || h.ID
	return (h.Time || p.periods || !other) && p.numbersAreTimes()
}

// numbersAreTimes is like isTimestamp, but disregards the column's name.
func (p *profile) numbersAreTimes() bool {
	if !p.fits(schemas.Numeric) || !p.bare {
		return false
	}
	_, unit := schemas.TimeOf(p.low)
	return !slices.ContainsFunc(append(sortedNumbers(p.sampled(schemas.Numeric)), p.low, p.high),
		func(x float64) bool {
			t, u := schemas.TimeOf(x)
			return u != unit && !(u.SinceEpoch() && unit.SinceEpoch()) || !ofThisCentury(t)
		})
}

// inferFromNumbers decides whether a column of numbers holds quantities or identifiers. See also
// detectCodes.
func (p *profile) inferFromNumbers(rows int) {
	h, many := p.header, p.words == nil || len(p.words) > fewIDs
	if p.whole && !p.hasUnits() && !h.Measure {
		switch what := p.personalValues(); {
		case what != "":
			p.ignorePersonal(what)
			return
		case h.Contact && p.high >= 1000:
			p.ignorePersonal("contact details")
			return
		case h.Person && (h.ID || p.high > fewNumbers):
			p.personal = "ids of people"
			fallthrough
		case h.Reference && (h.ID || many), h.ID && p.words == nil, p.isSerial(rows):
			p.asHashedID(rows)
			return
		case p.longNumbers():
			if !h.Thing() && !h.ID && !h.Reference {
				p.personal = "numbers that look like phone or account numbers"
			}
			p.asHashedID(rows)
			return
		}
	}
	p.asNumeric()
}

func (p *profile) asNumeric() {
	p.column.Kind, p.column.LongTail = schemas.Numeric, p.longTail()
	p.column.Min, p.column.Max = schemas.PaddedRange(p.low, p.high)
	p.column.Percent = p.probe.HasPercentages()
}

// isSerial reports whether an integer column only numbers the rows, possibly out of order.
func (p *profile) isSerial(rows int) bool {
	return p.values == rows && rows >= fewRows && (p.rising ||
		p.unique && (p.header.ID || rows >= fewIDs && p.high-p.low < 2*float64(rows)))
}

// inferFromWords decides whether a non-numeric column holds categories, ids or text.
func (p *profile) inferFromWords(rows int) {
	switch what := p.personalValues(); {
	case what != "":
		p.ignorePersonal(what)
	case p.header.Contact && (p.words == nil || len(p.words) > fewRows):
		p.ignorePersonal("contact details")
	case p.header.Person && p.header.Name && p.digits == 0:
		p.ignorePersonal("names")
	case p.namesPeople():
		p.personal = "names or ids of people"
		p.asHashedID(rows)
	case p.fits(schemas.Sequence) && !p.numbers && p.length > 1:
		p.asSequence()
	case p.nonNumbers > 0 && p.nonNumbers*valuesPerNonNumber <= min(p.values, maxNonNumbers) &&
		!p.header.Item && (p.words == nil || len(p.words) > fewNumbers):
		p.ignored = "the column contains numbers and " + format.Count(p.nonNumbers, "non-numeric value") +
			"; choose its kind with --kind"
	case p.isText() && p.numbers:
		p.ignored = "the column mixes numbers with text"
	case p.isText() && shareOf(p.distinct(maxInspected), isReferences) > .8:
		p.asHashedID(rows)
	case p.isText():
		p.asText()
	case p.header.Reference && 2*p.digits > p.values, p.mayBePersonal(), !p.asCategory(rows):
		p.asHashedID(rows)
	}
}

// isText reports whether the column holds free text, judging mainly by the number of words per
// value. In languages written without spaces, two characters count as one word. Short phrases that
// repeat, or a small set of long phrases, are classes rather than text. Questions and requests are
// an exception (see isConversational).
func (p *profile) isText() bool {
	words := float64(p.values+p.blanks+p.unspaced/2) / float64(p.values)
	different := p.words == nil || len(p.words) > schemas.MaxCategories ||
		len(p.words)*rowsPerText > p.values
	return p.long || different && words >= minTextWords ||
		len(p.words) > fewWords && words >= 2*minTextWords && !p.header.Thing() ||
		words >= 2 && p.isConversational()
}

// isReferences reports whether a value has no words, but only codes such as "c8812.1 + #AP-1041".
func isReferences(value string) bool {
	const minCode = 6 // bytes
	return !slices.ContainsFunc(strings.Fields(value), func(token string) bool {
		return strings.ContainsFunc(token, coltype.Unspaced) ||
			strings.ContainsFunc(token, unicode.IsLetter) &&
				(len(token) < minCode || !strings.ContainsFunc(token, unicode.IsDigit))
	})
}

// isConversational reports whether at least a quarter of the values are questions or requests.
// These are distinguished from place and product names by question marks and by Chinese particles
// and pronouns.
func (p *profile) isConversational() bool {
	values := p.distinct(maxInspected)
	return len(values) > fewWords && shareOf(values, func(value string) bool {
		return strings.ContainsAny(value, "？吗嗎呢么麼啥哪了我你您请請没沒") || strings.HasSuffix(value, "?")
	}) >= .25
}

// asText makes the column a text column. Texts are stored as a limited number of n-grams, and
// asText sets that limit high enough for most values.
func (p *profile) asText() {
	const (
		// perLetter sets the limit on a text's n-grams: the limit is perLetter times the average
		// number of letters. A letter yields about 1.5 n-grams, so a text of twice the average
		// length stays within the limit.
		perLetter = 3
		step      = 32
	)
	length := (perLetter*p.runes/p.values + step - 1) / step * step
	p.column = schemas.Column{Name: p.name, Kind: schemas.Text, Length: min(max(length, 64), 512),
		Buckets: 20_000, Words: 2, Characters: 4}
}

func (p *profile) asSequence() {
	p.column.Kind = schemas.Sequence
	p.column.Length, p.column.Max = int(min(schemas.RoundUp(float64(p.length)), schemas.MaxLength)),
		min(schemas.RoundUp(p.topID), schemas.MaxID)
}

// counts returns the frequency of each value. In a numeric column, 77.0 is counted as 77 and
// markers such as NA are omitted.
func (p *profile) counts() map[string]int { return p.countsAs(schemas.WithoutFraction) }

// idCounts is like counts for ids, among which 1.000 is not 1.
func (p *profile) idCounts() map[string]int { return p.countsAs(schemas.FoldedID) }

func (p *profile) countsAs(fold func(string) string) map[string]int {
	if !p.fits(schemas.Numeric) {
		return mergeSpellings(p.words)
	}
	counts := map[string]int{}
	for word, n := range p.words {
		if !schemas.IsMissingWord(word) {
			counts[fold(word)] += n
		}
	}
	return counts
}

// mergeSpellings counts the spellings of one number, such as 1 and 1.0, as the plain one. They
// share their support, so listing each could disclose a rare one. A lone spelling is kept.
func mergeSpellings(words map[string]int) map[string]int {
	decimals := map[string][]string{}
	for word := range words {
		if plain := countedAs(word); plain != word {
			decimals[plain] = append(decimals[plain], word)
		}
	}
	maps.DeleteFunc(decimals,
		func(plain string, spellings []string) bool { return len(spellings) == 1 && words[plain] == 0 })
	if len(decimals) == 0 {
		return words
	}
	merged := maps.Clone(words)
	for plain, spellings := range decimals {
		for _, word := range spellings {
			merged[plain] += words[word]
			delete(merged, word)
		}
	}
	return merged
}

// asCategory makes the column a category column. Its categories are the values that are frequent
// and do not look like personal data. It returns false if there are too many such values, or if
// they cover too few rows.
func (p *profile) asCategory(rows int) bool {
	var words []string
	covered, withheld, counts := 0, 0, p.counts()
	for word, n := range counts {
		switch {
		case n < minFrequency(rows):
		case !p.looksImpersonal(word):
			withheld++
		default:
			words, covered = append(words, word), covered+n
		}
	}
	// Give up if more than a quarter of the values look personal, because the others may be
	// personal too.
	if len(words) == 0 || len(words) > schemas.MaxCategories || 3*withheld > len(words) ||
		float64(covered) < minCoverage*float64(p.values-p.nullWords) {
		return false
	}
	slices.SortFunc(words, compareNatural)
	p.column = schemas.Column{Name: p.name, Kind: schemas.Category, Categories: words,
		Open: covered < p.values}
	p.withheld = withheld > 0
	return true
}

const (
	allDistinct      = "the value is different in every row"
	identifiesEvents = "the column identifies an order, a payment or a visit"
)

// asHashedID makes the column a hashed id, so that the schema lists none of its values. It marks
// the column as ignored if its values are unique or identify transactions.
func (p *profile) asHashedID(rows int) {
	different := p.values
	if p.words != nil {
		different = len(p.words)
	}
	limit := min(max(schemas.RoundUp(float64(bucketsPerID*different)), minHashedIDs), maxHashedIDs)
	p.column = schemas.Column{Name: p.name, Kind: schemas.ID, Hashed: true, Min: 1, Max: limit}
	switch {
	case p.unique && rows >= fewRows && p.values == rows:
		p.ignored = allDistinct
	case p.unique && rows >= fewRows:
		p.ignored = "no value occurs more than once"
	case p.header.Reference:
		p.ignored = identifiesEvents
	}
}

// isPlainFeature reports whether a classifier without embeddings can learn from the column.
func (p *profile) isPlainFeature() bool {
	return p.ignored == "" && slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Boolean,
		schemas.Category}, p.column.Kind)
}

// compareNatural compares strings in natural order, treating runs of digits as numbers: u9 comes
// before u10.
func compareNatural(a, b string) int {
	for a != "" && b != "" {
		x, y := leadingDigits(a), leadingDigits(b)
		if x == "" || y == "" {
			if a[0] != b[0] {
				return strings.Compare(a, b)
			}
			a, b = a[1:], b[1:]
			continue
		}
		m, n := strings.TrimLeft(x, "0"), strings.TrimLeft(y, "0")
		if c := cmp.Or(cmp.Compare(len(m), len(n)), cmp.Compare(m, n),
			cmp.Compare(len(x), len(y))); c != 0 {
			return c
		}
		a, b = a[len(x):], b[len(y):]
	}
	return cmp.Compare(len(a), len(b))
}

func leadingDigits(text string) string {
	n := 0
	for n < len(text) && parse.IsDigit(text[n]) {
		n++
	}
	return text[:n]
}
