package data

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	core "choir.example/model/internal/data"
)

const (
	fewRows      = 5    // with fewer rows, distinct values mean nothing
	fewIDs       = 50   // up to this many words with digits are classes, more are ids
	fewNumbers   = 10   // up to this many distinct numbers may be classes
	maxListed    = 1024 // more ids than this are hashed
	mostIDs      = 1_000_000
	idsForOne    = 4 // numbers for each hashed id, so that few ids share one
	hashedLeast  = 1000
	sentence     = 3 // average number of words from which values are texts
	roomForMore  = .1
	shareOfWords = 2  // texts have at least one distinct value for this many rows
	fewStrays    = 10 // in a numeric column at most one of this many values is not a number
)

// decide chooses the column's kind, or ignores the column.
func (o *observed) decide(rows int) {
	o.column = Column{Name: o.name}
	switch {
	case o.mixed != "":
		o.ignored = o.mixed
	case !core.Readable(o.name):
		o.ignored = "its name is empty or has blanks around it"
	case o.values == 0, o.values == o.nothing:
		o.ignored = "it has no value"
	case o.lists && (o.numbers || o.booleans || !o.fits(Sequence)):
		o.ignored = "it holds lists among other values"
	case o.lists:
		o.sequences()
	case o.fits(Boolean):
		o.column.Kind = Boolean
	case o.booleans:
		o.ignored = "it holds true and false among other values"
	case o.serial(rows):
		o.ignored = "differs in every row"
	case o.fits(Numeric):
		o.measure()
	case o.fits(Time):
		o.column.Kind = Time
	case o.fits(Sequence) && !o.numbers && o.length > 1:
		o.sequences()
	case o.strays > 0 && o.strays*fewStrays <= min(o.values, mostStrays) &&
		(o.words == nil || len(o.words) > fewNumbers):
		o.ignored = fmt.Sprintf("holds numbers and %d else, such as %.40q; if that is a missing value, draft again with --missing", o.strays, o.stray)
	case o.text():
		o.column.Kind, o.column.Length, o.column.Buckets, o.column.Words, o.column.Characters = Text, 64,
			20_000, 2, 4
		if o.numbers {
			o.ignored = "it holds numbers among texts"
		}
	case o.words != nil && len(o.words) <= core.MaxCategories &&
		(o.blanks > 0 || o.digits < o.values || len(o.words) <= fewIDs):
		o.classify()
	default:
		o.identify()
	}
}

// serial reports whether the column only distinguishes rows, like a serial number.
func (o *observed) serial(rows int) bool {
	if o.values < rows || rows < fewRows || o.fits(Time) {
		return false
	}
	if o.fits(Numeric) {
		return o.whole && o.rising
	}
	return o.unique && o.blanks == 0 && !o.long
}

// text reports whether the values are sentences.
func (o *observed) text() bool {
	different := o.words == nil || len(o.words)*shareOfWords > o.values
	return o.long || different && o.blanks >= (sentence-1)*o.values
}

var idName = regexp.MustCompile(`(^|[^a-z])([iI][dD]|[nN][rRoO]|[nN]umber)$|[a-z]I[dD]$`)

// measure makes the column numeric, or an id if its name suggests one.
func (o *observed) measure() {
	if o.whole && o.low >= 1 && o.high <= core.MaxID && idName.MatchString(o.name) {
		o.column.Kind, o.column.Min, o.column.Max = ID, 1, min(max(roundUp(o.high), 2), core.MaxID)
		return
	}
	o.column.Kind = Numeric
	o.column.Min, o.column.Max = roomyRange(o.low, o.high)
}

func (o *observed) sequences() {
	o.column.Kind = Sequence
	o.column.Length, o.column.Max = int(min(roundUp(float64(o.length)), core.MaxLength)),
		min(roundUp(o.topID), core.MaxID)
}

func (o *observed) classify() {
	o.column.Kind, o.column.Categories = Category, o.sorted()
	for _, word := range o.column.Categories {
		if isMissingWord(word) {
			o.note = fmt.Sprintf("is %s a missing value? Then draft again with --missing %s", word, word)
		}
	}
}

// identify makes words ids: a list if they are few, or else hashed.
func (o *observed) identify() {
	if o.words == nil || len(o.words) > maxListed || len(o.words) < 2 {
		o.hash()
		return
	}
	o.column.Kind, o.column.Min, o.column.Max, o.column.Categories = ID, 1, float64(len(o.words)),
		o.sorted()
}

// shorten replaces listed ids by hashed ones.
func (o *observed) shorten() {
	if o.column.Kind == ID && len(o.column.Categories) > 0 {
		o.hash()
	}
}

func (o *observed) hash() {
	different := o.values
	if o.words != nil {
		different = len(o.words)
	}
	most := min(max(roundUp(float64(idsForOne*different)), hashedLeast), mostIDs)
	o.column = Column{Name: o.name, Kind: ID, Hashed: true, Min: 1, Max: most}
}

// sorted returns the words, sorted so that numbers in them are in numeric order.
func (o *observed) sorted() []string { return slices.SortedFunc(maps.Keys(o.words), byNumber) }

// plain reports whether a classifier without embeddings can learn from the column.
func (o *observed) plain() bool {
	return o.ignored == "" && slices.Contains([]Kind{Numeric, Boolean, Category}, o.column.Kind)
}

// missing is the number of rows without a value of the column's kind.
func (o *observed) missing(rows int) int {
	if o.column.Kind == Category || o.column.Hashed || len(o.column.Categories) > 0 {
		return rows - o.values
	}
	return rows - o.values + o.nothing
}

// couldBePredicted reports whether the column has classes or ids, with more than one distinct value
// and none missing.
func (o *observed) couldBePredicted(rows int) bool {
	return o.ignored == "" && slices.Contains([]Kind{Boolean, Category, ID}, o.column.Kind) &&
		o.missing(rows) == 0 && len(o.words) > 1
}

// classes reports whether there are so few distinct numbers that they may be classes.
func (o *observed) classes() bool {
	return o.column.Kind == Numeric && o.whole && len(o.words) > 1 && len(o.words) <= fewNumbers
}

// answers reports whether the column has at most two words, of which this is one.
func (o *observed) answers(word string) bool {
	_, has := o.words[word]
	return has && len(o.words) <= 2 && !o.numbers && !o.booleans && o.mixed == ""
}

// predicted turns the column into one that can be the label.
func (o *observed) predicted(rows int, d *Draft) {
	positive := o.fields.how.Positive != "" && o.answers(core.Composed(o.fields.how.Positive))
	switch {
	case positive:
		o.column, o.ignored, o.note = Column{Name: o.name, Kind: Boolean}, "", ""
	case o.classes():
		o.column = Column{Name: o.name}
		o.classify()
		o.note = "numbers are taken for classes"
	case o.column.Hashed: // predictions must name the original ids
		o.column = Column{Name: o.name, Kind: ID, Min: 1, Max: float64(len(o.words)),
			Categories: o.sorted()}
	}
	if words := o.column.Categories; o.column.Kind == Category && len(words) == 2 {
		o.note = fmt.Sprintf("with --positive %.40q here and at the import it is true or false, which a release wants", words[0])
	}
	if n := o.missing(rows); n > 0 {
		o.note = fmt.Sprintf("%d rows have none; choir data import --skip-bad %d leaves them out", n, n)
	}
	o.column.Required = true
}

// roomyRange returns a range of round numbers that includes the values with some margin.
func roomyRange(low, high float64) (from, to float64) {
	if low >= 0 && high <= 1 {
		return 0, 1
	}
	span := cmp.Or(high-low, math.Abs(high))
	step := math.Pow(10, math.Floor(math.Log10(span)))
	from = math.Floor((low-roomForMore*span)/step) * step
	if low >= 0 && low <= span {
		from = 0
	}
	to = math.Ceil((high+roomForMore*span)/step) * step
	return min(round(from), low), max(round(to), high)
}

// round removes the digits that multiplying by a power of ten adds.
func round(x float64) float64 {
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', 12, 64), 64)
	return x + 0 // avoids -0
}

// roundUp rounds up to 1, 2, 5, 10, 20 and so on.
func roundUp(x float64) float64 {
	for step := 1.; ; step *= 10 {
		for _, n := range []float64{1, 2, 5} {
			if n*step >= x {
				return n * step
			}
		}
	}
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
