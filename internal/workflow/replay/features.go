package replay

import (
	"math"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
)

// A shop stores its rows as they happen, but a replay's node receives them only when their period
// or their label delay ends. The replay therefore computes the history features of its requests,
// and sends them as inputs.

// features computes the history features of one node's rows. It is nil for a schema without them.
type features struct {
	job    *schemas.Schema
	recipe *history.Recipe
	index  *history.Index
}

func newFeatures(table *schemas.Schema) *features {
	if table.History == nil {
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
	rows, err := f.job.ReadInputs(len(queries), func(yield func(string, *schemas.Values) bool) {
		for _, input := range t.inputs(queries) {
			if !yield(input.Name, &schemas.Values{Mixed: input.Data}) {
				return
			}
		}
	}, func(string, int, string, string) {}, &schemas.RowBuffer{})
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

// movingAverage returns the mean label of the last seven known steps of the first entity, or NaN.
func (q query) movingAverage() float64 { return q.features[0] }

// arrivalDelay returns how long a row stays away from its node. A model must not train on the rows
// between a forecast and its time.
func arrivalDelay(s *schemas.Schema) time.Duration {
	if !schemas.IsForecast(s) {
		return schemas.LabelDelay(s)
	}
	horizon, step := schemas.HorizonAndStep(s.History)
	return schemas.LabelDelay(s) + horizon - step
}

// entityOf returns the id of a row's first entity. Its rows belong on one node.
func (t *table) entityOf(r Row) string {
	var id []string
	for _, column := range t.entity {
		id = append(id, r[column])
	}
	return strings.Join(id, "\x00")
}
