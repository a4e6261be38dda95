package nn

import (
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/losses"
	"choir.example/model/kernel"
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
	// Do not zero the weights that read zero-initialised embeddings: if both were zero, neither
	// would get a gradient. Instead, rescale these weights from their Glorot initialisation, so
	// that the weights between one embedding and one output have a norm of about 1.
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

// zeroTables finds the outputs of layer i that come from a zero-initialised embedding. It returns
// one number per output: the dimension of that embedding, or 0 for all other outputs.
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
