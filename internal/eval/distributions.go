package eval

import (
	"math"

	"gonum.org/v1/gonum/mathext"
)

// Student's t distribution is computed from gonum's incomplete beta function, as in gonum's
// stat/distuv. Importing stat/distuv would make every program that imports package model compile
// gonum's linear algebra packages.

// studentTail returns P(T > t) for t ≥ 0, with df degrees of freedom.
func studentTail(t, df float64) float64 {
	return mathext.RegIncBeta(df/2, .5, df/(df+t*t)) / 2
}

// StudentCritical returns the two-sided critical value: the t for which P(|T| ≤ t) = confidence.
func StudentCritical(confidence, df float64) float64 {
	x := mathext.InvRegIncBeta(df/2, .5, 1-confidence)
	return math.Sqrt(df * (1 - x) / x)
}

// normalTail returns P(Z > z).
func normalTail(z float64) float64 { return math.Erfc(z/math.Sqrt2) / 2 }
