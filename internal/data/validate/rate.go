package validate

// RateIncreased reports whether unusual values have become far more frequent. The new rate is k/n,
// and the earlier rate is `known`/`past`.
//
// The new rate must be at least twice the earlier rate, and the difference must be statistically
// significant. Jumps in a column's scale are detected with the same significance test.
// RateIncreased returns false for impossible counts, such as k > n.
func RateIncreased(k, n, known, past int64) bool {
	if k < 1 || k > n || known < 0 || known >= past {
		return false
	}
	// The significance test assumes independent samples, but rows are not independent. Scale very
	// large counts down to this limit, so that the test does not overstate the evidence.
	const limit = 1 << 20
	fewer := func(part, all int64) (int, int) {
		scale := min(1, limit/float64(all))
		return int(float64(part) * scale), int(float64(all) * scale)
	}
	outliers, all := fewer(k, n)
	outliersBefore, before := fewer(known, past)
	return float64(k)/float64(n) >= 2*float64(known)/float64(past) &&
		surprise(outliers, all, outliersBefore, before) > minSurprise
}
