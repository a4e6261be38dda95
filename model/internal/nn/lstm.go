package nn

import "choir.example/internal/kernel"

// lstmCell is the LSTM cell with a forget gate (Gers, Schmidhuber and Cummins 2000). It computes
// the input gate i, the output gate o, the forget gate f and the candidate g, and stores them in
// that order, as ONNX does. With c' as the previous cell state, the new cell state c and the output
// h are:
//
//	c = f·c' + i·g, h = o·tanh(c)
//
// The cell saves c and tanh(c) for the backward pass.
var lstmCell = cell{sums: 4, inputGates: 4, saved: 2, forgetGate: 2, forward: lstmForward,
	backward: lstmBackward}

func newLSTM(l LayerSpec, in [][]int) (layer, error) { return newRecurrent(lstmCell, l, in) }

func lstmForward(s step) {
	h, all := s.units, s.rows*s.units
	memory, tanhC := s.saved[:all], s.saved[all:]
	for i := range s.rows {
		row := s.gates[i*4*h:][:4*h]
		gates, g := row[:3*h], row[3*h:]
		kernel.Activate(gates, gates, kernel.Sigmoid)
		kernel.Activate(g, g, kernel.Tanh)
		c := memory[i*h:][:h]
		kernel.Multiply(c, gates[:h], g)
		if s.prevSaved != nil {
			kernel.AddProduct(c, gates[2*h:], s.prevSaved[i*h:][:h])
		}
	}
	kernel.Activate(tanhC, memory, kernel.Tanh)
	for i := range s.rows {
		kernel.Multiply(s.out[i*h:][:h], s.gates[(i*4+1)*h:][:h], tanhC[i*h:][:h])
	}
}

// lstmBackward replaces the gates with the gradients of their pre-activation sums. It also replaces
// the gradient of the cell state c with the gradient of the previous step's cell state.
func lstmBackward(s step) {
	h, all := s.units, s.rows*s.units
	for i := range s.rows {
		var lastC []float32
		if s.prevSaved != nil {
			lastC = s.prevSaved[i*h:]
		}
		kernel.LSTMGrad(s.gates[i*4*h:], s.saved[all+i*h:], lastC, s.dout[i*h:], s.savedGrad[i*h:][:h],
			s.scratch)
	}
}
