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

// format abstracts how a model's tensors are stored: in choir's own layout, or under the names that
// an external trainer gave them.
type format interface {
	predictor() *Predictor
	native() (*Model, error)
	carryOver(*schemas.Schema, *Network) (*Model, error)
	encode() ([]byte, error)
	externalFile() ([][]byte, error)
	export() ([]byte, error)
	onnx(ONNXOptions) ([]byte, error)
}

// These variables describe the capability that a model needs in order to be stored in each file
// format: choir's native format, and the format for external trainers.
var (
	nativeFormatNeeds = capability.Part{Name: "a model file in choir's native format",
		Needs: capability.Native, Instead: "use the model file of a release"}
	trainerFormatNeeds = capability.Part{Name: "a model file with an external trainer's tensors",
		Needs: capability.Trainer, Instead: "encode the model without those tensors"}
)

func (m *Model) format() format {
	if m.External != nil {
		return trainerFormat{m}
	}
	return nativeFormat{m}
}

// Encode returns the model as a safetensors file. The encoding is deterministic. Tensors are named
// <layer>.weight and <layer>.bias. Weights have the shape outputs × inputs, and int8 weights have a
// scale for each output. The metadata key "choir" holds the name, variant, architecture and schema,
// and the federated statistics that standardise features.
//
// If the model has no schema, the file holds only the architecture and the tensors.
func (m *Model) Encode() ([]byte, error) { return m.format().encode() }

// Export returns a safetensors file for use by other programs. For an external model, the tensors
// are converted back to their original data types.
func (m *Model) Export() ([]byte, error) { return m.format().export() }

// ErrFormat is wrapped by every error about a malformed model file.
var ErrFormat = errors.New("not a model file")

// Decode decodes the output of Encode for a model that has a schema. It returns an error that wraps
// ErrFormat for any other input, including mismatched shapes and values that are not finite.
func Decode(b []byte) (*Model, error) {
	m, err := DecodeAny(b)
	if err == nil && m.Schema == nil {
		return nil, fmt.Errorf("%w: metadata: the model has no schema", ErrFormat)
	}
	return m, err
}

// DecodeAny is like Decode but also accepts a model without a schema. The parameters of an external
// model share the memory of b.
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
		return nil, errors.New("the file includes a text encoder; load it with package predict")
	}
	if _, named := f.Metadata[external.Key]; named {
		return decodeExternal(f)
	}
	m, err := modelFromFile(f.Metadata[safetensors.Key])
	if err != nil {
		return nil, cmp.Or(f.CheckCanonical(), err)
	}
	return m, m.readParams(f)
}

// WithParams returns a copy of m that has the parameters of a file. It is faster than Decode, but
// does not read the file's metadata, which must be those of m.
func (m *Model) WithParams(file []byte) (*Model, error) {
	next := *m
	f, err := safetensors.Read(file)
	if err == nil {
		err = next.readParams(f)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return &next, nil
}

func (m *Model) readParams(f *safetensors.File) error {
	err := f.CheckCanonical(m.Network.compiled.Tensors.Frozen().Names()...)
	if err != nil {
		return err
	}
	if err := m.Network.checkSupports(nativeFormatNeeds); err != nil {
		return err
	}
	m.Params, m.Quantised, err = m.Network.compiled.Tensors.FromFile(safetensors.ByName(f.Tensors))
	if err == nil {
		err = m.Network.compiled.CheckParams(m.Params)
	}
	if err == nil && m.Schema != nil {
		err = checkVariant(m.Variant, m.Quantised != nil)
	}
	return err
}

// CheckFile returns an error if b does not have the structure of a model or network file. It does
// not validate the contents.
func CheckFile(b []byte) error {
	f, err := safetensors.Read(b)
	if err == nil {
		err = safetensors.StrictJSON([]byte(f.Metadata[safetensors.Key]), new(json.RawMessage))
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrFormat, err)
	}
	// CheckCanonical is fast, but it also rejects valid files with external or frozen tensors,
	// because their tensors are in a different order. If it fails, decode the whole file to find
	// out whether the file is valid.
	if f.CheckCanonical() != nil {
		_, err = DecodeAny(b)
	}
	return err
}

// checkSupports returns an error if this kind of network cannot be stored in the given file format.
// It removes the outer wrapper from the error of capability.Check. That wrapper names a job
// setting, and no job is involved here.
func (n *Network) checkSupports(format capability.Part) error {
	return errors.Unwrap(capability.Check(format, n.compiled.Part))
}

// nativeFormat is the format of models that choir can run without an external trainer.
type nativeFormat struct{ *Model }

func (m nativeFormat) native() (*Model, error) { return m.Model, nil }
func (m nativeFormat) export() ([]byte, error) { return m.encode() }

func (m nativeFormat) externalFile() ([][]byte, error) {
	return nil, errors.New("the model is not an external model")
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
