package nn

import "choir.example/internal/kernel"

// rnnCell is the cell of a simple recurrent network (Elman 1990). Its new state is the tanh of a
// weighted sum of the input and the previous state.
var rnnCell = cell{sums: 1, inputGates: 1, forgetGate: -1, forward: rnnForward,
	backward: rnnBackward}

func newRNN(l LayerSpec, in [][]int) (layer, error) { return newRecurrent(rnnCell, l, in) }

func rnnForward(s step) { kernel.Activate(s.out, s.gates, kernel.Tanh) }

func rnnBackward(s step) {
	copy(s.gates, s.dout)
	kernel.ActivationGrad(s.gates, s.out, kernel.Tanh)
}
