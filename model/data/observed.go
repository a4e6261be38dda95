package data

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	core "choir.example/model/internal/data"
)

// observed holds what is known about a column whose kind is not yet decided.
type observed struct {
	name   string
	fields fields
	trials []trial // kinds that all values so far may have

	values int // number of values that are not missing
	// number of those that are words such as NA, which count as missing unless the column is a
	// category
	nothing int
	words   map[string]struct{} // all distinct ones; nil once there is no more room
	room    int                 // bytes left for words
	unique  bool                // whether no word occurred twice, as far as words are known
	blanks  int                 // number of blanks in all values
	digits  int                 // number of values with a digit
	long    bool                // whether a value is longer than categories may be
	hours   bool                // whether a time is not at midnight
	last    float64             // last number
	low     float64             // least number
	high    float64             // largest number
	whole   bool                // whether all numbers are whole
	rising  bool                // whether each number is larger than the last
	strays  int                 // number of values that are not numbers, up to mostStrays
	stray   string              // the first of them
	length  int                 // largest number of ids in a sequence
	topID   float64             // largest id in any sequence

	numbers, booleans, lists bool   // whether JSON values of these types occurred
	mixed                    string // why it cannot be a column, if so

	column  Column // the decision
	note    string // what a person should look at
	ignored string // why the column is ignored, if so
}

// numericTrial is the index of the numeric trial.
const numericTrial = 1

// trial is a kind that a column may have.
type trial struct {
	schema *Schema
	out    bool  // whether some value does not have this kind
	doubt  error // about the first value with two possible readings
}

const (
	roomOfAll = 32 << 20 // bytes for the words of all columns
	// bytes for the words of one column: a schema with this many can still be read
	roomOfOne   = 512 << 10
	wordCosts   = 16    // bytes for a word beside its text
	longestWord = 200   // bytes in a category
	most        = 1e100 // larger numbers count as words
	mostStrays  = 1000  // largest count of strays
)

func newObserved(name string, how CSV, among int) *observed {
	o := &observed{name: name, words: map[string]struct{}{}, room: min(roomOfOne, roomOfAll/among),
		unique: true, whole: true, rising: true,
		low: math.Inf(1), high: math.Inf(-1), last: math.Inf(-1)}
	for _, c := range []Column{
		{Kind: Boolean}, {Kind: Numeric, Min: -most, Max: most}, {Kind: Time},
		{Kind: Sequence, Length: 1, Max: core.MaxID},
	} {
		o.trials = append(o.trials, trial{schema: &Schema{Columns: []Column{c}, Label: "-"}})
	}
	o.fields = newFields(how, o.trials[0].schema)
	return o
}

// checkName returns an error if a schema could not contain the name.
func checkName(name string) error {
	if !utf8.ValidString(name) {
		return fmt.Errorf("column %s: %w", core.Quoted(name), ErrEncoding)
	}
	return nil
}

// see observes a value.
func (o *observed) see(text string) error {
	text = strings.TrimSpace(text)
	if text == "" || slices.Contains(o.fields.missing, text) {
		return nil
	}
	if !utf8.ValidString(text) {
		return fmt.Errorf("%s: %w", core.Quoted(text), ErrEncoding)
	}
	text = core.Composed(text)
	o.values++
	if isMissingWord(text) {
		o.nothing++
	}
	o.remember(text)
	for i := range o.trials {
		if t := &o.trials[i]; !t.out {
			o.try(t, text)
		}
	}
	if o.strays < mostStrays && !o.fits(Numeric) {
		o.straying(text)
	}
	return nil
}

// straying counts a value that is not a number. It is called only after the first one.
func (o *observed) straying(text string) {
	if code(text) {
		o.strays = mostStrays
	} else if o.fields.read(o.trials[numericTrial].schema, 0, text, make([]float64, 1)) != nil {
		o.strays, o.stray = o.strays+1, cmp.Or(o.stray, text)
	}
}

// remember stores a word as long as there is room.
func (o *observed) remember(text string) {
	o.blanks += strings.Count(text, " ")
	o.long = o.long || len(text) > longestWord
	if strings.ContainsFunc(text, unicode.IsDigit) {
		o.digits++
	}
	if o.words == nil {
		return
	}
	if _, known := o.words[text]; known {
		o.unique = false
		return
	}
	if o.room -= len(text) + wordCosts; o.room < 0 || o.long || len(o.words) == core.MaxNames {
		o.words = nil
		return
	}
	o.words[strings.Clone(text)] = struct{}{}
}

// try reads a value as one kind, in the same way as an import.
func (o *observed) try(t *trial, text string) {
	c := &t.schema.Columns[0]
	into := make([]float64, core.Length(c))
	err := o.fields.read(t.schema, 0, text, into)
	switch {
	case err != nil && doubtful(text, err):
		t.doubt = cmp.Or(t.doubt, err)
	case err != nil:
		t.out = true
	case math.IsNaN(into[0]): // a word for a missing value
	case c.Kind == Numeric:
		t.out = code(text)
		o.number(into[0])
	case c.Kind == Time:
		var x float64
		t.out = core.ParseNumber(text, &x) == nil
		o.hours = o.hours || math.Mod(into[0], 24*60*60) != 0
	case c.Kind == Sequence:
		o.sequence(text)
	}
}

// code reports whether the digits are a code and not a number, such as 01067.
func code(text string) bool { return len(text) > 1 && text[0] == '0' && digit(text[1]) }

// doubtful reports whether an error is about a value with two possible readings, or with one that
// must be confirmed.
func doubtful(text string, err error) bool {
	number := strings.Trim(text, "0123456789.,+-") == ""
	return errors.Is(err, ErrDates) || number &&
		(errors.Is(err, ErrThousands) || errors.Is(err, ErrDecimalComma))
}

func (o *observed) number(x float64) {
	o.low, o.high = min(o.low, x), max(o.high, x)
	o.whole = o.whole && x == math.Trunc(x)
	o.rising = o.rising && x > o.last
	o.last = x
}

func (o *observed) sequence(text string) {
	ids := strings.Fields(text)
	o.length = max(o.length, len(ids))
	for _, id := range ids {
		var x float64
		if core.ParseNumber(id, &x) == nil {
			o.topID = max(o.topID, x)
		}
	}
}

// fits reports whether all values have a kind.
func (o *observed) fits(kind Kind) bool {
	return slices.ContainsFunc(o.trials,
		func(t trial) bool { return t.schema.Columns[0].Kind == kind && !t.out && t.doubt == nil })
}

// settled returns an error if the column has no kind until a person says how its values are
// written.
func (o *observed) settled() error {
	if o.fits(Boolean) && !o.lists {
		return nil
	}
	if o.fits(Numeric) {
		if doubt := o.fields.numbers[0].doubt(); doubt != "" && o.fields.doubting &&
			o.fields.how.Numbers == "" && !o.fields.how.DecimalComma {
			return fmt.Errorf("%s: %w", doubt, ErrThousands)
		}
		return nil
	}
	for _, t := range o.trials {
		if !t.out && t.doubt != nil {
			return t.doubt
		}
	}
	return nil
}
