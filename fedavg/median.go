package fedavg

// CoordinateMedian computes the median of each coordinate (Yin et al. 2018, "Byzantine-Robust
// Distributed Learning: Towards Optimal Statistical Rates", Algorithm 1, option I). For an even
// number of values, it uses the mean of the two middle values. Weights are ignored.
type CoordinateMedian struct {
	F int // how many Byzantine nodes to tolerate (fewer than half of the nodes); 0 if unspecified
}

// Check implements Rule.
func (r CoordinateMedian) Check(updates int) error {
	return checkMinUpdates("median", r.F, updates, majority)
}

// Needs implements Rule.
func (CoordinateMedian) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (CoordinateMedian) Combine(c *Combination) error {
	n := len(c.Vectors)
	c.meanOfRanks((n-1)/2, n/2+1)
	return nil
}
