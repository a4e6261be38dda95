package kernel

// LSTMGrad computes the backward step of an LSTM cell, c = f·lastC + i·g and h = o·tanh(c), for one
// example with at most 2^16 units.
//
//   - `gates` holds i, o, f and g. They are replaced by the gradients of their pre-activations.
//   - `dc` holds the gradient of c from the next time step. It is replaced by the gradient of
//     lastC.
//   - `dh` holds the gradient of h. Both `dh` and `spare` may be overwritten.
//
// For the first time step, lastC is nil and `dc` is undefined on return. Every slice except `gates`
// has one value per unit.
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

// mulActivationGrad sets dst to x·y times the derivative of act, where a is the activation's
// output.
func mulActivationGrad(dst, x, y, a []float32, act Activation) {
	Multiply(dst, x, y)
	ActivationGrad(dst, a, act)
}
