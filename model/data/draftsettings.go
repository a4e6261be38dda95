package data

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// An import reads a file once, so it refuses a value with two readings. A draft has seen all
// values, and often some of them tell.

// spelling counts the values of a column that show how the file writes numbers and dates.
type spelling struct {
	decimalComma, decimalPoint int // numbers that can have no other decimal sign
	commas, points             int // numbers with that sign anywhere
	dayFirst, monthFirst       int // dates that can have no other order
}

func (s *spelling) seeNumber(text string) {
	if !strings.ContainsAny(text, ".,") {
		return
	}
	text, _ = schemas.CutUnit(text)
	text = joinGroups(text)
	commas, points := strings.Count(text, ","), strings.Count(text, ".")
	s.commas, s.points = s.commas+min(commas, 1), s.points+min(points, 1)
	switch comma := strings.LastIndex(text, ",") > strings.LastIndex(text, "."); {
	case points > 1, comma && commas == 1 && !inGroups(text, ','):
		s.decimalComma++
	case commas > 1, !comma && points == 1 && !inGroups(text, '.'):
		s.decimalPoint++
	}
}

func (s *spelling) seeDate(text string) {
	switch order, _ := schemas.DateOrder(text); order {
	case DatesDayFirst:
		s.dayFirst++
	case DatesMonthFirst:
		s.monthFirst++
	}
}

// settings returns the settings that the file's values call for, and whether any is new.
func (d *drafting) settings() (CSV, bool) {
	var all spelling
	var doubts error
	for _, o := range d.columns {
		doubts = errors.Join(doubts, o.settled())
		s := o.spelling
		if !o.trial(Numeric).out {
			all.decimalComma += s.decimalComma
			all.decimalPoint += s.decimalPoint
			all.commas, all.points = all.commas+s.commas, all.points+s.points
		} else if !o.trial(Time).out {
			all.dayFirst, all.monthFirst = all.dayFirst+s.dayFirst, all.monthFirst+s.monthFirst
		}
	}
	how := d.how
	if (errors.Is(doubts, ErrThousands) || errors.Is(doubts, ErrDecimalComma)) && !how.DecimalComma {
		how.Numbers = cmp.Or(how.Numbers, all.numbers(d.comma))
	}
	if errors.Is(doubts, ErrDates) {
		how.Dates = cmp.Or(how.Dates, all.dates())
	}
	if d.want.Assume {
		how.Missing = cmp.Or(how.Missing, d.gaps())
	}
	return how,
		how.Numbers != d.how.Numbers || how.Dates != d.how.Dates || how.Missing != d.how.Missing
}

// numbers returns the form of numbers in a file with this separator; empty if it does not show.
func (s *spelling) numbers(separator rune) string {
	switch {
	case s.decimalComma > 0 && s.decimalPoint > 0:
		return ""
	case s.decimalComma > 0 && s.points > 0:
		return NumbersGroupedByPoint
	case s.decimalComma > 0:
		return NumbersComma
	case s.decimalPoint > 0 && s.commas == 0:
		return NumbersPoint
	case s.decimalPoint > 0, separator == ',' && s.commas >= leastEvidence:
		// Where decimals have a comma, files are separated by semicolons.
		return NumbersGroupedByComma
	}
	return ""
}

func (s *spelling) dates() string {
	switch {
	case s.dayFirst > 0 && s.monthFirst == 0:
		return DatesDayFirst
	case s.monthFirst > 0 && s.dayFirst == 0:
		return DatesMonthFirst
	}
	return ""
}

// gapWords are what people write among numbers when they have none.
var gapWords = []string{"?", "-", "--", "—", ".", "unknown", "missing", "n.a.", "k.a.", "无", "未知"}

func isGap(word string) bool { return slices.Contains(gapWords, strings.ToLower(word)) }

// gaps returns those that keep a column from being numeric, in the form of CSV.Missing.
func (d *drafting) gaps() string {
	var all []string
	for _, o := range d.columns {
		values, s := o.distinct(sampleRows), o.trial(Numeric).schema
		if o.fits(Numeric) || len(values) <= fewNumbers || slices.ContainsFunc(values,
			func(word string) bool {
				return !isGap(word) && o.fields.read(s, 0, word, make([]float64, 1)) != nil
			}) {
			continue
		}
		all = append(all, slices.DeleteFunc(values, func(word string) bool { return !isGap(word) })...)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}
