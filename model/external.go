package model

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/external"
	"choir.example/model/internal/families"
	"choir.example/model/internal/onnx"
)

// ExternalName is the architecture name of an external model, which is trained by another program.
// Such a model has a single layer, whose kind is also ExternalName.
const ExternalName = families.ExternalKind

// ErrExternal is returned for an external model that only its trainer can run.
var ErrExternal = families.ErrExternal

// External describes how an external model's parameters are divided into tensors. It also holds the
// tensors that are not parameters. See [choir.example/model/internal/external.External].
type External = external.External

// IsExternal reports whether another program trains and runs the network.
func (n *Network) IsExternal() bool { return n.Architecture().IsExternal() }

// IsExternal reports whether another program trains and runs the architecture.
func (a Architecture) IsExternal() bool {
	return a.Name == ExternalName || len(a.Layers) > 0 && a.Layers[0].Kind == ExternalName
}

// ReadExternal reads the initial model of an external architecture from its safetensors file. The
// `schema` argument is used only to select the loss, and may be nil. It is not stored in the
// returned model.
func (a Architecture) ReadExternal(
	h Head, input []int, outputs int, schema *schemas.Schema,
) (*Model, error) {
	if a.Layers != nil || a.Hidden != nil {
		return nil, setting.Errorf("architecture", ": an external model's layers are defined by its "+
			"trainer; remove layers and hidden")
	}
	if a.Model == "" {
		return nil, setting.Errorf("architecture",
			": an external model requires architecture.model, the safetensors file that training "+
				"starts from")
	}
	file, err := os.ReadFile(a.Model)
	if err != nil {
		return nil, setting.In("architecture.model", err)
	}
	m := &Model{}
	if m.External, m.Params, err = external.Import(file, a.Personal, a.Frozen); err != nil {
		return nil, err
	}
	loss := "softmax"
	if outputs == 1 {
		loss = "logistic"
	}
	layer := LayerSpec{Kind: ExternalName, Units: outputs, Dim: len(m.Params)}
	if len(h.Quantiles) > 0 {
		layer.Units = WindowOutputs
	}
	layer.Name = external.LayerName(m.External)
	a = Architecture{Layers: []LayerSpec{layer}, Loss: cmp.Or(a.For(schema).Loss, loss)}
	spec, err := h.Spec(a, input, outputs)
	if err == nil {
		m.Network, err = spec.Compile()
	}
	return m, err
}

// trainerFormat implements the storage format of external models. Their tensors are kept as the
// trainer saved them.
type trainerFormat struct{ *Model }

func (m trainerFormat) predictor() *Predictor {
	return &Predictor{families.RemotePredictor(m.External.Predict)}
}

func (m trainerFormat) encode() ([]byte, error) {
	parts, err := m.ExternalFile()
	return bytes.Join(parts, nil), err
}

// ExternalFile returns the file of an external model as a list of byte slices that share the
// model's memory. The first slice is the header; the parameters follow.
func (m *Model) ExternalFile() ([][]byte, error) { return m.format().externalFile() }

func (m trainerFormat) externalFile() ([][]byte, error) {
	if err := m.Network.checkSupports(trainerFormatNeeds); err != nil {
		return nil, err
	}
	if len(m.Params) != m.Network.Size() {
		return nil, fmt.Errorf("the model has %d parameters, which does not match its external "+
			"architecture", len(m.Params))
	}
	err := m.External.CheckFinite(0, m.Params)
	if err == nil && m.Schema != nil {
		err = m.check()
	}
	if err != nil {
		return nil, err
	}
	description, err := m.description()
	if err != nil {
		return nil, err
	}
	return external.Encode(m.External, description, m.Params)
}

// decodeExternal decodes the output of ExternalFile. The model shares the file's memory.
func decodeExternal(f *safetensors.File) (m *Model, err error) {
	if f.Metadata[safetensors.Key] == "" {
		return nil, errors.New("the file was saved by a trainer; to use it, set it as " +
			"architecture.model in a job")
	}
	if m, err = modelFromFile(f.Metadata[safetensors.Key]); err != nil {
		return nil, err
	}
	if m.External, m.Params, err = external.Decode(f); err != nil {
		return nil, err
	}
	parts, err := m.ExternalFile()
	if err == nil && !bytes.Equal(parts[0][8:], f.Header) {
		err = errors.New("the file's header is not in canonical form; the file was modified or not " +
			"written by choir")
	}
	return m, err
}

func (m trainerFormat) export() ([]byte, error) {
	if len(m.External.Types) == 0 {
		return m.encode()
	}
	all := external.InOriginalTypes(m.External, m.Params)
	safetensors.Align(all)
	parts, err := safetensors.Parts(map[string]string{"format": "pt"}, all)
	return bytes.Join(parts, nil), err
}

// native converts an external model to one that choir can run itself. It uses the list of layers
// that the trainer saved. If that fails, it uses the saved ONNX graph. If the model cannot be
// converted, the error explains why.
func (m trainerFormat) native() (_ *Model, err error) {
	e, native := m.External, *m.Model
	switch {
	case m.Schema != nil && m.Schema.Inputs() == textvalue.Inputs:
		return nil, fmt.Errorf("%w: the model reads text", ErrExternal)
	case len(e.Personal) > 0:
		err = errors.New("the model has personal tensors, whose values differ on each node")
	case len(e.Frozen) > 0:
		err = errors.New("the model has frozen tensors, whose values are stored only by the trainers")
	case e.Layers != nil:
		native.Network, native.Params, err = m.fromLayers()
	default:
		err = errors.New("the model has no ONNX graph; save it with choir.serve(net, example=x)")
	}
	if err != nil && e.Graph != nil && len(e.Personal)+len(e.Frozen) == 0 {
		native.Network, native.Params, err = m.fromGraph()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrExternal, err)
	}
	native.External = nil
	return &native, nil
}

// compile builds a network from the layers, which must match the model's input and output shapes.
func (m trainerFormat) compile(layers []LayerSpec) (*Network, error) {
	spec := m.Network.Spec()
	spec.Layers = slices.Clone(layers)
	if len(layers) > 0 {
		spec.Layers[len(layers)-1].Repeats = m.Network.Repeats()
	}
	n, err := spec.Compile()
	switch {
	case err != nil:
		return nil, err
	case n.compiled.Net == nil || !slices.Equal(n.OutputShape(), m.Network.OutputShape()):
		return nil, fmt.Errorf("the trainer's layers have the wrong output shape, %v; expected %v",
			n.OutputShape(), m.Network.OutputShape())
	case m.Schema != nil:
		err = n.compiled.CheckTables(m.Schema)
	}
	return n, err
}

func (m trainerFormat) fromLayers() (*Network, []float32, error) {
	n, err := m.compile(m.External.Layers)
	if err != nil {
		return nil, nil, err
	}
	file := safetensors.ByName(external.Trained(m.External, m.Params))
	if err := n.compiled.Net.ChannelsLast(file); err != nil {
		return nil, nil, err
	}
	params, _, err := n.compiled.Tensors.FromFile(file)
	return n, params, err
}

// onnx exports an external model as an ONNX file. If the trainer saved an ONNX graph, the result is
// that graph with the model's tensors filled in. Otherwise the model is first converted to choir's
// own layers.
func (m trainerFormat) onnx(o ONNXOptions) ([]byte, error) {
	if m.External.Graph != nil {
		file := onnx.FillInitializers(m.External.Graph, external.InOriginalTypes(m.External, m.Params))
		if m.Schema == nil || m.Statistics == nil {
			return file, nil
		}
		description, err := m.description()
		return onnx.AppendDescription(file, description), err
	}
	native, err := m.native()
	if err != nil {
		return nil, fmt.Errorf("export to ONNX: the trainer saved no graph, and %w", err)
	}
	return native.ONNXWith(o)
}
