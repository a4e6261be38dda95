package attack

// InnerProduct is an attack that sends the negated mean of the honest updates, multiplied by Scale,
// so that the aggregate points away from the honest direction (Xie et al. 2020, "Fall of Empires:
// Breaking Byzantine-tolerant SGD by Inner Product Manipulation", §4). The adversary knows all
// honest updates. A small scale defeats rules that select updates close to each other. With f
// Byzantine nodes among n, a scale above (n-f)/f reverses the mean.
type InnerProduct struct {
	Honest
	Scale float64 // factor for the negated mean (ε in the paper); Settings.Build uses 0.1 by default
}

// Forge implements Attack.
func (a InnerProduct) Forge(r *Round) {
	if len(r.Honest) == 0 {
		return
	}
	mean := meanOf(r.Honest)
	for k := range mean {
		mean[k] *= -a.Scale
	}
	r.sendAll(mean)
}
