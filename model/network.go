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

// Network is a compiled architecture of any family, such as a neural network, co-occurrence counts
// or an external model. Its shapes have been validated. All parameters are stored in one flat
// slice, layer by layer, with each layer's tensors in a fixed order. A Network is immutable and may
// be shared.
type Network struct {
	compiled *families.Compiled
	trained  *Network // the part that is trained by gradient descent, or nil
	frozen   int      // number of parameters in frozen layers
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

// Family is the kind of a model, such as a neural network or trees. It determines how the model is
// trained, how it predicts, and which job settings it supports; see docs/reference/combinations.md.
// See [choir.example/internal/job/family.Handle].
type Family = family.Handle

// Family returns the network's family.
func (n *Network) Family() Family { return family.Wrap(n.compiled.Part, n.compiled.Family) }

// Tensor describes a named section of the flat parameter slice.
// See [choir.example/model/internal/flat.Tensor].
type Tensor = flat.Tensor

// Range is a range of indices in the flat parameter slice.
// See [choir.example/model/internal/flat.Range].
type Range = flat.Range

// LayerInfo is a human-readable summary of a layer.
// See [choir.example/model/internal/nn.LayerInfo].
type LayerInfo = nn.LayerInfo

// Spec returns the architecture that the network was compiled from.
func (n *Network) Spec() Spec { return Spec(n.compiled.Spec) }

// Architecture returns the network's layers and loss in the form that job files use.
func (n *Network) Architecture() Architecture {
	return Architecture{Layers: n.compiled.Spec.Layers, Loss: n.compiled.Spec.Loss}
}

// Size returns the number of parameters.
func (n *Network) Size() int { return n.compiled.Size }

// Frozen returns the number of parameters in frozen layers.
func (n *Network) Frozen() int { return n.frozen }

// Inputs returns the number of input values per example.
func (n *Network) Inputs() int { return flat.NumElements(n.compiled.Spec.Input) }

// Outputs returns the number of output values per example. Outputs are logits, scores or regression
// values.
func (n *Network) Outputs() int { return flat.NumElements(n.compiled.Output) }

// OutputShape returns the shape of the output for one example.
func (n *Network) OutputShape() []int { return n.compiled.Output }

// Targets returns the number of training targets per example.
func (n *Network) Targets() int { return n.compiled.Loss.Targets() }

// HasWindow reports whether the network outputs a value together with the two bounds of its
// prediction interval.
func (n *Network) HasWindow() bool { return losses.IsWindow(n.compiled.Spec.Loss) }

// Repeats reports whether the network is a recommender that also recommends items that a customer
// already has.
func (n *Network) Repeats() bool { return n.compiled.Spec.Repeats() }

// Tensors lists the tensors in the order of the flat parameters.
func (n *Network) Tensors() []Tensor { return slices.Clone(n.compiled.Tensors) }

// Layers returns a summary of each layer, in order.
func (n *Network) Layers() []LayerInfo { return slices.Clone(n.compiled.Layers) }

// FLOPs returns the number of floating-point operations in the forward pass of one example.
func (n *Network) FLOPs() int64 {
	var sum int64
	for _, l := range n.compiled.Layers {
		sum += l.FLOPs
	}
	return sum
}

// Bytes returns the size of the parameters in bytes. The first result is for float32 weights, and
// the second is for int8 weights.
func (n *Network) Bytes() (float, int8 int) { return n.compiled.Tensors.Bytes() }

// Init fills params with random initial values derived from the seed. The result is bit-identical
// on every processor. len(params) must equal Size.
func (n *Network) Init(params []float32, seed uint64) { n.compiled.Init(params, seed) }

// Initial is like Init but allocates and returns the parameters.
func (n *Network) Initial(seed uint64) []float32 {
	params := make([]float32, n.Size())
	n.Init(params, seed)
	return params
}

// LossOf returns the mean loss of precomputed outputs. The targets y must be valid.
func (n *Network) LossOf(out, y []float32) float64 {
	return n.compiled.Loss.Gradient(len(out)/n.Outputs(), out, y, make([]float32, len(out)))
}

// BadID finds the first value in x that is not a valid id for the embedding table that reads it. It
// returns the value's index and the number of rows in that table. x holds consecutive examples. The
// index is -1 if all ids are valid or the network has no embeddings. During prediction, an invalid
// id gets an all-zero embedding.
func (n *Network) BadID(x []float32) (at, rows int) {
	if n.compiled.Net == nil {
		return -1, 0
	}
	return n.compiled.Net.BadID(x)
}

// CheckColumns returns an error if the network reads a column of the schema in the wrong way. Ids
// must go to embedding tables with a row for each id, and all other columns must be read as
// numbers.
func (n *Network) CheckColumns(s *schemas.Schema) error {
	if err := n.compiled.CheckTables(s); err != nil || n.compiled.Net == nil {
		return err
	}
	return n.compiled.Net.CheckColumns(s)
}

// Trained returns the part of the network that is trained by gradient descent. Its parameters come
// first in the flat slice. Trained returns nil if there is no such part, as in a recommender that
// only counts which items occur together.
func (n *Network) Trained() *Network { return n.trained }

// Finite reports whether every value is a finite number.
func Finite(x []float32) bool { return flat.Finite(x) }
