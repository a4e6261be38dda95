// Package jsonvalue decodes JSON values without rounding large integers, such as 64-bit ids, and
// appends JSON strings to buffers. Numbers are decoded as float64, except that integers of
// magnitude 2^53 or more are decoded as json.Number.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// IsInexactInteger reports whether x is so large that more than one integer rounds to it.
func IsInexactInteger(x float64) bool { return math.Abs(x) >= 1<<53 }

// Number parses a JSON number as a float64. It returns a json.Number instead if the number is out
// of range, or is an integer that a float64 might round.
func Number(text string) any {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || IsInexactInteger(x) && !strings.ContainsAny(text, ".eE") {
		return json.Number(text)
	}
	return x
}

// MayBeRounded reports whether v, a value or nested list decoded by encoding/json, may contain a
// rounded integer.
func MayBeRounded(v any) bool {
	if list, ok := v.([]any); ok {
		return slices.ContainsFunc(list, MayBeRounded)
	}
	x, _ := v.(float64)
	return IsInexactInteger(x)
}

// Value decodes a JSON value, which may be a nested list, without rounding large integers.
func Value(text []byte) (v any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&v)
	return convertNumbers(v), err
}

// convertNumbers applies Number to every number in v. It modifies lists in place.
func convertNumbers(v any) any {
	switch v := v.(type) {
	case json.Number:
		return Number(string(v))
	case []any:
		for i := range v {
			v[i] = convertNumbers(v[i])
		}
	}
	return v
}

// Next decodes the value that follows an object key, without rounding large integers. `text` must
// be the complete JSON input that the decoder is reading.
func Next(d *json.Decoder, text []byte) (v any, err error) {
	from := d.InputOffset()
	if err := d.Decode(&v); err != nil || !MayBeRounded(v) {
		return v, err
	}
	return Value(bytes.TrimLeft(text[from:d.InputOffset()], ": \t\r\n"))
}
