package nn

import (
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/kernel"
	"choir.example/model/internal/losses"
)

// CheckBaseRate returns an error if StartAtBaseRate does not support the network's last layer.
func (n *Network) CheckBaseRate() error {
	if last, ok := n.last().layer.(*dense); !ok || last.act != kernel.Identity || last.positions > 1 {
		return errors.New("requires a final dense layer (with no activation)")
	}
	return nil
}

// StartAtBaseRate initialises the last layer so that the network makes the best constant prediction
// for every example. It sets the weights to zero and the biases to that prediction.
//
// A randomly initialised last layer predicts about 50%. If a label is rare, the first steps change
// every weight to lower all predictions, and the few positive examples do not undo this. Lin et al.
// 2017 ("Focal Loss for Dense Object Detection", §3.3) address the same problem by setting only the
// bias. Classes are not reweighted, so probabilities stay calibrated.
func (n *Network) StartAtBaseRate(params []float32, t *schemas.Statistics) {
	last := n.last()
	own := last.paramsOf(params)
	weights, bias := own[:len(own)-last.width], own[len(own)-last.width:]
	// Zero the weights, except those whose input is a zero-initialised embedding. If an embedding
	// and its weights were both zero, neither would get a gradient. Such weights keep their random
	// (Glorot) values, rescaled so that the weights from one embedding to one output have a norm of
	// about 1.
	for i, dim := range n.zeroTables(last.inputs[0]) {
		row := weights[i*last.width:][:last.width]
		if dim == 0 {
			clear(row)
		} else {
			kernel.Scale(row, float32(math.Sqrt(float64(last.widths[0]+last.width)/float64(2*dim))))
		}
	}
	for i, b := range losses.BestConstant(n.spec.Loss, len(bias), t.LabelShares(), t.Rows()) {
		// The last bit of a logarithm depends on the processor. Round the bias so that all machines
		// compute the same initial model.
		bias[i] = float32(math.Round(b*1024) / 1024)
	}
}

// zeroTables returns one number for each output of layer i. If the output comes from a
// zero-initialised embedding, the number is that embedding's dimension. Otherwise it is 0.
func (n *Network) zeroTables(i int) (dims []int) {
	if i < 0 {
		return make([]int, n.Inputs())
	}
	at := &n.nodes[i]
	switch l := n.spec.Layers[i]; {
	case l.Zeros:
		return slices.Repeat([]int{l.Dim}, at.width)
	case l.Kind == "flatten" || l.Kind == "dropout" || l.Kind == "concat" && len(at.output()) == 1:
		for _, from := range at.inputs {
			dims = append(dims, n.zeroTables(from)...)
		}
		return dims
	}
	return make([]int, at.width)
}
