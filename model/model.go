// Package model implements the models that a federation trains and serves: architectures, local
// training, prediction, metrics and the model file format.
//
//	network, err := model.MLP(16, 32).Compile()
//	params := network.Initial(seed)
//	trainer, err := model.NewTrainer(network, 32)
//	_, err = trainer.Train(ctx, params, x, y, model.TrainConfig{Epochs: 5, Rate: 0.1})
//	model.NewPredictor(network, params).Predict(x, logits)
//
// The implementation is in the packages under internal, which DESIGN.md lists. Package model is
// independent of federated rounds, and works on feature vectors. To predict from raw column values,
// use package predict.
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

// Model holds everything that a node needs to serve predictions. Exactly one of Params (float32)
// and Quantised (int8) is set. A model whose data has no schema, such as raw images, characters or
// histories, has only a Network and parameters.
type Model struct {
	Name string // name under which the model is released; must be valid UTF-8
	// Variant is the name of the model's variant. It is "float32" or "student" if the Params field
	// is set. It is "int8", "pruned-int8" or "student-int8" if the Quantised field is set.
	Variant    string
	Network    *Network            // the architecture, which takes the schema's features as input
	Schema     *schemas.Schema     // describes the input rows
	Statistics *schemas.Statistics // column statistics, used to standardise the features
	Params     []float32           // float32 parameters; must be Network.Size() finite values
	Quantised  []Int8Tensor        // int8 parameters, with one element for each of Network.Tensors()
	// Unseen determines what happens to a row with an unknown category or an out-of-range number.
	// If it is UnseenRefuse, the row is rejected. If it is empty, the row still gets a prediction.
	Unseen string
	Thresholds
	External *External // nil unless another program trains the model
}

// Thresholds holds the decision thresholds that are applied to predicted probabilities. Each is a
// probability from 0 to 1; 0 disables it.
type Thresholds struct {
	// Alert applies to a boolean label. A prediction's "alert" output is true if its probability is
	// at least Alert.
	Alert float64 `json:"alert,omitempty"`
	// Unsure applies to a category label. The model predicts no class if the most likely class has
	// a probability below Unsure.
	Unsure float64 `json:"unsure,omitempty"`
}

// Check returns an error if a threshold is not between 0 and 1.
func (t Thresholds) Check() error {
	return cmp.Or(setting.CheckRange("alert", t.Alert, 0, 1), setting.CheckRange("unsure",
		t.Unsure, 0, 1))
}

// UnseenRefuse means that rows with an unknown category, or with a number outside its column's
// range, get no prediction.
const UnseenRefuse = "refuse"

// Predictor returns a new predictor for the model. For speed, the predictor keeps rearranged copies
// of large weight matrices, so create a new one after changing Params. NewPredictor, by contrast,
// does not copy a network's weights.
func (m *Model) Predictor() *Predictor { return m.format().predictor() }

// Native returns a model that choir can run without an external trainer. If m is not an external
// model, it returns m. Otherwise it returns the equivalent model made of choir's layers, or an
// error that wraps ErrExternal if there is no equivalent.
func (m *Model) Native() (*Model, error) { return m.format().native() }

// Evaluate evaluates a classifier on rows of its schema. To evaluate other kinds of model, use
// package task.
func (m *Model) Evaluate(rows []schemas.Row) Evaluation {
	x, y := m.Statistics.Matrix(rows)
	return EvaluateClasses(m.Predictor(), m.Network.Outputs(), x, y)
}

// check returns an error for a model that Decode would reject.
func (m *Model) check() error {
	if !utf8.ValidString(m.Name) {
		return fmt.Errorf("the model's name is not valid UTF-8")
	}
	if err := cmp.Or(checkUnseen(m.Unseen), m.Thresholds.Check()); err != nil {
		return err
	}
	if m.Schema == nil || m.Statistics == nil {
		return fmt.Errorf("the model has no schema or no statistics")
	}
	if own := m.Statistics.Schema(); own != m.Schema && own.Digest() != m.Schema.Digest() {
		return fmt.Errorf("the model's statistics belong to a different schema")
	}
	if got, want := m.Statistics.Schema().Inputs(), m.Schema.Inputs(); got != want {
		return fmt.Errorf("the model's statistics are for %s inputs, but its schema has %s inputs",
			got, want)
	}
	if err := m.checkShape(); err != nil {
		return err
	}
	if (m.Params == nil) == (m.Quantised == nil) {
		return fmt.Errorf("the model must have either float or quantised parameters, but not both")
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
		return fmt.Errorf("the model has %d parameters; expected %d", len(m.Params), m.Network.Size())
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

// checkVariant returns an error if the variant's name does not match the type of the parameters
// (float32, or int8 if quantised is true).
func checkVariant(name string, quantised bool) error {
	want := slices.DeleteFunc(Variants(),
		func(v string) bool { return strings.HasSuffix(v, VariantInt8) != quantised })
	if !slices.Contains(want, name) {
		return fmt.Errorf("variant is %.20q; expected one of %v", name, want)
	}
	return nil
}

func checkUnseen(rule string) error {
	if rule != "" && rule != UnseenRefuse {
		return fmt.Errorf("unseen is %.20q; expected %s or an empty value", rule, UnseenRefuse)
	}
	return nil
}

// checkShape returns an error if the architecture does not fit the schema.
func (m *Model) checkShape() error {
	if m.Network == nil {
		return fmt.Errorf("the model has no architecture")
	}
	if want, shape := m.Schema.Input(), m.Network.compiled.Spec.Input; !slices.Equal(shape, want) {
		return fmt.Errorf("the network has %s inputs, but the schema has %s features",
			strings.Trim(fmt.Sprint(shape), "[]"),
			strings.Trim(fmt.Sprint(want), "[]"))
	}
	if n, want := m.Network.Outputs(), m.Network.outputsFor(m.Schema); n != want {
		return fmt.Errorf("the network has %d outputs, but label %s needs %d", n, m.Schema.Label, want)
	}
	return m.Network.compiled.CheckTables(m.Schema)
}

// outputsFor returns the number of outputs that the network needs for a schema's label.
func (n *Network) outputsFor(s *schemas.Schema) int {
	if n.HasWindow() && s.LabelColumn().Kind == schemas.Numeric {
		return WindowOutputs
	}
	return s.Classes()
}
