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
type firstModel struct {
	*predict.Release
	repeats bool // the job is a recommender that also offers what a customer has
}

// loadFirst fetches the variant of a release that nodes serve.
func (f *fleet) loadFirst(ctx context.Context, version uint64) (*firstModel, error) {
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
	if file, err = f.files.Attach(file, m.Schema); err != nil {
		return nil, err
	}
	release, err := predict.Load(file)
	if err != nil {
		return nil, err
	}
	return &firstModel{release, m.Network.Repeats()}, nil
}

func (m *firstModel) answer(t *table, questions []question) ([]answer, error) {
	answers := make([]answer, len(questions))
	for k, q := range questions {
		values, options := map[string]any{}, predict.Options{}
		for i, name := range t.columns {
			if q.row[i] != "" && slices.Contains(m.Inputs, name) {
				values[name] = q.row[i]
			}
		}
		if t.history != nil {
			values[t.history.Name] = q.history(t)
		}
		if t.history != nil && !m.repeats {
			options.Filter = &predict.Filter{Exclude: q.had()}
		}
		a, err := m.Predict(values, options)
		if err != nil {
			return nil, fmt.Errorf("ask the first model: %w", err)
		}
		for _, o := range a.Outputs {
			if isScored(o.Name) {
				answers[k] = answer{o.Numbers, m.Labels, o.Texts}
			}
		}
	}
	return answers, nil
}
