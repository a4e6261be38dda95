package tryout

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"choir.example/internal/data/totals"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/format"
	"choir.example/internal/present/leadtime"
)

// maxLeadForecasts bounds the totals that ByLead scores, times their lead times.
const maxLeadForecasts = 300_000

// ByLead holds the errors of forecasts of the same test totals at every lead time.
type ByLead struct {
	Step      string       `json:"step"`
	Totals    int          `json:"totals"`
	Forecasts []LeadErrors `json:"forecasts"` // the served model, then the baselines
}

// LeadErrors holds the errors of a model or a baseline.
type LeadErrors struct {
	Name string `json:"name"`
	// RMSE starts at one step ahead. It ends at the horizon, unless the test period is shorter.
	RMSE []float64 `json:"rmse"`
}

// errorsByLead returns nil if no test total can be forecast at all lead times.
func (m *Model) errorsByLead(f *fleet, seed uint64) *ByLead {
	recipe := totals.NewRecipe(f.data.Schema)
	samples, leads := f.leadSamples(recipe, rand.New(rand.NewPCG(seed, 2)))
	by := &ByLead{f.data.Schema.History.Step, len(slices.Concat(samples...)),
		[]LeadErrors{{Name: m.Name}}}
	if by.Totals == 0 {
		return nil
	}
	for _, b := range f.series.shown {
		by.Forecasts = append(by.Forecasts, LeadErrors{Name: b.Name("rmse")})
	}
	baselines := m.Baselines(scorecard.NewKnown(m.data.Schema)) // these read only Batch.Naive
	for lead := 1; lead <= leads; lead++ {
		scores := make([][]scorecard.Scores, len(by.Forecasts))
		for i, records := range samples {
			var batch scorecard.Batch
			for _, r := range records {
				row := slices.Clone(r.row)
				recipe.FillAt(r.table, row, lead)
				batch.Rows = append(batch.Rows, row)
				batch.Naive = append(batch.Naive, recipe.Naive(r.table, row))
			}
			scores[0] = append(scores[0], m.Score(batch, m.predictors[i]))
			for k, b := range f.series.shown {
				scores[1+k] = append(scores[1+k], m.Score(batch, baselines[b]))
			}
		}
		for k, perNode := range scores {
			one := &by.Forecasts[k]
			one.RMSE = append(one.RMSE, scorecard.Combine(m.Task, perNode...).Primary())
		}
	}
	return by
}

// testedLeads returns the horizon in steps, or the longest test period if that is shorter.
func (f *fleet) testedLeads(recipe *totals.Recipe) (leads int) {
	for _, n := range f.evaluated {
		table, origin := n.testPeriod(recipe)
		leads = max(leads, table.End()-1-origin)
	}
	return min(leads, totals.Horizon(f.data.Schema.History))
}

// leadSamples returns the longest lead time that can be tested, and for each node a sample of the
// test totals that allow it: the origin follows the training period and the series' first sale.
func (f *fleet) leadSamples(
	recipe *totals.Recipe, rng *rand.Rand,
) (samples [][]*record, leads int) {
	leads = f.testedLeads(recipe)
	for _, n := range f.evaluated {
		table, origin := n.testPeriod(recipe)
		fair := slices.DeleteFunc(slices.Clone(n.testRecords), func(r *record) bool {
			s, step := recipe.Locate(table, r.row)
			return step-leads < origin || !table.IsActive(s, step-leads)
		})
		share := float64(len(n.test)) / float64(len(f.data.TestRows))
		samples = append(samples, sampleOf(fair, 1+int(share*maxLeadForecasts)/leads, rng))
	}
	return samples, leads
}

// Title describes the numbers in Table.
func (b *ByLead) Title() string {
	return fmt.Sprintf("RMSE by lead time in steps of %s, each on the same %s",
		leadtime.Text(b.Step, b.Step), format.Count(b.Totals, "test total"))
}

// display returns the name under which the k-th forecast is shown.
func (b *ByLead) display(k int) string {
	if k == 0 {
		return mixName(b.Forecasts[k].Name)
	}
	return b.Forecasts[k].Name
}

// Table returns the errors at up to four lead times. The first row is the header.
func (b *ByLead) Table() [][]any {
	rows, last := [][]any{{"forecast"}}, len(b.Forecasts[0].RMSE)
	for k := range b.Forecasts {
		rows = append(rows, []any{b.display(k)})
	}
	for _, lead := range slices.Compact([]int{1, max(last/4, 1), (last + 1) / 2, last}) {
		rows[0] = append(rows[0], lead)
		for k, f := range b.Forecasts {
			rows[1+k] = append(rows[1+k], format.Metric(f.RMSE[lead-1]))
		}
	}
	return rows
}
