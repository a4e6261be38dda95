package acceptance

import "slices"

// sumByGroup returns one loss per group, because the rows of a group are not independent samples.
// The sums are scaled so that their mean equals the mean of the rows' losses.
func sumByGroup(losses []float32, groups []int) []float32 {
	if len(groups) == 0 {
		return losses
	}
	sums := make([]float32, slices.Max(groups)+1)
	scale := float32(len(sums)) / float32(len(losses))
	for i, loss := range losses {
		sums[groups[i]] += loss * scale
	}
	return sums
}
