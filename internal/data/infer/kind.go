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
	fewRows      = 5  // with fewer rows, distinct values mean nothing
	fewIDs       = 50 // up to this many words with digits are classes, more are ids
	fewNumbers   = 10 // up to this many distinct numbers may be classes
	leastListed  = .7 // share of the values that the categories of a column cover
	mostIDs      = 1_000_000
	idsForOne    = 4 // numbers for each hashed id, so that few ids share one
	hashedLeast  = 1000
	sentence     = 3  // average number of words from which values are texts
	shareOfWords = 2  // texts have at least one distinct value for this many rows
	fewStrays    = 10 // in a numeric column at most one of this many values is not a number
)

// decide chooses the column's kind, or ignores the column.
func (o *observed) decide(rows int) {
	o.column = schemas.Column{Name: o.name}
	switch {
	case o.mixed != "":
		o.ignored = o.mixed
	case !schemas.Readable(o.name):
		o.ignored = "its name is empty or has blanks around it"
	case o.values == 0, o.values == o.nothing:
		o.ignored = "it has no value"
	case o.lists && (o.numbers || o.booleans || !o.fits(schemas.Sequence)):
		o.ignored = "it holds lists among other values"
	case o.lists:
		o.sequences()
	case o.fits(schemas.Boolean) && !(o.fits(schemas.Numeric) && o.low == o.high):
		o.column.Kind = schemas.Boolean
	case o.booleans:
		o.ignored = "it holds true and false among other values"
	case o.fits(schemas.Time) && o.header.Contact:
		o.withhold("dates of birth")
	case o.fits(schemas.Time), o.stamps():
		o.column.Kind = schemas.Time
	case o.fits(schemas.Numeric):
		o.decideNumbers(rows)
	default:
		o.decideWords(rows)
	}
	switch {
	case o.rounded && (o.column.Kind == schemas.ID || o.column.Kind == schemas.Category):
		o.ignored, o.spare = "its numbers are too large for ids; write them as texts", false
	case o.ignored == "" && len(o.words) == 1 && o.values == rows && rows >= fewRows:
		o.decideConstant()
	}
}

var (
	// aboutTheFile matches the names of dates that say when a file was made.
	aboutTheFile = regexp.MustCompile(`(?i)export|extract|snapshot|generated|printed|as.?of|导出`)
	midnight     = regexp.MustCompile(`[ T]0?0:00`)
)

// decideConstant ignores a column with one value, unless that is the date of one day's export.
func (o *observed) decideConstant() {
	const same = "the same in every row"
	switch {
	case o.column.Kind == schemas.Time && o.isDay():
		o.oneDay = true
		o.note = same + "; if it only says when the file was made, move it to ignore"
	case o.column.Kind == schemas.Time, o.personal != "":
		o.leave(same)
	case o.column.Kind == schemas.Category:
		o.leave(same + "; if later files differ, move it to columns, with kind: category and its " +
			"value under categories")
	default:
		o.leave(same + "; if later files differ, move it to columns")
	}
}

// isDay reports whether a time column's one value is clearly the day of its rows. A placeholder
// such as 9999-12-31 is not, nor is a moment that all rows share.
func (o *observed) isDay() bool {
	times, texts := sortedNumbers(o.sampled(schemas.Time)), o.distinct(1)
	if len(times) == 0 || len(texts) == 0 || o.clock || o.fits(schemas.Numeric) && !o.header.Time ||
		aboutTheFile.MatchString(o.name) {
		return false
	}
	t, _ := schemas.TimeOf(times[0])
	return ofThisCentury(t) && (!strings.Contains(texts[0], ":") || midnight.MatchString(texts[0]))
}

func ofThisCentury(t time.Time) bool { return t.Year() >= 1995 && t.Year() <= 2040 }

// leave ignores a column that a model could read.
func (o *observed) leave(why string) { o.ignored, o.spare = why, true }

// withhold ignores a column of personal values.
func (o *observed) withhold(what string) { o.personal, o.ignored = what, "personal: "+what }

// stamps reports whether the numbers are times of this century, such as 1767225600 or 20260101.
func (o *observed) stamps() bool {
	h := o.header
	if !o.fits(schemas.Numeric) || !o.bare || !h.Time && (h.Thing() || h.Person || h.Contact || h.ID) {
		return false
	}
	_, unit := schemas.TimeOf(o.low)
	return !slices.ContainsFunc(append(sortedNumbers(o.sampled(schemas.Numeric)), o.low, o.high),
		func(x float64) bool {
			t, u := schemas.TimeOf(x)
			return u != unit || !ofThisCentury(t)
		})
}

// decideNumbers tells measured numbers from those that identify something. For codes see codes.
func (o *observed) decideNumbers(rows int) {
	h, many := o.header, o.words == nil || len(o.words) > fewIDs
	if o.whole && !o.units() && !h.Measure {
		switch what := o.personalValues(); {
		case what != "":
			o.withhold(what)
			return
		case h.Contact && o.high >= 1000:
			o.withhold("contact details")
			return
		case h.Person && (h.ID || o.high > fewNumbers):
			o.personal = "ids of people"
			fallthrough
		case h.Reference && (h.ID || many), h.ID && !h.Code && o.words == nil, o.serial(rows):
			o.identify(rows)
			return
		case o.longNumbers():
			if !h.Thing() && !h.ID {
				o.personal = "numbers as long as those of phones and accounts"
			}
			o.identify(rows)
			return
		}
	}
	o.column.Kind, o.column.LongTail = schemas.Numeric, o.longTail()
	o.column.Min, o.column.Max = schemas.PaddedRange(o.low, o.high)
}

// serial reports whether whole numbers only count the rows, perhaps in another order.
func (o *observed) serial(rows int) bool {
	return o.values == rows && rows >= fewRows && (o.rising ||
		o.unique && (o.header.ID || rows >= fewIDs && o.high-o.low < 2*float64(rows)))
}

// decideWords tells categories, ids and texts apart.
func (o *observed) decideWords(rows int) {
	switch what := o.personalValues(); {
	case what != "":
		o.withhold(what)
	case o.header.Contact && (o.words == nil || len(o.words) > fewRows):
		o.withhold("contact details")
	case o.header.Person && o.header.Name && o.digits == 0:
		o.withhold("names")
	case o.saysWho():
		o.personal = "names or ids of people"
		o.identify(rows)
	case o.fits(schemas.Sequence) && !o.numbers && o.length > 1:
		o.sequences()
	case o.strays > 0 && o.strays*fewStrays <= min(o.values, mostStrays) && !o.header.Item &&
		(o.words == nil || len(o.words) > fewNumbers):
		o.ignored = "holds numbers and " + format.Count(o.strays, "other value")
		if harmless(o.stray) {
			o.ignored += fmt.Sprintf(", such as %q", o.stray)
		}
		o.ignored += "; if that is a missing value, draft again with --missing"
	case o.text() && o.numbers:
		o.ignored = "it holds numbers among texts"
	case o.text():
		o.texts()
	case o.header.Reference && 2*o.digits > o.values, o.suspect(), !o.list(rows):
		o.identify(rows)
	}
}

// text reports whether the values are sentences. Two letters of a script without blanks count as a
// word. Short phrases that repeat are classes, and so are a few long ones, unless people say
// them.
func (o *observed) text() bool {
	words := float64(o.values+o.blanks+o.unspaced/2) / float64(o.values)
	different := o.words == nil || len(o.words) > schemas.MaxCategories ||
		len(o.words)*shareOfWords > o.values
	return o.long || different && words >= sentence ||
		len(o.words) > fewWords && words >= 2*sentence && !o.header.Thing() ||
		words >= 2 && o.spoken()
}

// spoken reports whether many values are questions or requests. Question marks, and the particles
// and pronouns of Chinese, tell these from the names of places and goods.
func (o *observed) spoken() bool {
	values := o.distinct(judged)
	return len(values) > fewWords && shareOf(values, func(value string) bool {
		return strings.ContainsAny(value, "？吗嗎呢么麼啥哪了我你您请請没沒") || strings.HasSuffix(value, "?")
	}) >= .25
}

// texts makes the column a text with room for the n-grams of most values.
func (o *observed) texts() {
	const (
		perLetter = 3 // a text has about 1.5 n-grams for each letter, and long ones twice the mean
		step      = 32
	)
	length := (perLetter*o.runes/o.values + step - 1) / step * step
	o.column = schemas.Column{Name: o.name, Kind: schemas.Text, Length: min(max(length, 64), 512), Buckets: 20_000,
		Words: 2, Characters: 4}
}

func (o *observed) sequences() {
	o.column.Kind = schemas.Sequence
	o.column.Length, o.column.Max = int(min(schemas.RoundUp(float64(o.length)), schemas.MaxLength)),
		min(schemas.RoundUp(o.topID), schemas.MaxID)
}

// counts returns how often each word occurred. Among numbers, 77.0 is 77 and NA is no word.
func (o *observed) counts() map[string]int {
	if !o.fits(schemas.Numeric) {
		return o.words
	}
	counts := map[string]int{}
	for word, n := range o.words {
		if !schemas.IsMissingWord(word) {
			counts[schemas.WithoutPoint(word)] += n
		}
	}
	return counts
}

// list makes the column a category of its frequent and harmless words. It reports false if these
// are too many, or too many rows have others.
func (o *observed) list(rows int) bool {
	var words []string
	covered, withheld, counts := 0, 0, o.counts()
	for word, n := range counts {
		switch {
		case n < rare(rows), o.private[word]:
		case !o.listable(word):
			withheld++
		default:
			words, covered = append(words, word), covered+n
		}
	}
	// Where every fourth value is personal, the others may be too.
	if len(words) == 0 || len(words) > schemas.MaxCategories || 3*withheld > len(words) ||
		float64(covered) < leastListed*float64(o.values-o.nothing) {
		return false
	}
	slices.SortFunc(words, byNumber)
	o.column = schemas.Column{Name: o.name, Kind: schemas.Category, Categories: words, Open: covered < o.values}
	o.withheld, o.note = withheld > 0, ""
	if left := len(counts) - len(words); left > 0 {
		o.note = fmt.Sprintf("%d rare or personal values are not listed, and count as missing", left)
	}
	o.noteMissingWords()
	return true
}

func (o *observed) noteMissingWords() {
	if i := slices.IndexFunc(o.column.Categories, schemas.IsMissingWord); i >= 0 {
		o.note = join(o.note, fmt.Sprintf("is %s a missing value? Then draft again with --missing %[1]s",
			o.column.Categories[i]))
	}
}

// join joins two notes, of which either may be empty.
func join(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

const everyRow = "differs in every row"

// identify makes the values hashed ids, of which a schema shows nothing.
func (o *observed) identify(rows int) {
	different := o.values
	if o.words != nil {
		different = len(o.words)
	}
	most := min(max(schemas.RoundUp(float64(idsForOne*different)), hashedLeast), mostIDs)
	o.column = schemas.Column{Name: o.name, Kind: schemas.ID, Hashed: true, Min: 1, Max: most}
	switch {
	case o.unique && rows >= fewRows && o.values == rows:
		o.ignored = everyRow
	case o.unique && rows >= fewRows:
		o.ignored = "no value repeats"
	case o.header.Reference:
		o.ignored = "it identifies an order, a payment or a visit"
	}
}

// plain reports whether a classifier without embeddings can learn from the column.
func (o *observed) plain() bool {
	return o.ignored == "" && slices.Contains([]schemas.Kind{schemas.Numeric, schemas.Boolean, schemas.Category}, o.column.Kind)
}

// byNumber compares words, with digits in them compared as numbers: u9 comes before u10.
func byNumber(a, b string) int {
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
