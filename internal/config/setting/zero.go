package setting

import "math"

// NoDefault is the `usual` tag of a float field for which an explicit 0 differs from an absent key.
// Such a 0 is stored as ExplicitZero.
const NoDefault = "unset"

// ExplicitZero returns the value that represents a 0 written by the user. It is negative zero, so
// it equals 0 in comparisons and arithmetic, and the field remains a plain float64.
func ExplicitZero() float64 { return math.Copysign(0, -1) }

// IsExplicitZero reports whether x is ExplicitZero rather than the zero value of an absent key.
func IsExplicitZero(x float64) bool { return x == 0 && math.Signbit(x) }

// ExplicitZeroInt is stored for a 0 that the user writes for an int field with the tag
// `zero:"explicit"`, whose zero value selects the default. No valid setting is that low.
const ExplicitZeroInt = math.MinInt32

// Negligible is stored for a 0 that the user writes for a float field with the tag `zero:"valid"`.
// It does not select the field's default, in this or any earlier release. It has the effect of 0,
// because it and its square root both round to 0 in float32.
const Negligible = 1e-100
