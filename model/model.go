package model

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/setting"
	"choir.example/model/internal/data"
)

// ErrFormat is wrapped by every error about a malformed model file.
var ErrFormat = errors.New("not a model file")

// Model is a complete model: everything a node needs to answer predictions. Either Params (float32)
// or Quantised (int8) is set. A model of images, characters or histories, which no schema
// describes, has a Network and parameters alone.
type Model struct {
	Name string // name under which it is released, UTF-8
	// float32 or student with Params; int8, pruned-int8 or student-int8 with Quantised
	Variant    string
	Network    *Network         // architecture, whose input is the schema's features
	Schema     *data.Schema     // describes the rows that it predicts for
	Statistics *data.Statistics // for the same schema, to standardise features
	Params     []float32        // finite values, as many as the network's Size
	Quantised  []Int8Tensor     // one for each of the network's Tensors
	// what a node does with values that the schema does not know: UnseenRefuse, or empty to answer
	// anyway
	Unseen string
	Thresholds
	External *External // nil unless another program trains the model
}

// Thresholds say when an answer says more or less than probabilities. They are probabilities from 0
// to 1; 0 stands for none.
type Thresholds struct {
	Alert  float64 `json:"alert,omitempty"`  // a yes-or-no label: from here on the answer is an alert
	Unsure float64 `json:"unsure,omitempty"` // several classes: below this the answer names none
}

// Check returns an error for a threshold that is no probability.
func (t Thresholds) Check() error {
	return cmp.Or(setting.Within("alert", t.Alert, 0, 1), setting.Within("unsure", t.Unsure, 0, 1))
}

// UnseenRefuse means that rows with an unknown category, or with a number outside its column's
// range, get no prediction.
const UnseenRefuse = "refuse"

// Predictor returns a new predictor that reads the model.
func (m *Model) Predictor() *Predictor {
	if m.External != nil {
		return &Predictor{network: m.Network, external: m.External.Predict}
	}
	if m.Quantised != nil {
		return NewInt8Predictor(m.Network, m.Quantised)
	}
	return NewPredictor(m.Network, m.Params)
}

// Evaluate measures a classifier on rows of its schema. Package task measures any model.
func (m *Model) Evaluate(rows []data.Row) Evaluation {
	x, y := m.Statistics.Matrix(rows)
	return EvaluateClasses(m.Predictor(), m.Network.Outputs(), x, y)
}

// metadata is the part of a model file beside its tensors.
type metadata struct {
	Name       string          `json:"name"`
	Variant    string          `json:"variant"`
	Spec       fileSpec        `json:"spec"`
	Schema     json.RawMessage `json:"schema"`
	Statistics []byte          `json:"statistics"`
	Unseen     string          `json:"unseen,omitempty"`
	Thresholds
}

// fileSpec is an architecture in a file. A multilayer perceptron has only its widths, the older
// form; any other lists its layers. Exactly one of the two is set.
type fileSpec struct {
	Inputs int   `json:"inputs,omitempty"`
	Hidden []int `json:"hidden,omitempty"`

	Input  []int       `json:"input,omitempty"`
	Layers []LayerSpec `json:"layers,omitempty"`
	Loss   string      `json:"loss,omitempty"`
}

func toFile(s Spec) fileSpec {
	if hidden, ok := s.hidden(); ok && len(hidden) > 0 {
		// an empty list of widths would be read as a missing one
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

// Encode returns the model as a safetensors file, always the same bytes for the same model. A
// tensor's name is that of its layer, a dot, and weight or bias. Weights are outputs × inputs; int8
// weights come with a scale for each output. The metadata key "choir" holds the name, variant,
// architecture and schema, and the federated statistics that standardise features.
//
// The file of a model without a schema has only the architecture beside the tensors.
func (m *Model) Encode() ([]byte, error) {
	if m.External != nil {
		parts, err := m.ExternalFile()
		return bytes.Join(parts, nil), err
	}
	if m.Schema == nil && m.Statistics == nil && m.Name == "" {
		return m.encodeNetwork()
	}
	if err := m.check(); err != nil {
		return nil, fmt.Errorf("encode model %s: %w", m.Name, err)
	}
	meta, err := m.metadata()
	if err != nil {
		return nil, fmt.Errorf("encode model %s: %w", m.Name, err)
	}
	return encodeSafetensors(meta, m.Network.fileTensors(m.Params, m.Quantised))
}

// check returns an error for a model that Decode would reject.
func (m *Model) check() error {
	if !utf8.ValidString(m.Name) {
		return fmt.Errorf("its name is not UTF-8")
	}
	if err := cmp.Or(checkUnseen(m.Unseen), m.Thresholds.Check()); err != nil {
		return err
	}
	if m.Schema == nil || m.Statistics == nil {
		return fmt.Errorf("it has no schema or no statistics")
	}
	if m.Statistics.Schema().Digest() != m.Schema.Digest() {
		return fmt.Errorf("its statistics belong to another schema")
	}
	if err := m.checkShape(); err != nil {
		return err
	}
	if (m.Params == nil) == (m.Quantised == nil) {
		return fmt.Errorf("it needs either float or quantised parameters")
	}
	if err := checkVariant(m.Variant, m.Quantised != nil); err != nil {
		return err
	}
	if m.Quantised == nil {
		if len(m.Params) != m.Network.Size() {
			return fmt.Errorf("%d parameters, want %d", len(m.Params), m.Network.Size())
		}
		if i := notFinite(m.Params); i >= 0 {
			return fmt.Errorf("parameter %d is %v", i, m.Params[i])
		}
		return nil
	}
	return m.Network.checkInt8(m.Quantised)
}

// Variants of a model. Those whose names end in int8 have int8 weights.
const (
	VariantFloat32     = "float32"
	VariantStudent     = "student"
	VariantInt8        = "int8"
	VariantPrunedInt8  = "pruned-int8"
	VariantStudentInt8 = "student-int8"
)

// Variants lists the variants of a model.
func Variants() []string {
	return []string{VariantFloat32, VariantInt8, VariantPrunedInt8, VariantStudent, VariantStudentInt8}
}

// checkVariant returns an error if the variant does not match the kind of parameters.
func checkVariant(name string, quantised bool) error {
	want := slices.DeleteFunc(Variants(),
		func(v string) bool { return strings.HasSuffix(v, VariantInt8) != quantised })
	if !slices.Contains(want, name) {
		return fmt.Errorf("variant %.20q, want one of %v", name, want)
	}
	return nil
}

func checkUnseen(rule string) error {
	if rule != "" && rule != UnseenRefuse {
		return fmt.Errorf("unseen is %.20q, want %s or nothing", rule, UnseenRefuse)
	}
	return nil
}

// checkShape returns an error if the architecture does not fit the schema.
func (m *Model) checkShape() error {
	if m.Network == nil {
		return fmt.Errorf("it has no architecture")
	}
	if want, shape := m.Schema.Input(), m.Network.spec.Input; !slices.Equal(shape, want) {
		return fmt.Errorf("%s inputs for %s features", strings.Trim(fmt.Sprint(shape), "[]"),
			strings.Trim(fmt.Sprint(want), "[]"))
	}
	if n, want := m.Network.Outputs(), m.Network.outputsFor(m.Schema); n != want {
		return fmt.Errorf("%d outputs for label %s, want %d", n, m.Schema.Label, want)
	}
	return m.Network.checkTables(m.Schema)
}

// outputsFor is the number of outputs that the network needs for a schema's label.
func (n *Network) outputsFor(s *data.Schema) int {
	if n.HasWindow() && s.LabelColumn().Kind == data.Numeric {
		return WindowOutputs
	}
	return s.Classes()
}

// metadata returns the text beside the tensors.
func (m *Model) metadata() (string, error) {
	b, err := json.Marshal(metadata{m.Name, m.Variant, toFile(m.Network.spec), m.Schema.Encode(),
		m.Statistics.Encode(), m.Unseen, m.Thresholds})
	return string(b), err
}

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

func decode(b []byte) (m *Model, err error) {
	if isExternalFile(b) {
		return decodeExternal(b)
	}
	meta, tensors, err := decodeSafetensors(b)
	if err != nil {
		return nil, err
	}
	if m, err = describedBy(meta); err != nil {
		return nil, err
	}
	if m.Network.IsExternal() {
		return nil, errors.New("an external model without the names of its tensors")
	}
	if m.Params, m.Quantised, err = m.Network.fromFile(tensors); err == nil && m.Schema != nil {
		err = checkVariant(m.Variant, m.Quantised != nil)
	}
	return m, err
}

// describedBy returns the model that a file's metadata describe, without parameters.
func describedBy(meta string) (*Model, error) {
	if !isNetwork(meta) {
		return fromMetadata(meta)
	}
	network, err := networkFromMetadata(meta)
	return &Model{Network: network}, err
}

func fromMetadata(text string) (*Model, error) {
	var meta metadata
	if err := strictJSON([]byte(text), &meta); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	schema, err := data.ParseSchema(meta.Schema)
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	t, err := data.DecodeStatistics(schema, meta.Statistics)
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	network, err := meta.Spec.compile()
	if err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	m := &Model{Name: meta.Name, Variant: meta.Variant, Network: network, Schema: schema,
		Statistics: t, Unseen: meta.Unseen, Thresholds: meta.Thresholds}
	if err := cmp.Or(checkUnseen(m.Unseen), m.Thresholds.Check(), m.checkShape()); err != nil {
		return nil, fmt.Errorf("metadata: %w", err)
	}
	if again, err := m.metadata(); err != nil || again != text {
		return nil, fmt.Errorf("metadata is not in canonical form")
	}
	return m, nil
}
