// Package compress derives smaller models from a trained model, by int8 quantisation ([Int8]),
// pruning ([Prune]) or distillation into a student of any architecture ([Distil]).
//
// None of these methods uses private rows. Quantisation reads only the weights. Pruning and
// distillation also read public rows, or synthetic rows sampled from the federated statistics.
package compress

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Int8 quantises a float model's weights to symmetric int8 with one scale for each output channel
// (Jacob et al. 2018, §2.1; Krishnamoorthi 2018, §3.1). Biases stay float32; activations are
// quantised row by row at prediction time. The result shares the model's schema and statistics. If
// the model has raw inputs, the result has extra layers that standardise the inputs before they are
// quantised.
func Int8(m *model.Model) (*model.Model, error) {
	network, params, err := withStandardisedInputs(m)
	var tensors []model.Int8Tensor
	if err == nil {
		tensors, err = model.Quantise(network, params)
	}
	if err != nil {
		return nil, fmt.Errorf("quantise model %s: %w", m.Name, err)
	}
	q := *m
	q.Network, q.Params, q.Quantised, q.Variant = network, nil, tensors, model.VariantInt8
	if m.Variant == model.VariantStudent {
		q.Variant = model.VariantStudentInt8
	}
	return &q, nil
}

// Prune sets the given fraction of a model's weights to zero, starting with the smallest in
// magnitude. It returns an int8 model; see model.PruneInt8. x holds the features of public rows,
// which are used to correct the biases. If x is nil, Prune uses synthetic rows, or skips the
// correction if it cannot generate suitable rows.
func Prune(m *model.Model, share float64, x []float32) (*model.Model, error) {
	if x == nil && m.Schema != nil && correctsOnSynthetic(m) {
		x = m.Statistics.Synthetic(min(biasCorrectionRows, 1+biasCorrectionValues/m.Network.Inputs()), 0)
	}
	network, params, err := withStandardisedInputs(m)
	var tensors []model.Int8Tensor
	if err == nil {
		tensors, err = model.PruneInt8(network, params, share, x)
	}
	if err != nil {
		return nil, fmt.Errorf("prune model %s: %w", m.Name, err)
	}
	q := *m
	q.Network, q.Params, q.Quantised, q.Variant = network, nil, tensors, model.VariantPrunedInt8
	return &q, nil
}

// correctsOnSynthetic reports whether synthetic rows are suitable for correcting a pruned model's
// biases. They are unsuitable for texts and sequences. They are also unsuitable for imported image
// networks (recognised by their frozen layers), which respond very differently to noise and to real
// images.
func correctsOnSynthetic(m *model.Model) bool {
	imported := slices.ContainsFunc(m.Network.Tensors(), func(t model.Tensor) bool { return t.Frozen })
	return !hasTextOrSequence(m.Schema) && (m.Schema.Image == nil || !imported)
}

// Bias correction uses biasCorrectionRows synthetic rows, or fewer if the rows would hold more than
// biasCorrectionValues values in total.
const (
	biasCorrectionRows   = 1000
	biasCorrectionValues = 1 << 24
)

// Synthesises reports whether synthetic rows of a schema are realistic enough to train a student.
// It returns false for texts, sequences and images, because their words, items and pixels are
// sampled independently of each other.
func Synthesises(s *schemas.Schema) bool { return s.Image == nil && !hasTextOrSequence(s) }

// hasTextOrSequence reports whether the schema has a text or sequence column.
func hasTextOrSequence(s *schemas.Schema) bool {
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Text || c.Kind == schemas.Sequence })
}
