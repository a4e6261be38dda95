package fedavg

// normBound clips each vector to a maximum norm and averages the results (Sun et al. 2019, "Can You
// Really Backdoor Federated Learning?", §4). The paper uses a fixed norm; here a norm of 0 selects
// the median of the vectors' norms. A Byzantine node keeps some influence, but no more than an
// honest node. Weights are ignored.
type normBound struct {
	F    int     // number of Byzantine nodes to tolerate (under half of the nodes); 0 if unspecified
	Norm float64 // maximum norm, in grid units; 0 selects the median norm
}

// Check implements Rule.
func (r normBound) Check(updates int) error {
	return checkMinUpdates("norm-bound", r.F, updates, majority)
}

// Needs implements Rule.
func (normBound) Needs() RuleNeeds { return RuleNeeds{} }

// Combine implements Rule.
func (r normBound) Combine(c *Combination) error {
	norms := make([]float64, len(c.Vectors))
	for i := range norms {
		norms[i] = c.norm(i)
	}
	shares := clipFactors(norms, c.onGrid(r.Norm))
	for i := range shares {
		shares[i] /= float64(len(shares))
	}
	c.addWeighted(shares)
	return nil
}
