package tryout

import (
	"fmt"
	"math"
	"math/rand/v2"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/predict/forecast"
	"choir.example/internal/present/format"
)

// maxCoveredTotals bounds the totals on which coverage is measured.
const maxCoveredTotals = 100_000

// MixCoverage says how often the mix's intervals and stock covered the sales of the test period.
type MixCoverage struct {
	// Interval is the share of the totals that lay within their 80 % interval.
	Interval float64 `json:"interval"`
	Totals   int     `json:"totals"`
	// Steps is the length of a period: the horizon, or the test period if that is shorter.
	Steps   int             `json:"steps"`
	Periods int             `json:"periods"` // summed over the series
	Stock   []StockCoverage `json:"stock"`
}

// StockCoverage is the share of the periods through which the stock for a probability lasted.
type StockCoverage struct {
	Probability float64 `json:"probability"`
	Reached     float64 `json:"reached"`
}

// coverage cuts each node's test period into consecutive periods, and forecasts each from its
// start. It returns nil if there is nothing to forecast.
func (m *Model) coverage(f *fleet, seed uint64) *MixCoverage {
	recipe := totals.NewRecipe(f.data.Schema)
	c := &MixCoverage{Steps: f.testedLeads(recipe),
		Stock: []StockCoverage{{Probability: .8}, {Probability: .9}, {Probability: .95}}}
	rng := rand.New(rand.NewPCG(seed, 3))
	share := maxCoveredTotals * float64(f.totals.Used) / float64(f.totals.Totals*len(f.data.TestRows))
	for i, n := range f.evaluated {
		var covers []forecast.Cover
		for _, s := range c.Stock {
			covers = append(covers, m.mixes[i].Cover(c.Steps, s.Probability))
		}
		table, origin := n.testPeriod(recipe)
		for ; origin+c.Steps < table.End(); origin += c.Steps {
			for _, s := range table.Active(origin) {
				if rng.Float64() < share {
					rows, sold := m.period(recipe, table, s, origin, c.Steps)
					c.count(m.mixes[i], covers, rows, m.forecasts(i, rows), sold)
				}
			}
		}
	}
	if c.Periods == 0 {
		return nil
	}
	c.Interval /= float64(c.Totals)
	for k := range c.Stock {
		c.Stock[k].Reached /= float64(c.Periods)
	}
	return c
}

// period returns the rows and the sales of a series in the steps after `origin`, except those that
// are closed or unknown.
func (m *Model) period(
	recipe *totals.Recipe, t *totals.Table, s *totals.Series, origin, steps int,
) (rows []schemas.Row, sold []float64) {
	for step := origin + 1; step <= origin+steps; step++ {
		if total := t.Total(s, step); !math.IsNaN(total) {
			rows = append(rows, m.forecastRow(recipe, t, s, origin, step))
			sold = append(sold, max(total, m.data.Schema.LabelColumn().Min))
		}
	}
	return rows, sold
}

// count adds one series' period to c, whose shares are still counts. `covers` is parallel
// to c.Stock.
func (c *MixCoverage) count(
	mix *forecast.Mix, covers []forecast.Cover, rows []schemas.Row, values, sold []float64,
) {
	if len(rows) == 0 {
		return
	}
	var sum float64
	for i, row := range rows {
		sum += sold[i]
		if low, high := mix.Window(row, values[i]); low <= sold[i] && sold[i] <= high {
			c.Interval++
		}
	}
	for k, cover := range covers {
		if sum <= cover.Stock(rows, values) {
			c.Stock[k].Reached++
		}
	}
	c.Totals += len(rows)
	c.Periods++
}

func (c *MixCoverage) note() string {
	s := c.Stock
	return fmt.Sprintf("The 80 %% interval covered %s of %s.\n"+
		"The stock for --cover %v, %v and %v lasted in %s, %s and %s of %s of %s.",
		percent(c.Interval), format.Count(c.Totals, "test total"),
		s[0].Probability, s[1].Probability, s[2].Probability,
		percent(s[0].Reached), percent(s[1].Reached), percent(s[2].Reached),
		format.Count(c.Periods, "period"), format.Count(c.Steps, "step"))
}

func percent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }
