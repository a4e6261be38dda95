package replay

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/encoding/safetensors"
	"choir.example/model"
	"choir.example/model/predict"
	choirv1 "choir.example/proto/choir/v1"
)

// firstModel is the job's first release: the model that the nodes would serve if the job never
// retrained.
type firstModel struct {
	*predict.Release
	model   *model.Model
	repeats bool // the model also recommends items that a customer already has
}

// loadFirstModel downloads and loads the variant of the given release that nodes serve.
func (f *Fleet) loadFirstModel(ctx context.Context, version uint64) (*firstModel, error) {
	var file []byte
	err := f.Retry(ctx, func(ctx context.Context) error {
		r, err := f.Operator().GetRelease(ctx,
			&choirv1.ReleaseRequest{Model: f.job.Spec.Model, Version: version})
		if err != nil {
			return err
		}
		served := max(0, slices.IndexFunc(r.Variants,
			func(v *choirv1.Variant) bool { return v.Published && v.Name == model.VariantInt8 }))
		file, err = f.Blob(ctx, r.Variants[served].Blob)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("fetch the first model: %w", err)
	}
	m, err := model.Decode(file)
	if err != nil {
		return nil, err
	}
	if file, err = safetensors.Attach(file, f.encoders); err != nil {
		return nil, err
	}
	release, err := predict.Load(file)
	if err != nil {
		return nil, err
	}
	return &firstModel{release, m, m.Network.Repeats()}, nil
}

func (m *firstModel) predict(t *table, queries []query) ([]prediction, error) {
	predictions := make([]prediction, len(queries))
	for k, q := range queries {
		values, options := map[string]any{}, predict.Options{}
		for i, name := range t.columns {
			if q.Row[i] != "" && slices.Contains(m.Inputs, name) {
				values[name] = q.Row[i]
			}
		}
		for i, name := range t.features {
			values[name] = q.feature(i)
		}
		if t.history != nil {
			values[t.history.Name] = q.history(t)
		}
		if t.history != nil && !m.repeats {
			options.Filter = &predict.Filter{Exclude: q.purchases()}
		}
		a, err := m.Predict(values, options)
		if err != nil {
			return nil, fmt.Errorf("predict with the first model: %w", err)
		}
		for _, o := range a.Outputs {
			if isScoredOutput(o.Name) {
				predictions[k] = prediction{o.Numbers, m.Labels, o.Texts}
			}
		}
	}
	return predictions, nil
}
