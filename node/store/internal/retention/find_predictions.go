package retention

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"choir.example/internal/data/history"
	"choir.example/internal/data/predictionlog"
	"choir.example/internal/data/schemas"
	"choir.example/node/store/internal/forget"
	"choir.example/node/store/internal/table"
)

// The columns that a logged prediction has besides its inputs.
const keyColumn, servedColumn, sharedColumn = "(key)", "(served)", "(federated)"

// searchLog finds the owner's logged predictions, and those with the given keys.
func (o *Owned) searchLog(pass *table.RowPass, keys map[predictionlog.Key]bool, values bool) error {
	log, visitors := pass.Predictions(), forget.VisitorsOf(pass.Schema())
	times, now := forget.TimesOf(pass.Schema()), pass.Now().Unix()
	ids := forget.IdentitiesOf(pass.Schema())
	var failed error
	for _, p := range log.Periods(predictionlog.ChunkPrefix) {
		release := sync.OnceValues(func() (*schemas.Schema, error) { return log.Schema(p) })
		if s, _ := release(); s.Problem() == schemas.Totals {
			continue // such forecasts are for items, and hold nothing of a customer
		}
		err := log.Each(p.Prefix(), func(h *predictionlog.Header, e *predictionlog.Entry) {
			row, m := pass.AsRow(h, e)
			if !ids.Has(row, table.ProvenanceOf(m), o.covered) && !keys[e.Key] {
				return
			}
			found := o.predictionsOf(p.Model, true)
			found.Count++
			found.Owners, o.latest = visitors.Names(), max(o.latest, times.Latest(row, e.At, now))
			if s, err := release(); err != nil {
				failed = err
			} else if values {
				shown := found.describeEntry(s, e)
				found.describeIdentity(pass.Schema(), row, shown)
				found.Rows = append(found.Rows, OwnedRow{From: fmt.Sprintf("release %d", p.Release),
					Arrived: time.Unix(e.At, 0).UTC(), Hidden: o.suspended, Values: shown})
			}
		})
		failed = cmp.Or(failed, err)
	}
	if !values {
		return nil // an erasure destroys the chunks that cannot be read
	}
	return failed
}

// predictionsOf returns the result for a model's logged or cached predictions.
func (o *Owned) predictionsOf(model string, logged bool) *OwnedRows {
	i := slices.IndexFunc(o.Predictions,
		func(r OwnedRows) bool { return r.Name == model && r.Logged == logged })
	if i < 0 {
		i = len(o.Predictions)
		o.Predictions = append(o.Predictions, OwnedRows{Name: model, Logged: logged})
	}
	return &o.Predictions[i]
}

// describeEntry returns the values of a logged prediction, and adds its columns to r.
func (r *OwnedRows) describeEntry(s *schemas.Schema, e *predictionlog.Entry) map[string]any {
	if len(e.History) > 0 {
		copy(history.NewRecipe(s).Features(e.Inputs), e.History)
	}
	d := forget.NewDescriber(s)
	values := d.Values(e.Inputs)
	delete(values, s.Label)
	values[keyColumn] = fmt.Sprintf("%016x", e.Key)
	values[servedColumn], values[sharedColumn] = readable(s, e.Served()), readable(s, e.Shared)
	for _, name := range append([]string{keyColumn, servedColumn, sharedColumn}, d.Columns...) {
		if name != s.Label && !slices.Contains(r.Columns, name) {
			r.Columns = append(r.Columns, name)
		}
	}
	r.Hashed = append([]string{keyColumn}, d.Hashed...)
	return values
}

// describeIdentity adds the owners and the time that a logged prediction stores beside its inputs.
// The row has the table's schema s.
func (r *OwnedRows) describeIdentity(s *schemas.Schema, row schemas.Row, values map[string]any) {
	d := forget.NewDescriber(s)
	stored := d.Values(row)
	for _, name := range predictionlog.IdentityColumns(s) {
		if values[name] != nil {
			continue
		}
		values[name] = stored[name]
		if !slices.Contains(r.Columns, name) {
			r.Columns = append(r.Columns, name)
		}
		if slices.Contains(d.Hashed, name) && !slices.Contains(r.Hashed, name) {
			r.Hashed = append(r.Hashed, name)
		}
	}
}

// readable returns a predicted number or probability, or the likeliest class.
func readable(s *schemas.Schema, answer []float64) any {
	if label := s.LabelColumn(); label.Kind == schemas.Category {
		return label.Categories[slices.Index(answer, slices.Max(answer))]
	}
	return json.Number(strconv.FormatFloat(answer[0], 'f', -1, 32))
}
