package validate

// RateIncreased reports whether k of n new values are far more than known of the past ones were: at
// least twice their share, and more than chance explains. It is the test by which a file's numbers
// are compared with earlier rows, for any kind of odd value. Counts that cannot be give false.
func RateIncreased(k, n, known, past int64) bool {
	if k < 1 || k > n || known < 0 || known >= past {
		return false
	}
	// Rows are not independent, so a great many prove no more than these.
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
