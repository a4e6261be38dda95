package model

import (
	"errors"

	"choir.example/model/internal/external"
	"choir.example/model/internal/importer"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/onnxfile"
)

// graphParityProperty is an ONNX metadata key. A trainer sets it to declare that its exported graph
// gives the same predictions as the trainer itself. This is not always so: for example, the graph
// does not include a custom predictor function.
const graphParityProperty = "choir.answers"

// fromGraph converts the trainer's ONNX graph to a network. The network reads the job's features
// and produces the outputs that the job expects.
func (m trainerFormat) fromGraph() (*Network, []float32, error) {
	if m.Schema == nil {
		return nil, nil, errors.New("the model has no schema")
	}
	g, err := onnxfile.Read(onnx.FillInitializers(m.External.Graph,
		external.All(m.External, m.Params)), nil)
	if err != nil {
		return nil, nil, err
	}
	return m.importGraph(g)
}

func (m trainerFormat) importGraph(g *onnxfile.Graph) (*Network, []float32, error) {
	if g.Metadata[graphParityProperty] != "true" {
		return nil, nil, errors.New("the model's ONNX graph may not match the trainer's predictions; " +
			"either the trainer uses a predictor function, hooks or branches, or the model was saved by " +
			"an older version of choir.py")
	}
	in := importer.InputOf(m.Schema)
	in.Numbers = true
	r, err := importer.Import(g, in)
	if err != nil {
		return nil, nil, err
	}
	// Coordinators and nodes must agree on which models have variants, so accepting these layers
	// needs a protocol feature.
	if nn.HasFormulas(r.Spec.Layers) {
		return nil, nil, errors.New("the model's ONNX graph uses reductions, masks or other operations " +
			"that are supported only in models uploaded with choir model push")
	}
	n, err := m.compile(r.Spec.Layers)
	if err == nil {
		err = (&Model{Network: n, Params: r.Params}).checkParameters()
	}
	return n, r.Params, err
}
