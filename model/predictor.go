package model

import "choir.example/internal/job/family"

// Predictor computes a network's outputs. It is safe for concurrent use. After the first prediction
// a single caller at a time causes no allocation. Concurrent callers use additional workspaces,
// which the garbage collector may free when idle.
type Predictor struct{ impl family.Predictor }

// NewPredictor returns a predictor for params, as many as the network's Size. It keeps params and
// only reads them.
func NewPredictor(network *Network, params []float32) *Predictor {
	return &Predictor{network.compiled.Predictor(params[:network.Size()])}
}

// NewInt8Predictor returns a predictor for the quantised tensors, which it keeps and only reads.
func NewInt8Predictor(network *Network, tensors []Int8Tensor) *Predictor {
	return &Predictor{network.compiled.Int8Predictor(tensors)}
}

// Predict writes the outputs of each example of x to out: logits, scores or real numbers. The
// length of out determines the number of examples. It does not change x and keeps neither slice.
// The outputs of an external model are NaN unless its trainer answers.
func (p *Predictor) Predict(x, out []float32) { p.impl.Predict(x, out) }
