package parse

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// numberParser reads the numbers of one column of a file.
type numberParser struct {
	form string // the number format, such as dialects.NumbersComma; empty if unknown
	own  bool   // true if the column has a format of its own
	seen int    // count of numbers with a decimal separator
	// threeDigits counts the numbers whose decimal separator could also be a thousands separator,
	// as in 1.249.
	threeDigits int
	example     string // the first ambiguous number in the column, such as 1.249
	unit        string // the first currency or per cent sign in the column
	percent     bool   // true if any number had a per cent sign
}

// tens lists the powers of ten up to 1e15. A float64 represents each of them exactly.
var tens = [...]float64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13,
	1e14, 1e15}

// maxShort is the number of digits that a float64 always holds exactly.
const maxShort = len(tens) - 1

// parseShortNumber parses a number of up to 15 digits with at most one point. Most numbers in data
// files have this form. It is many times as fast as strconv.ParseFloat and gives the same result,
// because it only divides one exact float64 by another.
func parseShortNumber(text string) (x float64, ok bool) {
	if len(text) > maxShort+1 {
		return 0, false
	}
	point, whole := -1, int64(0)
	for i := range len(text) {
		if digit := text[i] - '0'; digit <= 9 {
			whole = 10*whole + int64(digit)
		} else if text[i] == '.' && point < 0 {
			point = i
		} else {
			return 0, false
		}
	}
	if point < 0 {
		return float64(whole), len(text) > 0 && len(text) <= maxShort
	}
	return float64(whole) / tens[len(text)-1-point], len(text) > 1
}

// plainValue parses a number below 1e15 as programs write it: an optional minus, and digits with at
// most one point before the last. It returns NaN for any other text.
func plainValue(text string) float64 {
	const maxLength = len("0.00000012345678901234567")
	if text == "" || !IsDigit(text[len(text)-1]) {
		return math.NaN()
	}
	// A branch on the sign would often be mispredicted.
	var minus uint64
	if text[0] == '-' {
		minus = 1
	}
	text = text[minus:]
	x, ok := parseShortNumber(text)
	if !ok && len(text) > maxShort && len(text) <= maxLength && IsPlainNumber(text) &&
		strings.Contains(text[:maxShort+1], ".") {
		ok = schemas.ParseNumber(text, &x) == nil
	}
	if !ok {
		return math.NaN()
	}
	return math.Float64frombits(math.Float64bits(x) | minus<<63)
}

// IsPlainNumber reports whether a text consists of digits and at most one point.
func IsPlainNumber(text string) bool {
	points := 0
	for i := range len(text) {
		if text[i] == '.' {
			points++
		} else if !IsDigit(text[i]) {
			return false
		}
	}
	return points <= 1
}

// amount converts a number with an optional currency or per cent sign to Go syntax, in the scale of
// column c. It returns an error if the number is ambiguous.
func (n *numberParser) amount(c *schemas.Column, text string) (string, error) {
	number, unit := schemas.CutUnit(text)
	if unit == "" {
		return n.plain(text)
	}
	n.unit = cmp.Or(n.unit, unit)
	// In an amount such as $1,249, the comma must be a thousands separator. This holds for all
	// currencies below, because none is written with three decimal places or with a decimal comma.
	if n.form == "" && strings.Contains("$£¥₹元円", unit) && inGroups(number, ',') {
		return n.grouped(number)
	}
	n.percent = n.percent || unit == schemas.PercentSign
	number, err := n.plain(number)
	return schemas.Scaled(c, number, unit), err
}

// plain converts a number without a currency or per cent sign to Go syntax. It returns an error if
// the number is ambiguous.
func (n *numberParser) plain(text string) (string, error) {
	text = joinGroups(text)
	point, comma := strings.Count(text, "."), strings.Count(text, ",")
	switch {
	case point == 0 && comma == 0:
		return text, nil
	case point > 0 && comma > 0, point > 1, comma > 1:
		// A number with two or more points or commas is unambiguous.
		return n.grouped(text)
	case n.form == dialects.NumbersGroupedByComma && comma == 1,
		n.form == dialects.NumbersGroupedByPoint && point == 1:
		return n.grouped(text)
	case point == 1 && (n.form == dialects.NumbersComma):
		return "", fmt.Errorf("%s contains a point, but the number format has a decimal comma",
			schemas.Quoted(text))
	case comma == 1 && (n.form == "" || n.form == dialects.NumbersPoint):
		if n.form == "" && inGroups(text, ',') {
			return "", fmt.Errorf("%s could be %s or %s; %w", schemas.Quoted(text),
				strings.Replace(text, ",", "", 1), strings.Replace(text, ",", ".", 1),
				validate.ErrThousands)
		}
		if schemas.ParseNumber(strings.Replace(text, ",", ".", 1), new(float64)) != nil {
			return "", fmt.Errorf("%s is not a number", schemas.Quoted(text))
		}
		return "", fmt.Errorf("%s is not a number; %w", schemas.Quoted(text),
			validate.ErrDecimalComma)
	}
	n.seen++
	if sign := rune(",."[point]); inGroups(text, sign) {
		n.threeDigits++
		if n.example == "" {
			n.example = text
		}
	}
	return strings.Replace(text, ",", ".", 1), nil
}

// grouped converts a number with thousands separators, such as 1,249.5, to Go syntax.
func (n *numberParser) grouped(text string) (string, error) {
	between := ","
	if strings.LastIndex(text, ".") < strings.LastIndex(text, ",") && strings.Contains(text, ".") ||
		strings.Count(text, ".") > 1 ||
		n.form == dialects.NumbersGroupedByPoint && strings.Count(text, ",") == 0 {
		between = "."
	}
	if form := n.form; form != "" && (form == dialects.NumbersGroupedByPoint ||
		form == dialects.NumbersComma) != (between == ".") {
		return "", fmt.Errorf("%s does not match the number format %s",
			schemas.Quoted(text), form)
	}
	decimal := map[string]string{",": ".", ".": ","}[between]
	whole, part, _ := strings.Cut(text, decimal)
	if !inGroups(whole, rune(between[0])) || strings.Contains(part, between) ||
		strings.Contains(part, decimal) {
		return "", fmt.Errorf("%s is not a number", schemas.Quoted(text))
	}
	whole = strings.ReplaceAll(whole, between, "")
	if part == "" {
		return whole, nil
	}
	return whole + "." + part, nil
}

// inGroups reports whether text looks like an integer that uses the given rune as a thousands
// separator: one to three digits that do not start with 0, followed by groups of exactly three
// digits.
func inGroups(text string, between rune) bool {
	groups := 0
	for g := range strings.SplitSeq(strings.TrimLeft(text, "+-"), string(between)) {
		if groups > 0 && len(g) != 3 || groups == 0 && (len(g) < 1 || len(g) > 3 || g[0] == '0') ||
			strings.ContainsFunc(g, func(r rune) bool { return r < '0' || r > '9' }) {
			return false
		}
		groups++
	}
	return groups > 1
}

// joinGroups removes unambiguous thousands separators: spaces of any width, and apostrophes.
func joinGroups(text string) string {
	if !strings.ContainsAny(text, " '’\u00a0\u202f\u2009") {
		return text
	}
	whole, end := text, ""
	if i := strings.IndexAny(text, ".,"); i >= 0 {
		whole, end = text[:i], text[i:]
	}
	for _, between := range " '’\u00a0\u202f\u2009" {
		if inGroups(whole, between) {
			return strings.ReplaceAll(whole, string(between), "") + end
		}
	}
	return text
}

// thousandsWarning returns a warning if every decimal separator in the column could be a thousands
// separator, or "" otherwise. Call it after the last row.
func (n *numberParser) thousandsWarning() string {
	if n.own || n.threeDigits == 0 || n.threeDigits < n.seen {
		return ""
	}
	return fmt.Sprintf("all %d numbers with a decimal separator have exactly three digits after it, "+
		"as in %s", n.seen, schemas.Quoted(n.example))
}
