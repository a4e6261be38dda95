//go:build !js

package model

import (
	"errors"

	"choir.example/internal/protocol"
	"choir.example/model/internal/external"
	"choir.example/model/internal/importer"
	"choir.example/model/internal/nn"
	"choir.example/model/internal/onnx"
	"choir.example/model/internal/onnxfile"
)

// graphParityProperty is the property by which a trainer says that its graph gives the same answers
// as it does itself. A graph knows nothing of a predictor function, for example.
const graphParityProperty = "choir.answers"

// fromGraph imports the trainer's graph. It reads the job's features and gives the job's outputs.
func (m trainerFormat) fromGraph() (*Network, []float32, error) {
	if m.Schema == nil {
		return nil, nil, errors.New("it has no schema")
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
		return nil, nil, errors.New("its graph may not give the trainer's answers: it has a predictor, " +
			"hooks or branches, or an earlier choir.py saved it")
	}
	in := importer.InputOf(m.Schema)
	in.Numbers = true
	r, err := importer.Import(g, in)
	if err != nil {
		return nil, nil, err
	}
	// a trainer's job may have nodes that speak no later version
	if nn.Protocol(r.Spec.Layers) > protocol.ImportedModels.Version() {
		return nil, nil, errors.New("its graph has reductions, masks or other formulas, " +
			"which only a pushed model may have")
	}
	n, err := m.compile(r.Spec.Layers)
	if err == nil {
		err = (&Model{Network: n, Params: r.Params}).checkParameters()
	}
	return n, r.Params, err
}
