// Package model has the models that a federation trains and serves: their architectures, training
// in one place, predictions, metrics and files.
//
//	network, err := model.MLP(16, 32).Compile()
//	params := network.Initial(seed)
//	trainer, err := model.NewTrainer(network, 32)
//	_, err = trainer.Train(ctx, params, x, y, model.TrainConfig{Epochs: 5, Rate: 0.1})
//	model.NewPredictor(network, params).Predict(x, logits)
//
// The work is done in the packages under internal, which DESIGN.md lists. Package model knows
// nothing of rounds; package predict answers for raw values.
package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model/internal/flat"
)

// Model is a complete model: everything a node needs to answer predictions. Either Params (float32)
// or Quantised (int8) is set. A model of images, characters or histories, which no schema
// describes, has a Network and parameters alone.
type Model struct {
	Name string // name under which it is released, UTF-8
	// float32 or student with Params; int8, pruned-int8 or student-int8 with Quantised
	Variant    string
	Network    *Network            // architecture, whose input is the schema's features
	Schema     *schemas.Schema     // describes the rows that it predicts for
	Statistics *schemas.Statistics // for the same schema, to standardise features
	Params     []float32           // finite values, as many as the network's Size
	Quantised  []Int8Tensor        // one for each of the network's Tensors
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
	return cmp.Or(setting.CheckRange("alert", t.Alert, 0, 1), setting.CheckRange("unsure",
		t.Unsure, 0, 1))
}

// UnseenRefuse means that rows with an unknown category, or with a number outside its column's
// range, get no prediction.
const UnseenRefuse = "refuse"

// Predictor returns a new predictor that reads the model. It rearranges copies of large weights for
// speed, so make a new one after changing Params; NewPredictor copies no weights of a network.
func (m *Model) Predictor() *Predictor { return m.format().predictor() }

// Native returns a model that choir runs by itself: m, or for an external one the same function in
// choir's layers. The error wraps ErrExternal if there is none.
func (m *Model) Native() (*Model, error) { return m.format().native() }

// Evaluate measures a classifier on rows of its schema. Package task measures any model.
func (m *Model) Evaluate(rows []schemas.Row) Evaluation {
	x, y := m.Statistics.Matrix(rows)
	return EvaluateClasses(m.Predictor(), m.Network.Outputs(), x, y)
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
	if got, want := m.Statistics.Schema().Inputs(), m.Schema.Inputs(); got != want {
		return fmt.Errorf("its statistics are for %s inputs, and its schema has %s ones", got, want)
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
	return m.checkParameters()
}

func (m *Model) checkParameters() error {
	layout := m.Network.compiled.Tensors
	if m.Quantised != nil {
		return layout.CheckInt8(m.Quantised)
	}
	if len(m.Params) != m.Network.Size() {
		return fmt.Errorf("%d parameters, want %d", len(m.Params), m.Network.Size())
	}
	if i := flat.IndexNonFinite(m.Params); i >= 0 {
		return fmt.Errorf("%s is %v: %w", layout.Parameter(i), m.Params[i], ErrNaN)
	}
	return m.Network.compiled.CheckParams(m.Params)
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
	if want, shape := m.Schema.Input(), m.Network.compiled.Spec.Input; !slices.Equal(shape, want) {
		return fmt.Errorf("%s inputs for %s features", strings.Trim(fmt.Sprint(shape), "[]"),
			strings.Trim(fmt.Sprint(want), "[]"))
	}
	if n, want := m.Network.Outputs(), m.Network.outputsFor(m.Schema); n != want {
		return fmt.Errorf("%d outputs for label %s, want %d", n, m.Schema.Label, want)
	}
	return m.Network.compiled.CheckTables(m.Schema)
}

// outputsFor is the number of outputs that the network needs for a schema's label.
func (n *Network) outputsFor(s *schemas.Schema) int {
	if n.HasWindow() && s.LabelColumn().Kind == schemas.Numeric {
		return WindowOutputs
	}
	return s.Classes()
}
