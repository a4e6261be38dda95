package consolepages

import (
	"choir.example/internal/present/metricfmt"
	"choir.example/internal/present/theme"
)

// headlineCells holds the texts of a model's headline. Unknown values are empty.
type headlineCells struct {
	Metric, Baseline, Source string
	Direction                string // see metricfmt.Direction
}

func cellsOf(h *metricfmt.Headline) (c headlineCells) {
	c.Metric, c.Baseline, c.Source = h.Cells()
	c.Direction = h.Direction()
	return c
}

func (c headlineCells) tiles() []theme.Fact {
	return []theme.Fact{{Name: "Metric", Value: c.Metric, Note: joinNotes(c.Source, c.Direction)},
		{Name: "Baseline", Value: c.Baseline}}
}

// joinNotes appends a second note, which may be empty.
func joinNotes(first, second string) string {
	if second == "" {
		return first
	}
	return first + "; " + second
}
