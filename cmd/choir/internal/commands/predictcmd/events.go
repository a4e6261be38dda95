package predictcmd

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/predict"
)

// checkEventFlags rejects the combinations that no model accepts.
func (c *Command) checkEventFlags() error {
	switch {
	case c.Rerank == nil:
		return nil
	case c.Candidates != nil:
		return usererr.Usage("--rerank and --candidates cannot be combined",
			"--rerank returns every listed item, and --candidates selects from them")
	case slices.ContainsFunc(c.Values, isRowsFile):
		return usererr.Usage("--rerank cannot be used with a data file",
			"re-rank one search at a time: choir predict MODEL KEY=VALUE --rerank ITEM,ITEM")
	}
	return nil
}

// predictEvent makes a prediction from an event recommender's model file. Package predict does not
// offer --target and --rerank.
func (c *Command) predictEvent(m *model.Model, values map[string]any) (a predict.Answer, _ error) {
	release, err := predictor.New(m)
	if err != nil {
		return a, err
	}
	var w predictor.Warnings
	rows, err := m.Schema.ReadInputs(1, func(yield func(string, *schemas.Values) bool) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if !yield(name, &schemas.Values{Mixed: []any{values[name]}}) {
				return
			}
		}
	}, release.UnseenHandler(&w), &schemas.RowBuffer{})
	if err != nil {
		return a, err
	}
	predictor.WarnWithoutNode(m.Schema, rows[0], &w)
	q := predictor.Request{Features: make([]float32, m.Network.Inputs()), Items: c.Items,
		Reasons: c.Reasons, Exclude: predictor.EncodeItems(c.Exclude),
		Candidates: predictor.EncodeItems(c.Candidates), Rerank: predictor.EncodeItems(c.Rerank),
		Ranker: release.WithoutNode()(rows)}
	if c.Target != "" {
		q.Target = c.Target
	}
	m.Statistics.RowFeatures(rows, q.Features)
	a.Outputs, err = release.Predict(q, &w, new([]float32))
	a.Warnings = w.Lines()
	return a, err
}
