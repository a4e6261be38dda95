package nn

import (
	"choir.example/internal/config/setting"
	"choir.example/internal/kernel"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/onnx"
)

// dropout is a layer that zeroes a random fraction of its values during training, and scales up the
// others so that the mean stays the same (Srivastava et al. 2014, §10). At prediction time it
// passes its input through unchanged.
type dropout struct {
	stateless
	shape []int
	rate  float64
}

func newDropout(l LayerSpec, in [][]int) (layer, error) {
	if !(l.Rate > 0 && l.Rate < 1) {
		return nil, setting.Errorf("rate", " is %v; expected a value above 0 and below 1", l.Rate)
	}
	return dropout{shape: in[0], rate: l.Rate}, nil
}

func (d dropout) output() []int         { return d.shape }
func (d dropout) flops() int64          { return int64(flat.NumElements(d.shape)) }
func (d dropout) scratch(batch int) int { return batch * flat.NumElements(d.shape) }

func (d dropout) forward(p *pass) {
	size := p.n * flat.NumElements(d.shape)
	if !p.train {
		copy(p.out[:size], p.in[0])
		return
	}
	mask, kept := p.scratch[:size], float32(1/(1-d.rate))
	for i := range mask {
		mask[i] = 0
		if p.rng.Float64() >= d.rate {
			mask[i] = kept
		}
	}
	kernel.Multiply(p.out[:size], p.in[0][:size], mask)
}

func (d dropout) backward(p *pass) {
	size := p.n * flat.NumElements(d.shape)
	if p.train {
		kernel.Multiply(p.dout[:size], p.dout[:size], p.scratch[:size])
	}
	p.giveInput(0, p.dout[:size])
}

// onnx adds no operators, because dropout is disabled at prediction time.
func (d dropout) onnx(_ *onnx.Graph, in []onnx.Value) onnx.Value { return in[0] }
