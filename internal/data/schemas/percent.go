package schemas

import (
	"fmt"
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

// CheckPercentage returns an error if a column of fractions without Column.Percent has read a
// percentage as x, which is then a hundred times too large.
func CheckPercentage(c *Column, text string, x float64) error {
	if c.Percent || c.Max > MaxFraction || x < c.Max {
		return nil
	}
	return fmt.Errorf("%s is a percentage, but the column lacks percent: true and expects values up "+
		"to %v; write 10%% as 0.1", Quoted(text), c.Max)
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
