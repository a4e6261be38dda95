package model

import (
	"cmp"
	"encoding/json"
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/model/internal/nn"
)

// description returns the JSON metadata that is stored with the tensors. The model must be valid.
// For a model without a schema, the metadata holds only the architecture.
func (m *Model) description() (string, error) {
	if m.Schema == nil {
		b, err := json.Marshal(m.Network.compiled.Spec)
		return string(b), err
	}
	b, err := json.Marshal(metadata{m.Name, m.Variant, newFileSpec(m.Network.Spec()),
		schemas.WithoutGrowth(m.Schema).Encode(), m.Statistics.Encode(), m.Unseen, m.Thresholds})
	return string(b), err
}

// metadata is the JSON metadata that a model file stores with its tensors.
type metadata struct {
	Name       string          `json:"name"`
	Variant    string          `json:"variant"`
	Spec       fileSpec        `json:"spec"`
	Schema     json.RawMessage `json:"schema"`
	Statistics []byte          `json:"statistics"`
	Unseen     string          `json:"unseen,omitempty"`
	Thresholds
}

// fileSpec is the stored form of an architecture. A multilayer perceptron uses the older short
// form, Inputs and Hidden. Any other architecture lists its Layers. Exactly one of the two forms is
// set.
type fileSpec struct {
	Inputs int   `json:"inputs,omitempty"`
	Hidden []int `json:"hidden,omitempty"`

	Input  []int       `json:"input,omitempty"`
	Layers []LayerSpec `json:"layers,omitempty"`
	Loss   string      `json:"loss,omitempty"`
}

func newFileSpec(s Spec) fileSpec {
	if hidden, ok := nn.Spec(s).Hidden(); ok && CheckMLP(s.Input[0], hidden) == nil {
		// Use the short form, which stores only the layer widths. The decoder accepts this form
		// only for networks that pass CheckMLP.
		return fileSpec{Inputs: s.Input[0], Hidden: hidden}
	}
	return fileSpec{Input: s.Input, Layers: s.Layers, Loss: s.Loss}
}

func (f fileSpec) compile() (*Network, error) {
	if f.Input != nil || f.Layers != nil {
		return Spec{f.Input, f.Layers, f.Loss}.Compile()
	}
	if err := CheckMLP(f.Inputs, f.Hidden); err != nil {
		return nil, err
	}
	return MLP(f.Inputs, f.Hidden...).Compile()
}

// modelFromFile returns the model that a file's metadata describe, without parameters.
func modelFromFile(meta string) (*Model, error) {
	if !isNetwork(meta) {
		return fromMetadata(meta)
	}
	network, err := networkFromMetadata(meta)
	return &Model{Network: network}, err
}

func fromMetadata(text string) (*Model, error) {
	var meta metadata
	if err := safetensors.StrictJSON([]byte(text), &meta); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	schema, err := schemas.ParseSchema(meta.Schema)
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	t, err := schemas.DecodeStatistics(schema, meta.Statistics)
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	network, err := meta.Spec.compile()
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	m := &Model{Name: meta.Name, Variant: meta.Variant, Network: network, Schema: t.Schema(),
		Statistics: t, Unseen: meta.Unseen, Thresholds: meta.Thresholds}
	if err := cmp.Or(checkUnseen(m.Unseen), m.Thresholds.Check(), m.checkShape()); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	if again, err := m.description(); err != nil || again != text {
		return nil, fmt.Errorf("metadata is not in canonical form; expected exactly the JSON that " +
			"choir writes")
	}
	return m, nil
}

// isNetwork reports whether the metadata describes a bare network without a schema, which has
// "layers" as a top-level key.
func isNetwork(text string) bool {
	var top struct{ Layers json.RawMessage }
	return json.Unmarshal([]byte(text), &top) == nil && top.Layers != nil
}

func networkFromMetadata(text string) (*Network, error) {
	var spec Spec
	if err := safetensors.StrictJSON([]byte(text), &spec); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	if again, err := json.Marshal(spec); err != nil || string(again) != text {
		return nil, fmt.Errorf("metadata is not in canonical form; expected exactly the JSON that " +
			"choir writes")
	}
	network, err := spec.Compile()
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	return network, nil
}
