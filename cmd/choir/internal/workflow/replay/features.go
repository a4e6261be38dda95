package replay

import (
	"math"
	"strconv"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/scorecard"
)

// A shop stores its rows as they happen, but a replay's node receives them only when their period
// or their label delay ends. The replay therefore computes the history features of its requests,
// and sends them as inputs.

// features computes the history features of one node's rows. It is nil for a schema without them,
// and for totals.
type features struct {
	job    *schemas.Schema
	recipe *history.Recipe
	index  *history.Index
}

func newFeatures(table *schemas.Schema) *features {
	if table.History == nil || table.History.Totals {
		return nil
	}
	job := table.WithoutKeys()
	return &features{job, history.NewRecipe(job), history.NewIndex(job)}
}

// add adds the queries' rows to the node's history, and sets their features.
func (f *features) add(t *table, queries []query) error {
	if f == nil {
		return nil
	}
	rows, err := t.read(f.job, queries)
	if err != nil {
		return err
	}
	label, at := *f.job.LabelColumn(), f.job.LabelPlace()
	label.Min, label.Max = -math.MaxFloat64, math.MaxFloat64 // as in a table that grows
	for i, row := range rows {
		if err := schemas.FromText(&label, queries[i].Row[t.label], row[at:at+1]); err != nil {
			return err
		}
		f.index.Add(f.job, row, true)
	}
	for i, row := range rows {
		f.recipe.Fill(f.index, row)
		queries[i].features = f.recipe.Features(row)
		if scorecard.IsSeries(f.job) {
			queries[i].naive = new(f.recipe.Naive(f.index, row))
		}
	}
	return nil
}

// feature returns history feature k as a request's input, which is nil if the value is missing.
func (q query) feature(k int) any {
	if q.features == nil || math.IsNaN(q.features[k]) {
		return nil
	}
	return strconv.FormatFloat(q.features[k], 'g', -1, 64)
}

// arrivalDelay returns how long a row stays away from its node. A model must not train on the rows
// between a forecast and its time.
func arrivalDelay(s *schemas.Schema) time.Duration {
	if !s.Problem().IsForecast() {
		return schemas.LabelDelay(s)
	}
	horizon, step := schemas.HorizonAndStep(s.History)
	return schemas.LabelDelay(s) + horizon - step
}
