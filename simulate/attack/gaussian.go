package attack

// gaussian is an attack that sends noise. Every coordinate is drawn from a zero-mean normal
// distribution, independently for each Byzantine node (Blanchard et al. 2017, "Machine Learning
// with Adversaries", §5.1, which uses a standard deviation of 200). The adversary needs no
// knowledge of the data or updates.
type gaussian struct {
	Honest
	// Deviation is the standard deviation of the noise, in the same unit as the model's parameters.
	// Settings.Build uses 1 by default.
	Deviation float64
}

// Forge implements Attack.
func (a gaussian) Forge(r *Round) {
	for i := range r.Sent {
		noise := make([]float64, len(r.Own[i]))
		for k := range noise {
			noise[k] = a.Deviation / r.Step * r.Rand.NormFloat64()
		}
		r.Sent[i] = noise
	}
}
