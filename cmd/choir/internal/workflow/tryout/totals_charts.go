package tryout

import (
	"cmp"
	"slices"
	"strings"

	"choir.example/internal/data/totals"
	"choir.example/internal/eval/scorecard"
	"choir.example/internal/present/names"
	"choir.example/internal/present/plot"
	"choir.example/model"
)

// Chart plots the errors at all lead times.
func (b *ByLead) Chart() plot.Chart {
	c := plot.Chart{Title: "RMSE (lower is better)", XLabel: "lead time in steps of " + b.Step}
	for k, f := range b.Forecasts {
		line := plot.Line{Name: f.Name, Y: f.RMSE, Dashed: k > 0}
		for i := range f.RMSE {
			line.X = append(line.X, float64(1+i))
		}
		c.Lines = append(c.Lines, line)
	}
	return c
}

// plottedSeries is one node's series, with the steps at which its chart and its forecast start.
type plottedSeries struct {
	*totals.Series
	table              *totals.Table
	node, from, origin int
	sold               float64 // up to the origin, so that later peaks do not select the series
}

// largestSeries plots the last forecast of a whole horizon for the series that sold most before it.
func (m *Model) largestSeries(f *fleet) (charts []plot.Chart) {
	const maxShown, minHistory = 6, 28
	recipe, horizon := totals.NewRecipe(f.data.Schema), totals.Horizon(f.data.Schema.History)
	var all []plottedSeries
	for i, n := range f.evaluated {
		table, origin := n.testPeriod(recipe)
		origin = max(origin, table.End()-1-horizon)
		for _, s := range table.Active(origin) {
			p := plottedSeries{s, table, i, origin + 1 - max(3*horizon, minHistory), origin, 0}
			for step := p.from; step <= origin; step++ {
				if total := table.Total(s, step); total > 0 {
					p.sold += total
				}
			}
			all = append(all, p)
		}
	}
	slices.SortStableFunc(all, func(a, b plottedSeries) int { return cmp.Compare(b.sold, a.sold) })
	for _, p := range all[:min(len(all), maxShown)] {
		c := m.seriesChart(recipe, p, horizon)
		if !f.oneShop {
			c.XLabel = names.Display(f.evaluated[p.node].name) + ", " + c.XLabel
		}
		charts = append(charts, c)
	}
	return charts
}

func (m *Model) seriesChart(recipe *totals.Recipe, p plottedSeries, horizon int) plot.Chart {
	actual, forecast := plot.Line{Name: "actual"}, plot.Line{Name: "forecast with 80 % interval"}
	var batch scorecard.Batch
	for step := p.from; step <= p.origin+horizon; step++ {
		x := p.table.EpochDays(step)
		actual.X, actual.Y = append(actual.X, x), append(actual.Y, p.table.Total(p.Series, step))
		if step > p.origin {
			row := recipe.Row(p.table, p.Series, step)
			recipe.FillAt(p.table, row, step-p.origin)
			row[m.data.Schema.LabelPlace()] = 0 // may be unknown, and the score is not used
			batch.Rows, forecast.X = append(batch.Rows, row), append(forecast.X, x)
		}
	}
	m.Score(batch, func(b scorecard.Batch, x, outputs []float32) {
		m.predictors[p.node](b, x, outputs)
		answer := m.Task.Answer(model.Thresholds{}, outputs)
		forecast.Y = append(forecast.Y, answer[0].Numbers...)
		for ends := range slices.Chunk(answer[1].Numbers, 2) {
			forecast.Low, forecast.High = append(forecast.Low, ends[0]), append(forecast.High, ends[1])
		}
	})
	return plot.Chart{Title: strings.Join(p.Names, ", "), Days: true,
		XLabel: "forecast after " + p.table.Date(p.origin), Lines: []plot.Line{forecast, actual}}
}
