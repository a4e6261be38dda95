package model

import (
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/family"
	"choir.example/model/internal/families"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/losses"
	"choir.example/model/internal/nn"
)

// Network is a compiled architecture of any family: a neural network, co-occurrence counts, or an
// external model. Its shapes fit, and every parameter has a place in one flat slice, layer by
// layer, each layer's tensors in a fixed order. It is immutable and may be shared.
type Network struct {
	compiled *families.Compiled
	trained  *Network // see Trained
	frozen   int      // see Frozen
}

func newNetwork(c *families.Compiled) *Network {
	n := &Network{compiled: c, frozen: c.Tensors.Frozen().Size()}
	if c.Trained == c {
		n.trained = n
	} else if c.Trained != nil {
		n.trained = newNetwork(c.Trained)
	}
	return n
}

// Family is the kind of a model. It decides how the model learns and predicts, and what goes with
// it in a job; see docs/reference/combinations.md.
type Family = family.Handle

// Family returns the network's family.
func (n *Network) Family() Family { return family.Wrap(n.compiled.Part, n.compiled.Family) }

// Tensor is a named part of the flat parameters.
type Tensor = flat.Tensor

// Range is a part of the flat parameters.
type Range = flat.Range

// LayerInfo describes a layer for people.
type LayerInfo = nn.LayerInfo

// Spec returns the architecture that the network was compiled from.
func (n *Network) Spec() Spec { return Spec(n.compiled.Spec) }

// Architecture returns the network's layers as jobs name them.
func (n *Network) Architecture() Architecture {
	return Architecture{Layers: n.compiled.Spec.Layers, Loss: n.compiled.Spec.Loss}
}

// Size is the number of parameters.
func (n *Network) Size() int { return n.compiled.Size }

// Frozen is the number of these parameters that lie in frozen layers.
func (n *Network) Frozen() int { return n.frozen }

// Inputs is the number of values of one example.
func (n *Network) Inputs() int { return flat.NumElements(n.compiled.Spec.Input) }

// Outputs is the number of values that the last layer returns for one example: logits, scores or
// real numbers.
func (n *Network) Outputs() int { return flat.NumElements(n.compiled.Output) }

// OutputShape is the shape of these values.
func (n *Network) OutputShape() []int { return n.compiled.Output }

// Targets is the number of targets that one example is trained with.
func (n *Network) Targets() int { return n.compiled.Loss.Targets() }

// HasWindow reports whether the outputs are a number and the two ends of its window.
func (n *Network) HasWindow() bool { return losses.IsWindow(n.compiled.Spec.Loss) }

// Repeats reports whether the network is a recommender that also offers what a customer has.
func (n *Network) Repeats() bool { return n.compiled.Spec.Repeats() }

// Tensors lists the tensors in the order of the flat parameters.
func (n *Network) Tensors() []Tensor { return slices.Clone(n.compiled.Tensors) }

// Layers describes the layers in order.
func (n *Network) Layers() []LayerInfo { return slices.Clone(n.compiled.Layers) }

// FLOPs is the number of operations for one example forward.
func (n *Network) FLOPs() int64 {
	var sum int64
	for _, l := range n.compiled.Layers {
		sum += l.FLOPs
	}
	return sum
}

// Bytes returns the size of the parameters as float32, and with int8 weights.
func (n *Network) Bytes() (float, int8 int) { return n.compiled.Tensors.Bytes() }

// Init draws initial parameters from the seed, the same bits on every processor. len(params) must
// be Size.
func (n *Network) Init(params []float32, seed uint64) { n.compiled.Init(params, seed) }

// Initial returns newly drawn parameters, see Init.
func (n *Network) Initial(seed uint64) []float32 {
	params := make([]float32, n.Size())
	n.Init(params, seed)
	return params
}

// LossOf is the mean loss of outputs that were computed elsewhere, for valid targets y.
func (n *Network) LossOf(out, y []float32) float64 {
	return n.compiled.Loss.Gradient(len(out)/n.Outputs(), out, y, make([]float32, len(out)))
}

// BadID returns the index of the first value in x that should be an id of an embedding but is not,
// and the number of rows in its table. x holds examples one after the other. The index is -1 if all
// are valid, or if there are no embeddings. Predictions read such ids as zeros.
func (n *Network) BadID(x []float32) (at, rows int) {
	if n.compiled.Net == nil {
		return -1, 0
	}
	return n.compiled.Net.BadID(x)
}

// CheckColumns returns an error if the network does not read the schema's columns as what they are:
// ids by embeddings with a row for each, and everything else as numbers.
func (n *Network) CheckColumns(s *schemas.Schema) error {
	if err := n.compiled.CheckTables(s); err != nil || n.compiled.Net == nil {
		return err
	}
	return n.compiled.Net.CheckColumns(s)
}

// Trained returns the part of the network that learns by gradients. Its parameters come first. It
// is nil if there is none, as for counts alone.
func (n *Network) Trained() *Network { return n.trained }

// Finite reports whether every value is a finite number.
func Finite(x []float32) bool { return flat.Finite(x) }
