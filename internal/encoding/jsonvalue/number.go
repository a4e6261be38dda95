// Package jsonvalue reads JSON values without rounding large integers, such as 64-bit ids, and
// appends JSON strings to buffers. A number is a float64, except for an integer from 2^53 on, which
// is a json.Number.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// IsInexactInteger reports whether several integers round to x.
func IsInexactInteger(x float64) bool { return math.Abs(x) >= 1<<53 }

// Number returns the value of a JSON number. One that no float64 holds stays a json.Number.
func Number(text string) any {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil || IsInexactInteger(x) && !strings.ContainsAny(text, ".eE") {
		return json.Number(text)
	}
	return x
}

// MayBeRounded reports whether encoding/json may have rounded an integer in a value or nested list.
func MayBeRounded(v any) bool {
	if list, ok := v.([]any); ok {
		return slices.ContainsFunc(list, MayBeRounded)
	}
	x, _ := v.(float64)
	return IsInexactInteger(x)
}

// Value decodes a JSON value or nested list.
func Value(text []byte) (v any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&v)
	return convertNumbers(v), err
}

// convertNumbers applies Number to all numbers. It writes into lists.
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

// Next decodes the value after a key. d reads text from its start.
func Next(d *json.Decoder, text []byte) (v any, err error) {
	from := d.InputOffset()
	if err := d.Decode(&v); err != nil || !MayBeRounded(v) {
		return v, err
	}
	return Value(bytes.TrimLeft(text[from:d.InputOffset()], ": \t\r\n"))
}
