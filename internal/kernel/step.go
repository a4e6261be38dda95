package kernel

// MomentumStep configures Momentum. Nesterov's variant differs only in FromV and FromG.
type MomentumStep struct {
	Keep  float32 // fraction of the velocity that is kept (the momentum)
	Decay float32 // weight decay, added to the gradient
	// FromV is the coefficient of the velocity in the weight update. For classical momentum, it is
	// the learning rate. For Nesterov momentum, it is the learning rate times the momentum (Keep).
	FromV float32
	// FromG multiplies the gradient in the weight update. It is the learning rate for Nesterov
	// momentum, and 0 otherwise.
	FromG float32
}

// Momentum performs one step of SGD with momentum. It modifies only the weights w and the velocity
// v. For each element it computes:
//
//	g' = g + Decay·w
//	v  = Keep·v + g'
//	w -= FromV·v + FromG·g'
func Momentum(w, v, g []float32, s MomentumStep) {
	for lo, hi := range blocks(len(w)) {
		active.momentum(w[lo:hi], v[lo:hi], g[lo:hi], s.Keep, s.Decay, s.FromV, s.FromG)
	}
}

// AdaptiveStep configures Adaptive for several optimisers:
//
//	            KeepM  AddM  KeepV  AddV  Rate         Root         Shrink
//	Adam        β1     1-β1  β2     1-β2  η/(1-β1^t)   1/√(1-β2^t)  1
//	AdamW       β1     1-β1  β2     1-β2  η/(1-β1^t)   1/√(1-β2^t)  1-η·decay
//	RMSprop     0      1     ρ      1-ρ   η            1            1
//	Adagrad     0      1     1      1     η            1            1
type AdaptiveStep struct {
	KeepM, AddM float32 // coefficients of the first moment
	KeepV, AddV float32 // coefficients of the second moment
	Rate        float32
	Root        float32 // factor for the square root of the second moment (bias correction)
	Epsilon     float32
	Shrink      float32 // factor for the weights (decoupled weight decay)
}

// Adaptive performs one step of an adaptive optimiser such as Adam. For each element it computes:
//
//	m = KeepM·m + AddM·g
//	v = KeepV·v + AddV·g²
//	w = Shrink·w - Rate·m/(Root·√v + Epsilon)
//
// Only w, m and v are modified. If KeepM is 0 and AddM is 1, m may alias g.
func Adaptive(w, m, v, g []float32, s AdaptiveStep) {
	for lo, hi := range blocks(len(w)) {
		active.adaptive(w[lo:hi], m[lo:hi], v[lo:hi], g[lo:hi], s)
	}
}
