package families

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	"choir.example/model/internal/flat"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
)

// network is the family of neural networks. Every round uses gradient-based training.
type network struct{ net *nn.Network }

var networkPart = capability.Part{Role: capability.Family, Key: "architecture", Name: "a neural network",
	Offers: capability.Learning | capability.Gradients | capability.Deltas | capability.Native | capability.Compression |
		capability.LocalSteps | capability.ExampleGradients, Instead: "use architecture external"}

func compileNetwork(s nn.Spec) (*Compiled, error) {
	net, err := s.Compile()
	if err != nil {
		return nil, err
	}
	c := &Compiled{Family: network{net}, Output: net.OutputShape(), Tensors: net.Tensors(),
		Layers: net.Layers(), Net: net}
	c.Trained = c
	return c, nil
}

// restrictByLayers removes from p the capabilities that the network's layers do not support.
func restrictByLayers(p capability.Part, net *nn.Network) capability.Part {
	if l := net.Unclippable(); l != nil && p.Has(capability.ExampleGradients) {
		p.Offers &^= capability.ExampleGradients
		p.Name = fmt.Sprintf("layer %s of kind %s", l.Name, l.Kind)
		p.Instead = "freeze the layer with architecture.frozen, or use only supported layers: dense, " +
			"conv, scale, embedding, embedding-bag, and any layer without parameters"
	}
	return p
}

func (n network) Init(params []float32, seed uint64)  { n.net.Init(params, seed) }
func (network) Tally(_, _ uint64) family.Tally        { return nil }
func (n network) checkTables(s *schemas.Schema) error { return n.net.CheckTables(s) }

func (n network) Predictor(params []float32) family.Predictor {
	return nn.NewPredictor(n.net, params)
}

func (n network) int8Predictor(tensors []flat.Int8Tensor) family.Predictor {
	return nn.NewInt8Predictor(n.net, tensors)
}

func (n network) onnx(g *onnx.Graph, weights []onnx.Weight, input onnx.Value) onnx.Value {
	return n.net.ONNX(g, weights, input)
}
