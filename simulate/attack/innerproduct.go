package attack

// innerProduct is an attack that makes the aggregate point away from the honest updates. It sends
// the mean of the honest updates multiplied by -Scale, so the adversary must know all honest
// updates. See Xie et al. 2020, "Fall of Empires: Breaking Byzantine-tolerant SGD by Inner Product
// Manipulation", §4.
//
// A small Scale defeats aggregation rules that select updates close to each other. If f of n nodes
// are Byzantine, a Scale above (n-f)/f reverses the direction of the mean.
type innerProduct struct {
	Honest
	Scale float64 // factor for the negated mean (ε in the paper); Settings.Build uses 0.1 by default
}

// Forge implements Attack.
func (a innerProduct) Forge(r *Round) {
	if len(r.Honest) == 0 {
		return
	}
	mean := meanOf(r.Honest)
	for k := range mean {
		mean[k] *= -a.Scale
	}
	r.sendAll(mean)
}
