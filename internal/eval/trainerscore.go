package eval

// MaxScoreCount is the largest count that a trainer may report for one row, such as its number of
// tokens. With the cap on the loss, it bounds what a row adds to an evaluation.
const MaxScoreCount = 4096

// MaxScoredRows is the number of validation rows that a node's trainer scores. A language model
// needs about a minute for them on one core, in every round.
const MaxScoredRows = 256

// IsScore reports whether a trainer's loss sum and count for a row are valid.
func IsScore(sum, count float32) bool {
	return sum >= 0 && sum-sum == 0 && count >= 1 && count <= MaxScoreCount &&
		count == float32(int64(count))
}

// BoundScore caps a row's loss sum at MaxCrossEntropy per count. An invalid score gets the worst
// loss, so that a failure never improves a metric.
func BoundScore(sum, count float32) (float64, int64) {
	if !IsScore(sum, count) {
		return MaxCrossEntropy, 1
	}
	return min(float64(sum), MaxCrossEntropy*float64(count)), int64(count)
}
