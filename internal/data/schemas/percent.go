package schemas

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// PercentSign is the unit that CutUnit returns for a percentage.
const PercentSign = "%"

// MaxFraction is the largest Column.Max that a draft gives a column of fractions from 0 to 1.
const MaxFraction = 2

// IsPercentage reports whether a cell is a number with a per cent sign.
func IsPercentage(text string) bool {
	if !strings.ContainsAny(text, "%％") {
		return false
	}
	_, unit := CutUnit(strings.TrimSpace(text))
	return unit == PercentSign
}

// Scaled returns the value of an amount in column c. The number and the result are in Go syntax.
func Scaled(c *Column, number, unit string) string {
	var x float64
	if !c.Percent || unit != PercentSign || ParseNumber(number, &x) != nil {
		return number
	}
	// Shift the decimal exponent, so that 1.1% equals 0.011. A division would be off in the last bit.
	digits, power, _ := strings.Cut(strconv.FormatFloat(x, 'e', -1, 64), "e")
	n, _ := strconv.Atoi(power) // x is finite, because the number ends in a digit
	return digits + "e" + strconv.Itoa(n-2)
}

// MinImplausible returns the smallest plain number that is more likely a percentage without its
// sign than a fraction, beside fractions up to `top`.
func MinImplausible(top float64) float64 {
	const overWhole = 1.5
	if top < overWhole {
		return max(overWhole, 2*top)
	}
	return 10 * top
}

// checkScale is for a request's number x that lies outside the column's range. It returns an error
// if x seems to be a hundred times too large, so that clamping it would give a wrong prediction.
func (c *Column) checkScale(text string, x float64) error {
	top := max(math.Abs(c.Min), math.Abs(c.Max))
	switch marked := IsPercentage(text); {
	case c.Percent && !marked && math.Abs(x) >= min(MinImplausible(top), 10*top):
		return fmt.Errorf("%v without a %% sign is %v%%, far outside [%v, %v]; if it is a percentage, "+
			"write %[1]v%%", x, RoundDigits(100*x), c.Min, c.Max)
	case !c.Percent && marked && top <= MaxFraction && math.Abs(x) >= 2*top:
		return UnscaledError(c, text)
	}
	return nil
}

// UnscaledError returns the error for a percentage that is too large for a column without
// Column.Percent. The schema does not say whether such a column holds fractions or small
// percentages, so the advice covers both.
func UnscaledError(c *Column, text string) error {
	number, _ := CutUnit(strings.TrimSpace(text))
	return fmt.Errorf("%s is a percentage and is read as %s, but the model expects values up to %v; "+
		"omit the %% sign, and divide by 100 only if the training data had fractions", Quoted(text),
		number, c.Max)
}

// OtherScale returns the name of a column in which only one of two schemas reads 50% as 0.5, or "".
func OtherScale(a, b *Schema) string {
	for _, c := range a.Columns {
		if k := b.column(c.Name); k >= 0 && c.Kind == b.Columns[k].Kind && c.Percent != b.Columns[k].Percent {
			return c.Name
		}
	}
	return ""
}
