// Package compress makes smaller models from a trained one: by int8 quantisation, by pruning, or by
// distillation into a student of any architecture. None of them uses a private row. Quantisation
// reads only the weights; the others also read public rows, or synthetic ones that are drawn from
// the federated statistics.
package compress

import (
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// Int8 quantises a float model's weights to symmetric int8 with one scale for each output channel
// (Jacob et al. 2018, §2.1; Krishnamoorthi 2018, §3.1). Biases stay float32; activations are
// quantised row by row during predictions. The result shares the model's schema and statistics. If
// its inputs are raw, it has further layers that standardise them before they are rounded.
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

// Prune returns the int8 model without the given share of the float model's weights, those of the
// smallest magnitude; see model.PruneInt8. x are public rows of features that correct the biases;
// nil stands for synthetic rows, or for none if they cannot be drawn.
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

// correctsOnSynthetic reports whether synthetic rows may correct a pruned model's biases. Noise
// says nothing about what an imported network, which has frozen layers, makes of images.
func correctsOnSynthetic(m *model.Model) bool {
	imported := slices.ContainsFunc(m.Network.Tensors(), func(t model.Tensor) bool { return t.Frozen })
	return !hasTextOrSequence(m.Schema) && (m.Schema.Image == nil || !imported)
}

// So many synthetic rows correct biases, or fewer if they have more than so many features.
const (
	biasCorrectionRows   = 1000
	biasCorrectionValues = 1 << 24
)

// Synthesises reports whether synthetic rows of a schema resemble real ones enough to teach a
// student. Texts, histories and images do not: their words, items and pixels are drawn
// independently of each other.
func Synthesises(s *schemas.Schema) bool { return s.Image == nil && !hasTextOrSequence(s) }

// hasTextOrSequence reports whether a column holds several words or items.
func hasTextOrSequence(s *schemas.Schema) bool {
	return slices.ContainsFunc(s.Columns,
		func(c schemas.Column) bool { return c.Kind == schemas.Text || c.Kind == schemas.Sequence })
}
