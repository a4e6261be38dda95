package fedavg

// NormBound takes the mean of the vectors after shortening each to a norm (Sun et al. 2019, "Can
// You Really Backdoor Federated Learning?", §4). The paper expects a fixed norm; here 0 stands for
// the median of the vectors' norms. A liar keeps some influence, but no more than an honest node.
// Weights are ignored.
type NormBound struct {
	F    int     // number of liars to withstand, fewer than half; 0 if not given
	Norm float64 // on the grid; 0 for the median
}

// Check implements Rule.
func (r NormBound) Check(updates int) error {
	return checkMinUpdates("norm-bound", r.F, updates, majority)
}

// Needs implements Rule.
func (NormBound) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r NormBound) Combine(c *Combination) error {
	norms := make([]float64, len(c.Vectors))
	for i, v := range c.Vectors {
		norms[i] = norm(v)
	}
	shares := clipFactors(norms, c.onGrid(r.Norm))
	for i := range shares {
		shares[i] /= float64(len(shares))
	}
	addWeighted(c.Vectors, shares, c.Out)
	return nil
}
