package replay

import (
	"context"
	"fmt"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/predict/personal"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/textencoder"
	"choir.example/internal/textencoder/vectors"
	"choir.example/model"
	choirv1 "choir.example/proto/choir/v1"
)

// frozenRelease is what the nodes would serve if nothing were retrained from now on: a release, and
// each node's personal model or mix.
type frozenRelease struct {
	release  *predictor.Release
	model    *model.Model
	personal []*personal.Model // by node; nil for a node without one
	mixes    []*forecast.Mix   // by node; see mixOf
	encoders vectors.Set
	repeats  bool // the model also recommends items that a customer already has
}

// personalModels is implemented by the in-process handler of a node.
type personalModels interface {
	PersonalModel(name string) *personal.Model
}

// freezeRelease downloads and loads the variant of the given release that nodes serve.
func (f *Fleet) freezeRelease(ctx context.Context, version uint64) (*frozenRelease, error) {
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
		return nil, fmt.Errorf("fetch release %d: %w", version, err)
	}
	m, err := model.Decode(file)
	if err != nil {
		return nil, err
	}
	if m, err = m.Native(); err != nil {
		return nil, err
	}
	frozen := &frozenRelease{model: m, repeats: m.Network.Repeats(), encoders: vectors.Set{}}
	for digest, file := range f.encoders {
		if frozen.encoders[digest], err = textencoder.Open(file); err != nil {
			return nil, err
		}
	}
	for _, member := range f.Members {
		var own *personal.Model
		if !member.offline {
			own = f.Node(member.Name).Handler().(personalModels).PersonalModel(f.job.Spec.Model)
		}
		frozen.personal = append(frozen.personal, own)
	}
	frozen.mixes = make([]*forecast.Mix, len(f.Members))
	frozen.release, err = predictor.New(m)
	return frozen, err
}

func (m *frozenRelease) predict(t *table, node int, q query) (p prediction, _ error) {
	schema := m.model.Schema
	rows, err := t.read(schema, []query{q})
	if err != nil {
		return p, err
	}
	if _, err := m.encoders.EncodeRows(schema, rows); err != nil {
		return p, err
	}
	request := predictor.Request{Features: make([]float32, m.model.Network.Inputs())}
	m.model.Statistics.RowFeatures(rows, request.Features)
	if q.table != nil {
		mix := m.mixOf(node, q.table, rows[0])
		request.Adjust = func(outputs []float32) { mix.Adjust(rows, outputs) }
	} else if own := m.personal[node]; own != nil {
		request.Adjust = func(outputs []float32) { own.Adjust(rows, outputs) }
	}
	if t.history != nil && !m.repeats {
		request.Exclude = predictor.EncodeItems(q.purchases())
	}
	outputs, err := m.release.Predict(request, &predictor.Warnings{}, new([]float32))
	for _, o := range outputs {
		if isScoredOutput(o.Name) {
			p = prediction{o.Numbers, o.Texts}
		}
	}
	if label := schema.LabelColumn(); label.Kind == schemas.Category {
		p.names = label.Categories
	}
	return p, err
}

// mixOf returns a node's mix of totals. It keeps the weights that were known a horizon before the
// node's first row.
func (m *frozenRelease) mixOf(node int, table *totals.Table, row schemas.Row) *forecast.Mix {
	if m.mixes[node] == nil {
		schema := m.model.Schema
		_, step := totals.NewRecipe(schema).Locate(table, row)
		origin := step - totals.Horizon(schema.History)
		m.mixes[node] = forecast.New(m.model, m.model.Predictor(), table, origin)
	}
	return m.mixes[node]
}
