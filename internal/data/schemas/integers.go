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

// fromDigits reads a number that a float64 may not hold. A name keeps all its digits.
func (c *Column) fromDigits(n json.Number, into []float64) error {
	if x, ok := jsonvalue.Number(string(n)).(float64); ok {
		return c.fromFloat(x, into)
	}
	if c.named() || c.Kind == Category || c.Kind == Key {
		return c.read(string(n), into)
	}
	x, err := n.Float64()
	if err != nil {
		return fmt.Errorf("%s is not a number of 64 bits", Quoted(string(n)))
	}
	return c.fromFloat(x, into)
}

var errRounded = errors.New("may have lost digits as a float; give it as an integer or a text")

// nameOf returns the id or category that a number stands for.
func nameOf(x float64) (string, error) {
	if jsonvalue.IsInexactInteger(x) {
		return "", fmt.Errorf("%v %w", x, errRounded)
	}
	return strconv.FormatFloat(x, 'f', -1, 64), nil
}

// floatForm matches integers that pandas or a spreadsheet wrote as floats: 77.0, 1.23457E+18.
var floatForm = regexp.MustCompile(`^-?\d+\.(0+|\d+[eE]\+\d+)$`)

// WrittenAsFloat reports whether a text has that form.
func WrittenAsFloat(text string) bool {
	return strings.Contains(text, ".") && floatForm.MatchString(text)
}

// withoutPoint returns 77 for 77.0. It reports false for other forms.
func withoutPoint(text string) (string, bool) {
	whole, rest, _ := strings.Cut(text, ".")
	return whole, WrittenAsFloat(text) && strings.Trim(rest, "0") == ""
}

// WithoutPoint returns 77 for 77.0, and any other text as it is.
func WithoutPoint(text string) string {
	if whole, ok := withoutPoint(text); ok {
		return whole
	}
	return text
}
