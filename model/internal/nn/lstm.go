package nn

import "choir.example/model/kernel"

// lstmCell is the long short-term memory with a forget gate (Gers, Schmidhuber and Cummins 2000).
// Its sums, in ONNX's order, are the input gate i, the output gate o, the forget gate f and the
// candidate g:
//
//	c = f·c' + i·g, h = o·tanh(c)
//
// c' is the cell state of the last step. The cell saves c and tanh(c).
var lstmCell = cell{sums: 4, fed: 4, saved: 2, forget: 2, forward: lstmForward,
	backward: lstmBackward}

func newLSTM(l LayerSpec, in [][]int) (layer, error) { return newRecurrent(lstmCell, l, in) }

func lstmForward(s step) {
	h, all := s.units, s.rows*s.units
	memory, tanhC := s.saved[:all], s.saved[all:]
	for i := range s.rows {
		row := s.sums[i*4*h:][:4*h]
		gates, g := row[:3*h], row[3*h:]
		kernel.Activate(gates, gates, kernel.Sigmoid)
		kernel.Activate(g, g, kernel.Tanh)
		c := memory[i*h:][:h]
		kernel.Multiply(c, gates[:h], g)
		if s.lastSaved != nil {
			kernel.AddProduct(c, gates[2*h:], s.lastSaved[i*h:][:h])
		}
	}
	kernel.Activate(tanhC, memory, kernel.Tanh)
	for i := range s.rows {
		kernel.Multiply(s.out[i*h:][:h], s.sums[(i*4+1)*h:][:h], tanhC[i*h:][:h])
	}
}

// lstmBackward replaces the gates by the gradients of their sums, and the carried gradient of c by
// that of the last step's c.
func lstmBackward(s step) {
	h, all := s.units, s.rows*s.units
	// through writes x·y times the derivative of the activation whose result is a.
	through := func(dst, x, y, a []float32, act kernel.Activation) {
		kernel.Multiply(dst, x, y)
		kernel.ActivationGrad(dst, a, act)
	}
	for i := range s.rows {
		row := s.sums[i*4*h:][:4*h]
		in, out, forget, g := row[:h], row[h:2*h], row[2*h:3*h], row[3*h:]
		tanhC, dh, dc := s.saved[all+i*h:][:h], s.dout[i*h:][:h], s.carried[i*h:][:h]
		through(s.spare, dh, tanhC, out, kernel.Sigmoid)
		through(dh, dh, out, tanhC, kernel.Tanh)
		copy(out, s.spare)
		kernel.Add(dc, dc, dh)
		through(s.spare, dc, g, in, kernel.Sigmoid)
		through(dh, dc, in, g, kernel.Tanh)
		copy(in, s.spare)
		copy(g, dh)
		if s.lastSaved == nil {
			clear(forget)
			continue
		}
		through(s.spare, dc, s.lastSaved[i*h:][:h], forget, kernel.Sigmoid)
		kernel.Multiply(dc, dc, forget)
		copy(forget, s.spare)
	}
}
