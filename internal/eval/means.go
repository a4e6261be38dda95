package eval

// CompareMeans builds a Comparison from two mean losses, for callers that have no per-row losses.
// stdErr is the standard error of their difference, and n the number of independent observations
// behind it.
func CompareMeans(reference, candidate, stdErr float64, n int64) Comparison {
	count, gain := float64(n), reference-candidate
	deviance := stdErr * stdErr * count * (count - 1)
	return Comparison{Reference: count * reference, Candidate: count * candidate,
		Gain: Sample{Count: n, Sum: count * gain, Squares: count*gain*gain + deviance}}
}
