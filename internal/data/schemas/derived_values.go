package schemas

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file converts the cell of a derived column to its value. Files, feedback and prediction
// requests all use it. Each derivation also accepts its own result, so that a row can be written as
// text and read again.

// IsDerived reports whether a column sets OneOf, Filled, Duration or Since.
func IsDerived(c *Column) bool { return c.isCondition() || c.Duration != "" }

// SameDerivation reports whether two columns convert their cells in the same way.
func SameDerivation(a, b *Column) bool {
	return sameQuestion(a, b) && a.Filled == b.Filled && a.Duration == b.Duration &&
		a.Since == b.Since
}

// Needs reports whether column c can be read only together with the column `other`, which is then
// the time column or the group column.
func Needs(c, other *Column) bool { return c.Since == other.Name || c.Inherit && other.Group }

// isCondition reports whether the column is a boolean that tests its cell.
func (c *Column) isCondition() bool { return c.OneOf != nil || c.Filled }

// IsEmptyCell reports whether a trimmed cell of column c is empty, or has a marker such as NULL
// that means the same. Markers are ordinary values in categories, texts and string ids.
func IsEmptyCell(c *Column, text string) bool {
	switch {
	case IsUnknown(c, text):
		return false
	case text == "", IsPending(c, text), c.Remarks && IsRemark(text), IsMissingError(c, text):
		return true
	case c.OneOf != nil:
		return isEmptyStatus(text) && !Declares(c, text)
	case IsDerived(c):
		return IsBlank(text)
	}
	return c.Kind != Text && c.Kind != Category && !c.named() && IsMissingWord(text)
}

// IsBlank reports whether a trimmed cell is empty or has a marker such as NULL, whatever its column.
// Such a cell inherits the value of its group's first line.
func IsBlank(text string) bool {
	// pandas writes a missing date as NaT, and MySQL as zeros.
	return text == "" || IsMissingWord(text) || text == "NaT" || strings.HasPrefix(text, "0000-00-00")
}

// IsOneOf reports whether c.OneOf lists a value, regardless of case, spacing and letter width.
func IsOneOf(c *Column, text string) bool { return Lists(c.OneOf, text) }

// Lists reports whether a list has a value, regardless of case, spacing and letter width.
func Lists(values []string, text string) bool {
	if len(values) == 0 {
		return false
	}
	if slices.Contains(values, text) {
		return true
	}
	folded := func(word string) string { return WithoutFraction(Folded(Narrow(word))) }
	text = folded(text)
	return slices.ContainsFunc(values, func(word string) bool { return folded(word) == text })
}

// listsBooleans reports whether c lists true or false. Both words are then raw cells, and
// cannot stand for the column's result.
func (c *Column) listsBooleans() bool { return Declares(c, "true") || Declares(c, "false") }

// parseDerived converts a trimmed cell. The dates of a column with Since also need the row's time,
// so Elapsed must have replaced them.
func (c *Column) parseDerived(text string) (float64, error) {
	switch empty := IsEmptyCell(c, text); {
	case c.Filled && !IsPending(c, text):
		return oneIf(IsFilled(c, text)), nil
	case empty:
		return c.missing()
	case slices.Contains(c.NoneOf, text):
		return 0, nil
	case IsOneOf(c, text):
		return 1, nil
	case c.OneOf != nil && c.isResult(text):
		return parseBoolean(text)
	case c.OneOf != nil:
		return 0, nil
	}
	var x float64
	if isNumber(text, &x) {
		return c.number(x)
	}
	if d, ok := ParseDuration(text); ok {
		return c.number(d.Seconds() / DurationUnit(c.Duration).Seconds())
	}
	if c.Since != "" {
		return 0, fmt.Errorf("%s is neither a time such as 2026-03-04 05:06 nor a number of %s",
			Quoted(text), c.Duration)
	}
	return 0, fmt.Errorf("%s is neither a number of %s nor a duration such as 26:48:40, 3 days or "+
		"P1DT2H, without months or years", Quoted(text), c.Duration)
}

// IsFilled reports whether a trimmed cell makes a column with Filled true.
func IsFilled(c *Column, text string) bool { return !IsEmptyCell(c, text) && !isFalseOrZero(text) }

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// isFalseOrZero reports whether a cell says that nothing happened, as "no", "$0.00" and "-" do.
func isFalseOrZero(text string) bool {
	if x, err := parseBoolean(text); err == nil {
		return x == 0
	}
	number, _ := CutUnit(text)
	return strings.Trim(number, "0.,:+-") == ""
}

// conditionText returns a cell that a column with OneOf or Filled reads as the given value.
func (c *Column) conditionText(value bool) string {
	switch {
	case !c.listsBooleans():
		return strings.ToUpper(strconv.FormatBool(value))
	case value:
		return c.OneOf[0]
	case c.NoneOf != nil:
		return c.NoneOf[0]
	}
	text := "other"
	for IsOneOf(c, text) {
		text += "_"
	}
	return text
}

// minDateNumber is the smallest number that a column with Since reads as a date, such as 20260304
// or a Unix timestamp. A smaller number is the elapsed time itself.
const minDateNumber = 1e7

// HasElapsedInput reports whether an input of the model is measured from the time column.
func HasElapsedInput(s *Schema) bool {
	return slices.ContainsFunc(s.Columns,
		func(c Column) bool { return c.Since != "" && c.Name != s.Label })
}

// Elapsed converts v, a cell or JSON value of a column with Since. If v is a date, the result is
// the time from `start` to that date in the column's unit, or nil if `start` is missing. Any other
// value is returned unchanged. `start` is the row's value in the time column.
func Elapsed(s *Schema, c *Column, start float64, v any) (any, error) {
	text := strings.TrimSpace((&Values{Mixed: []any{v}}).text(0))
	clock := &s.Columns[s.column(c.Since)]
	var end float64
	var err error
	switch number := isNumber(text, &end); {
	case IsEmptyCell(c, text):
		return nil, nil
	case c.endsOnSerialDate(text, clock.unixSeconds(start)):
		end, err = clock.parseTime(text)
	case number && end >= minDateNumber:
		end = clock.unixSeconds(end)
	case number:
		return v, nil
	default:
		end, err = clock.parseTime(text)
	}
	switch {
	case errors.Is(err, ErrDates):
		return nil, err
	case err != nil: // not a date; the column accepts or rejects it
		return v, nil
	case math.IsNaN(start):
		return nil, nil
	case ClockOnly(text) != (math.Abs(start) < minDateNumber):
		return nil, fmt.Errorf("%s cannot be compared with column %s, because only one of them has a "+
			"date", Quoted(text), c.Since)
	}
	return (end - clock.unixSeconds(start)) / DurationUnit(c.Duration).Seconds(), nil
}

// endsOnSerialDate reports whether a cell of a column with Since is a serial date, and not the
// elapsed time itself. In a unit below days, it must be out of range as a number, and lie within a
// year of the row's time. `start` is that time in Unix seconds.
func (c *Column) endsOnSerialDate(text string, start float64) bool {
	date, ok := SerialDate(text)
	if !ok || c.Duration == "days" {
		return ok
	}
	const year = 366 * 24 * 60 * 60
	end, _ := ReadTime(date, time.UTC) // cannot fail: SerialDate wrote the date
	return float64(digitsValue(text[:len("46113")])) > c.Max &&
		math.Abs(float64(end.Unix())-start) < year
}

// unixSeconds converts a value of a time column, which may be in any unit that TimeOf detects. It
// returns NaN for a number that is too large to be a time.
func (c *Column) unixSeconds(x float64) float64 {
	switch t, unit := TimeOf(x); {
	case unit.SinceEpoch():
		return x / unit.perSecond
	case unit.layout != "":
		return float64(sameClockIn(t, c.Zone).Unix())
	}
	return math.NaN()
}

// elapsedValues applies Elapsed to one input of a prediction request. The rows must already have
// their times. A date in a row without a time is reported to `unseen`, unless that is nil.
func (s *Schema) elapsedValues(c *Column, v *Values, rows []Row, unseen Unseen) (*Values, error) {
	at, _ := s.Place(c.Since)
	out := &Values{Mixed: make([]any, min(len(rows), v.Len()))}
	for k := range out.Mixed {
		var cell any = v.text(k)
		if v.Booleans != nil {
			cell = v.Booleans[k]
		}
		var err error
		if out.Mixed[k], err = Elapsed(s, c, rows[k][at], cell); err != nil {
			return nil, inputError(k, c.Name, err)
		}
		if out.Mixed[k] == nil && unseen != nil && !IsEmptyCell(c, strings.TrimSpace(v.text(k))) {
			unseen(c.Name, k, "a date needs the input "+c.Since+" to be measured from",
				"treated as missing")
		}
	}
	return out, nil
}

// InRow prepares v, a JSON value from feedback, to be read into column k of an existing row. It
// replaces a date by the elapsed time, and rejects an outcome that would silently be misread.
func InRow(s *Schema, k int, row Row, v any) (any, error) {
	c := &s.Columns[k]
	if c.Name == s.Label && (c.OneOf != nil || HasPending(c)) {
		text := Composed(strings.TrimSpace((&Values{Mixed: []any{v}}).text(0)))
		if IsPending(c, text) {
			return nil, fmt.Errorf("%s counts as pending in the table's schema; report the outcome once "+
				"it is known", Quoted(text))
		}
		if c.OneOf != nil && c.NoneOf == nil {
			return v, c.checkOutcome(text)
		}
	}
	if c.Since == "" {
		return v, nil
	}
	at, _ := s.Place(c.Since)
	elapsed, err := Elapsed(s, c, row[at], v)
	switch {
	case errors.Is(err, ErrDates):
		return nil, fmt.Errorf("%w; write the year first, as in 2026-03-14", err)
	case err == nil && elapsed == nil && c.Name == s.Label && math.IsNaN(row[at]):
		return nil, fmt.Errorf("the prediction had no input %s to measure from; give the outcome as a "+
			"number of %s", c.Since, c.Duration)
	}
	return elapsed, err
}

// checkOutcome rejects "yes" and 1 as the outcome for a label such as oneOf: [Returned]. They are
// not listed and would count as false, but the sender probably means true.
func (c *Column) checkOutcome(text string) error {
	alike := func(word string) bool { return IsBoolean(word) || isNumber(word, new(float64)) }
	if text = Folded(text); text != "yes" && text != "1" || slices.ContainsFunc(c.OneOf, alike) {
		return nil
	}
	return fmt.Errorf("%s is ambiguous; give the outcome as true, false or the column's own value, "+
		"such as %s", Quoted(text), Quoted(c.OneOf[0]))
}
