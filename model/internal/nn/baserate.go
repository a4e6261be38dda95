package nn

import (
	"errors"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model/internal/losses"
	"choir.example/model/kernel"
)

// CheckBaseRate returns an error unless StartAtBaseRate can set the network's answers.
func (n *Network) CheckBaseRate() error {
	if last, ok := n.last().layer.(*dense); !ok || last.act != kernel.Identity || last.positions > 1 {
		return errors.New("needs a dense last layer without activation")
	}
	return nil
}

// StartAtBaseRate changes the last layer so that the network gives every example the best answer
// that ignores the inputs. Its weights become zero and its biases that answer.
//
// A random last layer answers about 50 %. If a label is rare, the first steps push all answers down
// through every weight, and the few positives do not undo that (Lin et al. 2017, "Focal Loss for
// Dense Object Detection", §3.3, set the bias alone). No class is weighted, so probabilities stay
// calibrated.
func (n *Network) StartAtBaseRate(params []float32, t *schemas.Statistics) {
	last := n.last()
	own := last.paramsOf(params)
	weights, bias := own[:len(own)-last.width], own[len(own)-last.width:]
	// Embeddings that start as zeros keep their weights, or neither side would get a gradient. They
	// are scaled from Glorot's bound to a length of about 1 for each embedding and output.
	for i, dim := range n.zeroTables(last.inputs[0]) {
		row := weights[i*last.width:][:last.width]
		if dim == 0 {
			clear(row)
		} else {
			kernel.Scale(row, float32(math.Sqrt(float64(last.widths[0]+last.width)/float64(2*dim))))
		}
	}
	for i, b := range losses.BestConstant(n.spec.Loss, len(bias), t.LabelShares(), t.Rows()) {
		bias[i] = float32(math.Round(b*1024) / 1024) // logarithms differ in the last bit by processor
	}
}

// zeroTables has a number for each output of node i: the length of the embedding that it is a part
// of, if that starts as zeros, and otherwise 0.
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
