package model

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/job/capability"
	"choir.example/model/internal/external"
)

// format says where a model's tensors are: in choir's own order, or under the names of a trainer.
type format interface {
	predictor() *Predictor
	native() (*Model, error)
	carryOver(*schemas.Schema, *Network) (*Model, error)
	encode() ([]byte, error)
	externalFile() ([][]byte, error)
	export() ([]byte, error)
	onnx(ONNXOptions) ([]byte, error)
}

// What each format needs of a model's family.
var (
	nativeFormatNeeds = capability.Part{Name: "a file without the names of a trainer's tensors",
		Needs: capability.Native, Instead: "take the file of a release"}
	trainerFormatNeeds = capability.Part{Name: "a file of a trainer's tensors",
		Needs: capability.Trainer, Instead: "encode it without them"}
)

func (m *Model) format() format {
	if m.External != nil {
		return trainerFormat{m}
	}
	return nativeFormat{m}
}

// Encode returns the model as a safetensors file, always the same bytes for the same model. A
// tensor's name is that of its layer, a dot, and weight or bias. Weights are outputs × inputs; int8
// weights come with a scale for each output. The metadata key "choir" holds the name, variant,
// architecture and schema, and the federated statistics that standardise features.
//
// The file of a model without a schema has only the architecture beside the tensors.
func (m *Model) Encode() ([]byte, error) { return m.format().encode() }

// Export returns a safetensors file for other programs. That of an external model has the types
// that its tensors began with.
func (m *Model) Export() ([]byte, error) { return m.format().export() }

// ErrFormat is wrapped by every error about a malformed model file.
var ErrFormat = errors.New("not a model file")

// Decode reads what Encode wrote for a model with a schema. Any other input, shapes that do not
// fit, or values that are not finite give an error that wraps ErrFormat.
func Decode(b []byte) (*Model, error) {
	m, err := DecodeAny(b)
	if err == nil && m.Schema == nil {
		return nil, fmt.Errorf("%w: metadata: it has no schema", ErrFormat)
	}
	return m, err
}

// DecodeAny is Decode for any file of a model, also one without a schema. The parameters of an
// external model share the memory of b.
func DecodeAny(b []byte) (*Model, error) {
	m, err := decode(b)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return m, nil
}

func decode(b []byte) (*Model, error) {
	f, err := safetensors.Read(b)
	if err != nil {
		return nil, err
	}
	if f.HasAttachments() {
		return nil, errors.New("it carries an encoder; package predict loads such files")
	}
	if _, named := f.Metadata[external.Key]; named {
		return decodeExternal(f)
	}
	m, err := modelFromFile(f.Metadata[safetensors.Key])
	if err != nil {
		return nil, cmp.Or(f.CheckCanonical(), err)
	}
	if err := f.CheckCanonical(m.Network.compiled.Tensors.Frozen().Names()...); err != nil {
		return nil, err
	}
	if err := m.Network.checkSupports(nativeFormatNeeds); err != nil {
		return nil, err
	}
	m.Params, m.Quantised, err = m.Network.compiled.Tensors.FromFile(safetensors.ByName(f.Tensors))
	if err == nil {
		err = m.Network.compiled.CheckParams(m.Params)
	}
	if err == nil && m.Schema != nil {
		err = checkVariant(m.Variant, m.Quantised != nil)
	}
	return m, err
}

// CheckFile returns an error if b is not the file of a model or a network. It does not check the
// content.
func CheckFile(b []byte) error {
	f, err := safetensors.Read(b)
	if err == nil {
		err = safetensors.StrictJSON([]byte(f.Metadata[safetensors.Key]), new(json.RawMessage))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if f.CheckCanonical() != nil { // a trainer's tensors and frozen ones have another order
		_, err = DecodeAny(b)
	}
	return err
}

// checkSupports returns an error unless the network's family has what a format needs. The error is
// about a file, so it names no key of a job.
func (n *Network) checkSupports(format capability.Part) error {
	return errors.Unwrap(capability.Check(format, n.compiled.Part))
}

// nativeFormat is the format of models that choir runs by itself.
type nativeFormat struct{ *Model }

func (m nativeFormat) native() (*Model, error) { return m.Model, nil }
func (m nativeFormat) export() ([]byte, error) { return m.encode() }

func (m nativeFormat) externalFile() ([][]byte, error) {
	return nil, errors.New("the model has no tensors of a trainer")
}

func (m nativeFormat) predictor() *Predictor {
	if m.Quantised != nil {
		return NewInt8Predictor(m.Network, m.Quantised)
	}
	p := NewPredictor(m.Network, m.Params)
	if packer, ok := p.impl.(interface{ Pack() }); ok {
		packer.Pack()
	}
	return p
}

func (m nativeFormat) encode() ([]byte, error) {
	what, check := "model "+m.Name, m.check
	if m.Schema == nil && m.Statistics == nil && m.Name == "" {
		what, check = "network", m.checkParameters
	}
	if err := check(); err != nil {
		return nil, fmt.Errorf("encode %s: %w", what, err)
	}
	description, err := m.description()
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", what, err)
	}
	return m.Network.compiled.Tensors.Encode(description, m.Params, m.Quantised)
}
