package attack

// InnerProduct sends the negative mean of the honest updates, times Scale, so that the combined
// update points away from theirs (Xie et al. 2020, "Fall of Empires: Breaking Byzantine-tolerant
// SGD by Inner Product Manipulation", §4). The adversary knows all honest updates. A small scale
// defeats rules that choose updates close to each other; a scale above (n-f)/f reverses the mean.
type InnerProduct struct {
	Honest
	Scale float64 // ε; usually 0.1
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
