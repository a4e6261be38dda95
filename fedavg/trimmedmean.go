package fedavg

// trimmedMean drops the F smallest and the F largest values of each coordinate, and takes the mean
// of the rest (Yin et al. 2018, Algorithm 1, option II, with β = F/n). Weights are ignored.
type trimmedMean struct {
	F int // number of Byzantine nodes to tolerate; less than half of all nodes
}

// Check implements Rule.
func (r trimmedMean) Check(updates int) error {
	return checkMinUpdates("trimmed-mean", r.F, updates, majority)
}

// Needs implements Rule.
func (trimmedMean) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r trimmedMean) Combine(c *Combination) error {
	c.meanOfRanks(r.F, len(c.Vectors)-r.F)
	return nil
}
