package kernel

// LSTMGrad is the backward step of an LSTM's cell, c = f·lastC + i·g and h = o·tanh(c), for one
// example of at most 2^16 units. gates holds i, o, f and g, and receives the gradients of their
// sums. dc holds the gradient of c from the next step, and receives that of lastC. In the first
// step lastC is nil, and dc is of no use afterwards. dh is the gradient of h. It may be
// overwritten, as may spare. All slices but gates have one value for each unit.
func LSTMGrad(gates, tanhC, lastC, dh, dc, spare []float32) {
	h := len(dc)
	in, out, forget, g := gates[:h], gates[h:2*h], gates[2*h:3*h], gates[3*h:4*h]
	tanhC, dh, spare = tanhC[:h], dh[:h], spare[:h]
	if active.lstmGrad != nil && lastC != nil {
		active.lstmGrad(in, out, forget, g, tanhC, lastC[:h], dh, dc)
		return
	}
	mulActivationGrad(spare, dh, tanhC, out, Sigmoid)
	mulActivationGrad(dh, dh, out, tanhC, Tanh)
	copy(out, spare)
	Add(dc, dc, dh)
	mulActivationGrad(spare, dc, g, in, Sigmoid)
	mulActivationGrad(dh, dc, in, g, Tanh)
	copy(in, spare)
	copy(g, dh)
	if lastC == nil {
		clear(forget)
		return
	}
	mulActivationGrad(spare, dc, lastC, forget, Sigmoid)
	Multiply(dc, dc, forget)
	copy(forget, spare)
}

// mulActivationGrad writes x·y times the derivative of the activation whose result is a.
func mulActivationGrad(dst, x, y, a []float32, act Activation) {
	Multiply(dst, x, y)
	ActivationGrad(dst, a, act)
}
