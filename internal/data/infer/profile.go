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

// observed holds what is known about a column whose kind is not yet decided.
type observed struct {
	name     string
	header   coltype.Header
	zone     string // that the file has noted for its times
	offsets  offsets
	probe    *parse.Probe
	unit     string // of pooled columns, whose numbers have lost it: that of the first file
	sampler  *sampler
	sample   []string // its values in the sample's rows; empty if missing
	spelling parse.NumberCounts
	dates    dateOrders
	trials   []trial // kinds that all values so far may have

	watch  validate.Column
	raised []validate.Doubt // by the reader of the file
	line   *int             // of the present row

	values int // number of values that are not missing
	// number of those that are words such as NA, which count as missing unless the column is a
	// category
	nothing  int
	words    map[string]int // how often each occurred; nil once there is no more room
	room     int            // bytes left for words
	unique   bool           // whether no word occurred twice, as far as words are known
	runes    int            // number of characters in all values
	blanks   int            // number of blanks in all values
	unspaced int            // number of their letters in scripts without blanks
	digits   int            // number of values with a digit
	runs     int            // number of values that equal the one before
	before   string         // that one
	long     bool           // whether a value is longer than categories may be
	clock    bool           // whether a time has no date
	bare     bool           // whether all numbers are only digits and a point
	last     float64        // last number
	low      float64        // least number
	high     float64        // largest number
	whole    bool           // whether all numbers are whole
	rising   bool           // whether each number is larger than the last
	falls    bool           // whether some number is smaller than the last
	strays   int            // number of values that are not numbers, up to mostStrays
	stray    string         // the first of them
	length   int            // largest number of ids in a sequence
	topID    float64        // largest id in any sequence

	numbers, booleans, lists bool   // whether JSON values of these types occurred
	rounded                  bool   // whether a JSON number may have lost digits
	mixed                    string // why it cannot be a column, if so

	column   schemas.Column  // the decision
	note     string          // what a person should look at
	ignored  string          // why the column is ignored, if so
	spare    bool            // whether it could be included all the same
	oneDay   bool            // whether it holds one date, which is that of its rows
	personal string          // what personal values it holds, if any
	private  map[string]bool // words that only one person has
	withheld bool            // whether some of its values are personal
	nodes    bool            // whether it says which node holds the row
	owner    bool            // whether the caller has named it as the owner

	// In the file of a chain: all its values, and the number of the present row.
	tape *tape
	row  *int
	// For the rows of all files together: the same column in a file where it is personal, and
	// whether it differs in every row of each file.
	personalIn *observed
	serials    bool
}

// trial is a kind that a column may have.
type trial struct {
	schema *schemas.Schema
	out    bool  // whether some value does not have this kind
	doubt  error // about the first value with two possible readings
}

const (
	roomOfAll = 32 << 20 // bytes for the words of all columns
	// bytes for the words of one column: a schema with this many can still be read
	roomOfOne   = 2 << 20
	wordCosts   = 16    // bytes for a word beside its text
	longestWord = 200   // bytes in a category
	most        = 1e100 // larger numbers count as words
	mostStrays  = 1000  // largest count of strays
)

func newObserved(name string, probe *parse.Probe, among int, s *sampler) *observed {
	o := &observed{name: name, header: coltype.Of(name), probe: probe, sampler: s,
		words: map[string]int{},
		room:  min(roomOfOne, roomOfAll/among), unique: true, whole: true, rising: true, bare: true,
		line: new(int), low: math.Inf(1), high: math.Inf(-1), last: math.Inf(-1),
		offsets: offsets{}}
	for _, c := range []schemas.Column{
		{Kind: schemas.Boolean}, {Kind: schemas.Numeric, Min: -most, Max: most}, {Kind: schemas.Time},
		{Kind: schemas.Sequence, Length: 1, Max: schemas.MaxID},
	} {
		o.trials = append(o.trials, trial{schema: &schemas.Schema{Columns: []schemas.Column{c}, Label: "-"}})
	}
	return o
}

// see observes a value.
func (o *observed) see(text string) error {
	text = strings.TrimSpace(text)
	if text == "" || o.probe.IsMissing(text) {
		return nil
	}
	if !utf8.ValidString(text) {
		return fmt.Errorf("%s: %w", schemas.Quoted(text), validate.ErrEncoding)
	}
	text = schemas.Composed(text)
	if o.tape != nil {
		o.tape.put(*o.row, text)
	}
	o.values++
	if schemas.IsMissingWord(text) {
		o.nothing++
	}
	o.watch.ID(*o.line, text)
	o.count(text)
	o.remember(text)
	o.keep(text)
	for i := range o.trials {
		if t := &o.trials[i]; !t.out {
			o.try(t, text)
		}
	}
	if o.strays < mostStrays && !o.fits(schemas.Numeric) {
		o.straying(text)
	}
	return nil
}

// straying counts a value that is not a number. It is called only after the first one.
func (o *observed) straying(text string) {
	if code(text) {
		o.strays = mostStrays
	} else if o.probe.Read(o.trial(schemas.Numeric).schema, text, make([]float64, 1)) != nil {
		o.strays, o.stray = o.strays+1, cmp.Or(o.stray, text)
	}
}

// count notes what a value is made of.
func (o *observed) count(text string) {
	o.blanks += strings.Count(text, " ")
	o.long = o.long || len(text) > longestWord
	if strings.ContainsFunc(text, unicode.IsDigit) {
		o.digits++
	}
	for _, r := range text {
		o.runes++
		if coltype.Unspaced(r) {
			o.unspaced++
		}
	}
	if text == o.before {
		o.runs++
	}
	o.before = text
}

// remember stores a word as long as there is room.
func (o *observed) remember(text string) {
	if o.words == nil {
		return
	}
	if n := o.words[text]; n > 0 {
		// an assignment replaces the key, which must not hold on to its whole row
		o.words[strings.Clone(text)], o.unique = n+1, false
		return
	}
	if o.room -= len(text) + wordCosts; o.room < 0 || o.long || len(o.words) == schemas.MaxNames {
		o.words = nil
		return
	}
	o.words[strings.Clone(text)] = 1
}

// try reads a value as one kind, in the same way as an import.
func (o *observed) try(t *trial, text string) {
	c := &t.schema.Columns[0]
	into := make([]float64, schemas.Length(c))
	err := o.probe.Read(t.schema, text, into)
	if c.Kind == schemas.Numeric {
		o.spelling.Add(text)
	} else if c.Kind == schemas.Time && (err != nil || o.probe.DateOrder() != "") {
		o.dates.add(text)
	}
	switch {
	case err != nil && o.probe.IsAmbiguous(text, err):
		t.doubt = cmp.Or(t.doubt, err)
	case err != nil:
		t.out = true
	case math.IsNaN(into[0]): // a word for a missing value
	case c.Kind == schemas.Boolean: // ja is also a language, so only other files' words make it a boolean
		t.out = strings.EqualFold(text, "ja") || strings.EqualFold(text, "nein")
	case c.Kind == schemas.Numeric:
		t.out = code(text)
		o.bare = o.bare && parse.IsPlainNumber(text)
		o.number(into[0])
		o.watch.Amount(*o.line, text, schemas.CutUnit)
		o.watch.Number(*o.line, into[0])
	case c.Kind == schemas.Time:
		var x float64
		t.out = schemas.ParseNumber(text, &x) == nil
		o.clock = o.clock || schemas.ClockOnly(text)
		o.offsets.see(o.probe.YearFirst(text))
	case c.Kind == schemas.Sequence:
		o.sequence(text)
	}
}

// code reports whether the digits are a code and not a number, such as 01067.
func code(text string) bool { return len(text) > 1 && text[0] == '0' && parse.IsDigit(text[1]) }

func (o *observed) number(x float64) {
	o.low, o.high = min(o.low, x), max(o.high, x)
	o.whole = o.whole && x == math.Trunc(x)
	o.rising = o.rising && x > o.last
	o.falls = o.falls || x < o.last
	o.last = x
}

func (o *observed) sequence(text string) {
	ids := strings.Fields(text)
	o.length = max(o.length, len(ids))
	for _, id := range ids {
		var x float64
		if schemas.ParseNumber(id, &x) == nil {
			o.topID = max(o.topID, x)
		}
	}
}

// trial returns the trial of a kind that has one.
func (o *observed) trial(kind schemas.Kind) *trial {
	return &o.trials[slices.IndexFunc(o.trials,
		func(t trial) bool { return t.schema.Columns[0].Kind == kind })]
}

// fits reports whether all values have a kind.
func (o *observed) fits(kind schemas.Kind) bool {
	t := o.trial(kind)
	return !t.out && t.doubt == nil
}

// units reports whether numbers have a currency or a per cent sign.
func (o *observed) units() bool { return o.unit != "" || o.probe.Unit() != "" }

// settled returns an error if the column has no kind until a person says how its values are
// written.
func (o *observed) settled() error {
	if o.fits(schemas.Boolean) && !o.lists {
		return nil
	}
	if o.fits(schemas.Numeric) {
		return o.probe.CheckThousands()
	}
	for _, t := range o.trials {
		if !t.out && t.doubt != nil {
			return t.doubt
		}
	}
	return nil
}
