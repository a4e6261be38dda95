package tryout

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/present/leadtime"
	"choir.example/internal/present/names"
	"choir.example/internal/present/plot"
)

// Chart plots the errors at all lead times.
func (b *ByLead) Chart() plot.Chart {
	c := plot.Chart{Title: "RMSE (lower is better)",
		XLabel: "lead time in steps of " + leadtime.Text(b.Step, b.Step)}
	for k, f := range b.Forecasts {
		line := plot.Line{Name: b.display(k), Y: f.RMSE, Dashed: k > 0}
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
		c.Title = cmp.Or(c.Title, f.data.Schema.Label) // the node's only series has no name
		if !f.oneShop {
			c.Title = names.Display(f.evaluated[p.node].name) + ": " + c.Title
		}
		charts = append(charts, c)
	}
	return charts
}

func (m *Model) seriesChart(recipe *totals.Recipe, p plottedSeries, horizon int) plot.Chart {
	actual := plot.Line{Name: "actual"}
	forecast := plot.Line{Name: "forecast with 80 % interval"}
	var rows []schemas.Row
	for step := p.from; step <= p.origin+horizon; step++ {
		actual.X = append(actual.X, p.table.EpochDays(step))
		actual.Y = append(actual.Y, p.table.Total(p.Series, step))
		if step > p.origin {
			rows = append(rows, m.forecastRow(recipe, p.table, p.Series, p.origin, step))
		}
	}
	for i, value := range m.forecasts(p.node, rows) {
		step := p.origin + 1 + i
		low, high := m.mixes[p.node].Window(rows[i], value)
		if step < p.table.End() && math.IsNaN(p.table.Total(p.Series, step)) { // closed or unknown
			value, low, high = math.NaN(), math.NaN(), math.NaN()
		}
		forecast.X = append(forecast.X, p.table.EpochDays(step))
		forecast.Y = append(forecast.Y, value)
		forecast.Low = append(forecast.Low, low)
		forecast.High = append(forecast.High, high)
	}
	_, step := schemas.HorizonAndStep(m.data.Schema.History)
	return plot.Chart{Title: strings.Join(p.Names, ", "), Days: true, Hours: step < 24*time.Hour,
		XLabel: "forecast from " + p.table.Date(p.origin+1), Lines: []plot.Line{forecast, actual}}
}
