package validate

import (
	"math"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Unprinted stands for the text of a typed number, whose value is passed beside it. It starts like
// a number, and is not valid UTF-8.
const Unprinted = "0\xff"

// Printed returns the text of a field whose value is x. x is NaN if the field is no typed number.
func Printed(field string, x float64) string {
	if field != Unprinted || math.IsNaN(x) {
		return field
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

func allDigits(text string) bool {
	for i := range len(text) {
		if !isDigit(text[i]) {
			return false
		}
	}
	return true
}

// parseLenient parses a cell as a number before the column's type is known. It returns the number
// and its count of decimal places. It is fast and lenient, because the value is only compared and
// never stored.
//
// `comma` resolves ambiguous numbers such as 1.249. If it is true, the decimal separator is a
// comma, and a point separates thousands.
func parseLenient(text string, comma bool) (x float64, decimals int, ok bool) {
	if text == "" {
		return 0, 0, false
	}
	sign := 1.0
	if !isDigit(text[0]) || !isDigit(text[len(text)-1]) {
		if text, sign = stripUnit(text); text == "" {
			return 0, 0, false
		}
	}
	var digits uint64
	var mark byte // the last comma or point
	marks, dropped, sure := 0, 0, false
	for i := range len(text) {
		switch b := text[i]; {
		case isDigit(b) && digits < 1e18:
			digits, decimals = 10*digits+uint64(b-'0'), decimals+1
		case isDigit(b):
			dropped++
		case b == '.' || b == ',':
			sure = marks > 0 && b != mark
			mark, marks, decimals = b, marks+1, 0
		case b != ' ' && b != '\'' && (b < utf8.RuneSelf || i+4 > len(text)):
			return 0, 0, false
		}
	}
	// Text such as 31.12.2026 repeats a separator but does not end in a group of three digits. It
	// is probably a date, not a number.
	if marks > 1 && !sure && decimals != 3 {
		return 0, 0, false
	}
	if marks == 0 || !sure && decimals == 3 && (marks > 1 || comma != (mark == ',')) {
		return sign * float64(digits) * math.Pow10(dropped), 0, true
	}
	return sign * float64(digits) / math.Pow10(decimals), decimals, true
}

// parseShort is a fast path for common, unambiguous numbers: digits with an optional decimal
// separator that cannot be a thousands separator. The last bit of the result may be inexact.
func parseShort(text string) (x float64, ok bool) {
	n, digits := len(text), int64(0)
	if n == 0 || n > keptDigits {
		return 0, false
	}
	mark := n - 1
	for i := range n {
		if b := text[i] - '0'; b <= 9 {
			digits = 10*digits + int64(b)
		} else if mark < n-1 || i == n-1 || i == n-4 || text[i] != '.' && text[i] != ',' {
			return 0, false
		} else {
			mark = i
		}
	}
	return float64(digits) * tenths[(n-1-mark)&15], true
}

var tenths = [16]float64{1, 1e-1, 1e-2, 1e-3, 1e-4, 1e-5, 1e-6, 1e-7, 1e-8, 1e-9, 1e-10, 1e-11,
	1e-12, 1e-13, 1e-14, 1e-15}

// stripUnit removes spaces, sign and unit from an amount. It returns "" if text is not an amount.
func stripUnit(text string) (digits string, sign float64) {
	if len(text) > 40 {
		return "", 0
	}
	from, to := 0, len(text)
	for from < to && !isDigit(text[from]) {
		from++
	}
	for from < to && !isDigit(text[to-1]) {
		to--
	}
	if from == to {
		return "", 0
	}
	if before := text[:from]; before == "." || before == "-." {
		from--
	}
	sign = float64(signOf(-oneIf(strings.ContainsAny(text[:from], "-("))))
	for _, around := range []string{text[:from], text[to:]} {
		unit := strings.Trim(around, " +-()")
		code := len(unit) == 3 && strings.ToUpper(unit) == unit && strings.Contains(around, " ")
		last, _ := utf8.DecodeLastRuneInString(unit)
		if unit != "" && !code && !unicode.Is(unicode.Sc, last) &&
			!strings.Contains(" % 元 円 원 kr zł Kč Rs Rs. ", " "+unit+" ") {
			return "", 0
		}
	}
	return text[from:to], sign
}
