package query

import (
	"math"
	"math/big"
	"strconv"
	"strings"
)

// Queries compute exact sums with fixed-point decimal numbers. A sum is a slice of integers, called
// limbs. Each limb holds nine decimal digits, and the least significant limb comes first.
//
// Each float is converted to its shortest decimal form before it is added, so 0.1 + 0.2 is exactly
// 0.3. Digits below 10^-27 are dropped. Values of maxSummand or more are not added. An extra
// element at the end of the slice counts them instead.
//
// A limb cannot overflow if there are fewer than 2^33 rows. Coordinators accept only values up to
// 2^43 in an update; the `carry` function brings every limb below that limit.
const (
	limbDigits    = 9
	limbBase      = 1e9
	fractionLimbs = 3
	limbs         = 7
	maxSummand    = 1e30
	sumLen        = limbs + 1
)

// addTo adds a finite value to a sum.
func addTo(sum []int64, x float64) {
	// This is a fast path for values with at most 15 digits, including at most six decimal places.
	// Only one decimal number with so few digits can parse to x, so the general code below would
	// find the same digits.
	if n := math.Round(x * 1e6); math.Abs(n) < 1e15 && n/1e6 == x {
		sum[fractionLimbs] += int64(n) / 1e6
		sum[fractionLimbs-1] += int64(n) % 1e6 * 1e3
		return
	}
	if math.Abs(x) >= maxSummand {
		sum[limbs]++
		return
	}
	var buf [32]byte
	digits, place := parseDecimal(strconv.AppendFloat(buf[:0], math.Abs(x), 'e', -1, 64))
	if place += limbDigits * fractionLimbs; place < 0 {
		digits, place = digits/int64(math.Pow10(min(-place, 18))), 0
	}
	sign := int64(math.Copysign(1, x))
	// A float64 has up to 17 significant digits, and each element of `sum` holds nine digits. The
	// value can therefore span up to three elements.
	i, room := place/limbDigits, int64(math.Pow10(limbDigits-place%limbDigits))
	sum[i] += sign * (digits % room) * (limbBase / room)
	for digits /= room; digits > 0; digits /= limbBase {
		i++
		sum[i] += sign * (digits % limbBase)
	}
}

// parseDecimal parses text such as 1.25e+02 into digits × 10^exponent.
func parseDecimal(text []byte) (digits int64, exponent int) {
	i, count := 0, 0
	for ; text[i] != 'e'; i++ {
		if text[i] != '.' {
			digits, count = 10*digits+int64(text[i]-'0'), count+1
		}
	}
	for _, c := range text[i+2:] {
		exponent = 10*exponent + int(c-'0')
	}
	if text[i+1] == '-' {
		exponent = -exponent
	}
	return digits, exponent - count + 1
}

// carry normalises a fixed-point sum by moving the overflow of each nine-digit element (limb) into
// the next. Afterwards, every limb except the highest is smaller than limbBase in magnitude.
func carry(sum []int64) {
	for i := range limbs - 1 {
		sum[i+1] += sum[i] / limbBase
		sum[i] %= limbBase
	}
}

// total returns the value of a sum, or nil if some values were too large to add.
func total(sum []int64) *big.Rat {
	if sum[limbs] != 0 {
		return nil
	}
	base, n := big.NewInt(limbBase), new(big.Int)
	for i := limbs - 1; i >= 0; i-- {
		n.Add(n.Mul(n, base), big.NewInt(sum[i]))
	}
	return new(big.Rat).SetFrac(n, base.Exp(base, big.NewInt(fractionLimbs), nil))
}

// formatExact formats a total with all its digits.
func formatExact(total *big.Rat) string {
	text := total.FloatString(limbDigits * fractionLimbs)
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}
