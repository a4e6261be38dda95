package infer

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"choir.example/internal/data/readers"
	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// An import reads a file in one pass, so it must reject numbers and dates whose format is
// ambiguous. Schema inference, in contrast, reads all values first. It can therefore often deduce a
// column's format from the values that are unambiguous.

// dateOrders counts the dates that are unambiguously day-first or month-first.
type dateOrders struct{ dayFirst, monthFirst int }

func (s *dateOrders) add(text string) {
	switch order, _ := schemas.DateOrder(text); order {
	case schemas.DatesDayFirst:
		s.dayFirst++
	case schemas.DatesMonthFirst:
		s.monthFirst++
	}
}

// settings returns the format options that the file's values imply. It also reports whether they
// differ from the options with which the file was read.
func (d *drafter) settings() (readers.CSV, bool) {
	var numbers parse.NumberCounts
	var dates dateOrders
	var ambiguities error
	for _, p := range d.columns {
		ambiguities = errors.Join(ambiguities, p.checkAmbiguous())
		if !p.candidate(schemas.Numeric).rejected {
			numbers.Merge(p.numberCounts)
		} else if !p.candidate(schemas.Time).rejected {
			dates.dayFirst += p.orders.dayFirst
			dates.monthFirst += p.orders.monthFirst
		}
	}
	how := d.how
	if (errors.Is(ambiguities, validate.ErrThousands) || errors.Is(ambiguities,
		validate.ErrDecimalComma)) && !how.DecimalComma {
		how.Numbers = cmp.Or(how.Numbers, numbers.Form(d.separator))
	}
	if errors.Is(ambiguities, schemas.ErrDates) {
		how.Dates = cmp.Or(how.Dates, dates.order())
	}
	if d.options.Assume {
		how.Missing = cmp.Or(how.Missing, d.missingWords())
	}
	return how,
		how.Numbers != d.how.Numbers || how.Dates != d.how.Dates || how.Missing != d.how.Missing
}

// order returns the day/month order of the unambiguous dates. It returns "" if there are no such
// dates or they disagree.
func (s *dateOrders) order() string {
	switch {
	case s.dayFirst > 0 && s.monthFirst == 0:
		return schemas.DatesDayFirst
	case s.monthFirst > 0 && s.dayFirst == 0:
		return schemas.DatesMonthFirst
	}
	return ""
}

// gapWords are common missing-value markers in numeric columns.
var gapWords = []string{"?", "-", "--", "—", ".", "unknown", "missing", "n.a.", "k.a.", "无", "未知"}

func isGap(word string) bool { return slices.Contains(gapWords, strings.ToLower(word)) }

// missingWords finds markers such as "?" or "unknown" in columns that are otherwise numeric. It
// returns them as a comma-separated list for readers.CSV.Missing.
func (d *drafter) missingWords() string {
	var all []string
	for _, p := range d.columns {
		s := p.candidate(schemas.Numeric).schema
		isText := func(word string) bool { return !isGap(word) && !p.probe.Accepts(s, word) }
		if p.fits(schemas.Numeric) || p.hasSampled(isText) {
			continue
		}
		values := p.distinct(sampleRows)
		if len(values) <= fewNumbers {
			continue
		}
		all = append(all, slices.DeleteFunc(values, func(word string) bool { return !isGap(word) })...)
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), ",")
}
