package replay

import (
	"context"
	"fmt"
	"slices"

	"choir.example/model"
	"choir.example/model/predict"
	choirv1 "choir.example/proto/choir/v1"
)

// firstModel is what the nodes would serve if the job had run only once.
type firstModel struct{ *predict.Release }

// loadFirst fetches the variant of a release that nodes serve.
func (f *fleet) loadFirst(ctx context.Context, version uint64) (*firstModel, error) {
	r, err := f.Operator().GetRelease(ctx,
		&choirv1.ReleaseRequest{Model: f.job.Spec.Model, Version: version})
	if err != nil {
		return nil, fmt.Errorf("fetch the first model: %w", err)
	}
	served := max(0, slices.IndexFunc(r.Variants,
		func(v *choirv1.Variant) bool { return v.Published && v.Name == model.VariantInt8 }))
	file, err := f.Blob(ctx, r.Variants[served].Blob)
	if err != nil {
		return nil, fmt.Errorf("fetch the first model: %w", err)
	}
	release, err := predict.Load(file)
	return &firstModel{release}, err
}

func (m *firstModel) answer(t *table, rows []row) ([]answer, error) {
	answers := make([]answer, len(rows))
	for k, r := range rows {
		values := map[string]any{}
		for i, name := range t.columns {
			if r[i] != "" && slices.Contains(m.Inputs, name) {
				values[name] = r[i]
			}
		}
		a, err := m.Predict(values, predict.Options{})
		if err != nil {
			return nil, fmt.Errorf("ask the first model: %w", err)
		}
		for _, o := range a.Outputs {
			if isScored(o.Name) {
				answers[k] = answer{o.Numbers, m.Labels}
			}
		}
	}
	return answers, nil
}
