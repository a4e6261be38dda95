package runs

import (
	"math"

	"choir.example/internal/present/plot"
)

// Chart plots the metric and, as a second line if it is known, the baseline. The runs are oldest
// first. It omits unreleased trials, whose settings the job did not adopt, results on too few
// rows, and the runs before a change of metric. It returns false if there is nothing to plot.
func Chart(all []Run) (c plot.Chart, ok bool) {
	var metric string
	for _, r := range all {
		h, x := r.Result, float64(r.Number)
		if h == nil || h.LacksRows() || r.Trial && r.Release == 0 {
			continue
		}
		if !ok || h.Metric != metric {
			c = plot.Chart{XLabel: "run", MinSpan: math.Abs(*h.Value) / 10,
				Lines: []plot.Line{{Name: "the run's model", End: true}, {Name: "baseline", Dashed: true}}}
		}
		c.Title, metric, ok = h.Title(), h.Metric, true
		for i, y := range []*float64{h.Value, h.Baseline} {
			if y != nil {
				l := &c.Lines[i]
				l.X, l.Y = append(l.X, x), append(l.Y, *y)
			}
		}
	}
	if ok && c.Lines[1].X == nil {
		c.Lines = c.Lines[:1]
	}
	return c, ok
}
