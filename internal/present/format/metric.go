package format

import (
	"math"
	"strconv"
)

// Metric formats a model metric, such as an AUC or a loss. It normally uses three decimals (0.822).
// A value below 0.01 in magnitude keeps two significant digits (0.0069), so only zero is printed as
// 0.000. Values of 100 or more have one decimal, and values of 1000 or more have none. Extreme
// values use an exponent.
func Metric(v float64) string { return metric(v, 0) }

// SignedMetric is like Metric but also prints a plus sign, for gains. Zero has no sign.
func SignedMetric(v float64) string {
	if v > 0 && !math.IsInf(v, 1) {
		return "+" + Metric(v)
	}
	return Metric(v)
}

// MetricPair formats two metrics that a message compares. If they are unequal but Metric would
// print the same number for both, it adds digits until the numbers differ.
func MetricPair(a, b float64) (string, string) {
	parse := func(text string) float64 {
		// Parsing cannot fail, because the text always comes from the metric function.
		v, _ := strconv.ParseFloat(text, 64)
		return v
	}
	for extra := 0; ; extra++ {
		x, y := metric(a, extra), metric(b, extra)
		if a == b || parse(x) != parse(y) {
			return x, y
		}
	}
}

// metric is like the exported function Metric, but prints `extra` additional digits.
func metric(v float64, extra int) string {
	decimals := 3
	switch size := math.Abs(v); {
	case size == 0:
		v = 0 // turns -0 into 0, so that no minus sign is printed
	case size < 1e-6 || size >= 1e12:
		return strconv.FormatFloat(v, 'e', 1+extra, 64)
	case size < 0.01:
		// Add decimals until two significant digits are shown. The first limit is 0.00995 rather
		// than 0.01, because values between the two round to 0.010 and need no extra decimal.
		for limit := 0.00995; size < limit; limit /= 10 {
			decimals++
		}
	case size >= 999.95:
		decimals = 0
	case size >= 99.9995:
		decimals = 1
	}
	return strconv.FormatFloat(v, 'f', decimals+extra, 64)
}
