package schemas

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"choir.example/internal/encoding/jsonvalue"
)

// fromDigits reads a JSON number that may not fit exactly in a float64. In a column of string ids,
// categories or keys, it reads the number as text, so that no digits are lost.
func (c *Column) fromDigits(n json.Number, into []float64) error {
	if x, ok := jsonvalue.Number(string(n)).(float64); ok {
		return c.fromFloat(x, into)
	}
	if c.named() || c.Kind == Category || c.Kind == Key || c.isCondition() {
		return c.read(string(n), into)
	}
	x, err := n.Float64()
	if err != nil {
		return fmt.Errorf("%s does not fit in a 64-bit number", Quoted(string(n)))
	}
	return c.fromFloat(x, into)
}

var errRounded = errors.New("may have lost digits as a floating-point number; pass it as an " +
	"integer or a string")

// nameOf formats a number as a string id or category. It returns an error if the number may have
// been rounded.
func nameOf(x float64) (string, error) {
	if jsonvalue.IsInexactInteger(x) {
		return "", fmt.Errorf("%v %w", x, errRounded)
	}
	return strconv.FormatFloat(x, 'f', -1, 64), nil
}

// floatForm matches integers that pandas or a spreadsheet wrote as floats: 77.0, 1.23457E+18.
var floatForm = regexp.MustCompile(`^-?\d+\.(0+|\d+[eE]\+\d+)$`)

// WrittenAsFloat reports whether text is an integer in floating-point notation, such as 77.0 or
// 1.23457E+18.
func WrittenAsFloat(text string) bool {
	return strings.Contains(text, ".") && floatForm.MatchString(text)
}

// withoutPoint strips an all-zero fraction, turning "77.0" into "77". It returns false if text has
// no such fraction.
func withoutPoint(text string) (string, bool) {
	whole, rest, found := strings.Cut(text, ".")
	return whole, found && strings.Trim(rest, "0") == "" && WrittenAsFloat(text)
}

// WithoutFraction strips an all-zero fraction, turning "77.0" and "77,0" into "77". It returns any
// other text unchanged, including "77,000", whose comma may separate thousands.
func WithoutFraction(text string) string {
	if !strings.HasSuffix(text, "0") {
		return text
	}
	if whole, ok := withoutPoint(text); ok {
		return whole
	}
	whole, zeros, found := strings.Cut(text, ",")
	if found && !AmbiguousID(text) && strings.Trim(zeros, "0") == "" && IsInteger(whole) {
		return whole
	}
	return text
}
