package model

import "choir.example/internal/job/family"

// Predictor computes a network's outputs. It is safe for concurrent use. After the first
// prediction, sequential calls do not allocate. Concurrent calls use additional workspaces, which
// the garbage collector may free when they are idle.
type Predictor struct{ impl family.Predictor }

// NewPredictor returns a predictor for params, which must hold network.Size() values. The predictor
// retains params but does not modify it.
func NewPredictor(network *Network, params []float32) *Predictor {
	return &Predictor{network.compiled.Predictor(params[:network.Size()])}
}

// NewInt8Predictor returns a predictor for the quantised tensors. It retains the tensors but does
// not modify them.
func NewInt8Predictor(network *Network, tensors []Int8Tensor) *Predictor {
	return &Predictor{network.compiled.Int8Predictor(tensors)}
}

// Predict writes the outputs (logits, scores or regression values) for each example in x to out.
// The length of out determines the number of examples. Predict does not modify x and retains
// neither slice. For an external model, the outputs are NaN unless its trainer responds.
func (p *Predictor) Predict(x, out []float32) { p.impl.Predict(x, out) }
