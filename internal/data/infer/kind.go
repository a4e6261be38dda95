package infer

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

const (
	fewRows            = 5  // with fewer rows, distinct values mean nothing
	fewIDs             = 50 // up to this many words with digits are classes, more are ids
	fewNumbers         = 10 // up to this many distinct numbers may be classes
	minCoverage        = .7 // share of the values that the categories of a column cover
	maxHashedIDs       = 1_000_000
	bucketsPerID       = 4 // numbers for each hashed id, so that few ids share one
	minHashedIDs       = 1000
	minTextWords       = 3  // average number of words from which values are texts
	rowsPerText        = 2  // texts have at least one distinct value for this many rows
	valuesPerNonNumber = 10 // in a numeric column at most one of this many values is not a number
)

// inferKind chooses the column's kind, or ignores the column.
func (p *profile) inferKind(rows int) {
	p.column = schemas.Column{Name: p.name}
	switch {
	case p.unusable != "":
		p.ignored = p.unusable
	case !schemas.Readable(p.name):
		p.ignored = "its name is empty or has blanks around it"
	case p.values == 0, p.values == p.nullWords:
		p.ignored = "it has no value"
	case p.lists && (p.numbers || p.booleans || !p.fits(schemas.Sequence)):
		p.ignored = "it holds lists among other values"
	case p.lists:
		p.asSequence()
	case p.fits(schemas.Boolean) && !(p.fits(schemas.Numeric) && p.low == p.high):
		p.column.Kind = schemas.Boolean
	case p.booleans:
		p.ignored = "it holds true and false among other values"
	case p.fits(schemas.Time) && p.header.Contact:
		p.ignorePersonal("dates of birth")
	case p.fits(schemas.Time), p.isTimestamp():
		p.column.Kind = schemas.Time
	case p.fits(schemas.Numeric):
		p.inferFromNumbers(rows)
	default:
		p.inferFromWords(rows)
	}
	switch {
	case p.rounded && (p.column.Kind == schemas.ID || p.column.Kind == schemas.Category):
		p.ignored, p.optional = "its numbers are too large for ids; write them as texts", false
	case p.ignored == "" && len(p.words) == 1 && p.values == rows && rows >= fewRows:
		p.handleConstant()
	}
}

var (
	// aboutTheFile matches the names of dates that say when a file was made.
	aboutTheFile = regexp.MustCompile(`(?i)export|extract|snapshot|generated|printed|as.?of|导出`)
	midnight     = regexp.MustCompile(`[ T]0?0:00`)
)

// handleConstant ignores a column with one value, unless that is the date of one day's export.
func (p *profile) handleConstant() {
	const same = "the same in every row"
	switch {
	case p.column.Kind == schemas.Time && p.isDay():
		p.oneDay = true
		p.note = same + "; if it only says when the file was made, move it to ignore"
	case p.column.Kind == schemas.Time, p.personal != "":
		p.ignore(same)
	case p.column.Kind == schemas.Category:
		p.ignore(same + "; if later files differ, move it to columns, with kind: category and " +
			"its value under categories")
	default:
		p.ignore(same + "; if later files differ, move it to columns")
	}
}

// isDay reports whether a time column's one value is clearly the day of its rows. A placeholder
// such as 9999-12-31 is not, nor is a moment that all rows share.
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

// ignore ignores a column that a model could read.
func (p *profile) ignore(why string) { p.ignored, p.optional = why, true }

// personalReason is why a column with a kind of personal values is ignored.
func personalReason(what string) string { return "personal: " + what }

// ignorePersonal ignores a column of personal values.
func (p *profile) ignorePersonal(what string) { p.personal, p.ignored = what, personalReason(what) }

// isTimestamp reports whether the numbers are times of this century, such as 1767225600 or
// 20260101.
func (p *profile) isTimestamp() bool {
	h := p.header
	if !p.fits(schemas.Numeric) || !p.bare ||
		!h.Time && (h.Thing() || h.Person || h.Contact || h.ID) {
		return false
	}
	_, unit := schemas.TimeOf(p.low)
	return !slices.ContainsFunc(append(sortedNumbers(p.sampled(schemas.Numeric)), p.low, p.high),
		func(x float64) bool {
			t, u := schemas.TimeOf(x)
			return u != unit || !ofThisCentury(t)
		})
}

// inferFromNumbers tells measured numbers from those that identify something. See also detectCodes.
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
		case h.Reference && (h.ID || many), h.ID && !h.Code && p.words == nil, p.isSerial(rows):
			p.asHashedID(rows)
			return
		case p.longNumbers():
			if !h.Thing() && !h.ID {
				p.personal = "numbers as long as those of phones and accounts"
			}
			p.asHashedID(rows)
			return
		}
	}
	p.column.Kind, p.column.LongTail = schemas.Numeric, p.longTail()
	p.column.Min, p.column.Max = schemas.PaddedRange(p.low, p.high)
}

// isSerial reports whether whole numbers only count the rows, perhaps in another order.
func (p *profile) isSerial(rows int) bool {
	return p.values == rows && rows >= fewRows && (p.rising ||
		p.unique && (p.header.ID || rows >= fewIDs && p.high-p.low < 2*float64(rows)))
}

// inferFromWords tells categories, ids and texts apart.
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
		p.ignored = "holds numbers and " + format.Count(p.nonNumbers, "other value")
		if isQuotable(p.firstNonNumber) {
			p.ignored += fmt.Sprintf(", such as %q", p.firstNonNumber)
		}
		p.ignored += "; if that is a missing value, draft again with --missing"
	case p.isText() && p.numbers:
		p.ignored = "it holds numbers among texts"
	case p.isText():
		p.asText()
	case p.header.Reference && 2*p.digits > p.values, p.mayBePersonal(), !p.asCategory(rows):
		p.asHashedID(rows)
	}
}

// isText reports whether the values are sentences. Two letters of a script without blanks count as
// a word. Short phrases that repeat are classes, and so are a few long ones, unless people say
// them.
func (p *profile) isText() bool {
	words := float64(p.values+p.blanks+p.unspaced/2) / float64(p.values)
	different := p.words == nil || len(p.words) > schemas.MaxCategories ||
		len(p.words)*rowsPerText > p.values
	return p.long || different && words >= minTextWords ||
		len(p.words) > fewWords && words >= 2*minTextWords && !p.header.Thing() ||
		words >= 2 && p.isConversational()
}

// isConversational reports whether many values are questions or requests. Question marks, and the
// particles and pronouns of Chinese, tell these from the names of places and goods.
func (p *profile) isConversational() bool {
	values := p.distinct(maxInspected)
	return len(values) > fewWords && shareOf(values, func(value string) bool {
		return strings.ContainsAny(value, "？吗嗎呢么麼啥哪了我你您请請没沒") || strings.HasSuffix(value, "?")
	}) >= .25
}

// asText makes the column a text with room for the n-grams of most values.
func (p *profile) asText() {
	const (
		perLetter = 3 // a text has about 1.5 n-grams for each letter, and long ones twice the mean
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

// counts returns how often each word occurred. Among numbers, 77.0 is 77 and NA is no word.
func (p *profile) counts() map[string]int {
	if !p.fits(schemas.Numeric) {
		return p.words
	}
	counts := map[string]int{}
	for word, n := range p.words {
		if !schemas.IsMissingWord(word) {
			counts[schemas.WithoutPoint(word)] += n
		}
	}
	return counts
}

// asCategory makes the column a category of its frequent and harmless words. It reports false if
// these are too many, or too many rows have others.
func (p *profile) asCategory(rows int) bool {
	var words []string
	covered, withheld, counts := 0, 0, p.counts()
	for word, n := range counts {
		switch {
		case n < minFrequency(rows), p.private[word]:
		case !p.listable(word):
			withheld++
		default:
			words, covered = append(words, word), covered+n
		}
	}
	// Where every fourth value is personal, the others may be too.
	if len(words) == 0 || len(words) > schemas.MaxCategories || 3*withheld > len(words) ||
		float64(covered) < minCoverage*float64(p.values-p.nullWords) {
		return false
	}
	slices.SortFunc(words, compareNatural)
	p.column = schemas.Column{Name: p.name, Kind: schemas.Category, Categories: words,
		Open: covered < p.values}
	p.withheld, p.note = withheld > 0, ""
	if left := len(counts) - len(words); left > 0 {
		p.note = fmt.Sprintf("%d rare or personal values are not listed, and count as missing",
			left)
	}
	p.noteMissingWords()
	return true
}

func (p *profile) noteMissingWords() {
	if i := slices.IndexFunc(p.column.Categories, schemas.IsMissingWord); i >= 0 {
		p.note = joinNotes(p.note, fmt.Sprintf("is %s a missing value? Then draft again with "+
			"--missing %[1]s", p.column.Categories[i]))
	}
}

// joinNotes joins two notes, of which either may be empty.
func joinNotes(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

const allDistinct = "differs in every row"

// asHashedID makes the values hashed ids, of which a schema shows nothing.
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
		p.ignored = "no value repeats"
	case p.header.Reference:
		p.ignored = "it identifies an order, a payment or a visit"
	}
}

// isPlainFeature reports whether a classifier without embeddings can learn from the column.
func (p *profile) isPlainFeature() bool {
	return p.ignored == "" && slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Boolean,
		schemas.Category}, p.column.Kind)
}

// compareNatural compares words, with digits in them compared as numbers: u9 comes before u10.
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
	return text[:len(text)-len(strings.TrimLeft(text, "0123456789"))]
}
