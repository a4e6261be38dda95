package report

import (
	"math"
	"slices"

	"choir.example/internal/present/format"
	"choir.example/internal/present/plot"
	"choir.example/simulate"
)

// Cross is a two-way table of accuracies. Each cell describes one combination of experiment
// settings (a Setup). The axes are either two settings that a parameter sweep varies, or the rows
// and columns of a table in a paper.
type Cross struct {
	Title, RowKey, ColumnKey string
	Rows, Columns            []string
	Cells                    [][]Cell // indexed by row, then column
	Published                bool     // at least one cell has a published result
	Diverged                 bool     // at least one cell has runs that diverged
}

// Cell is one cell of a Cross table. It holds the accuracy for one combination of experiment
// settings.
type Cell struct {
	Mean      float64 // Mean is the mean accuracy over the seeds, or NaN if there is no run.
	Text      string
	Published string // the published result, if there is one
	Diverged  string // how many runs diverged, if any
	// Share sets the cell's shading. It is the mean accuracy on a scale from 0 (the table's lowest)
	// to 100 (the table's highest).
	Share int
}

// Crosses returns two-way tables that compare the accuracies reached with different experiment
// settings.
func (r *Report) Crosses() (all []*Cross) {
	if !r.Classifies() {
		return nil
	}
	tables := map[string]*Cross{}
	for _, group := range r.groups() {
		if keys := slices.Sorted(slices.Values(labelKeys(group))); len(keys) == 2 {
			c := &Cross{Title: group[0].Name(), RowKey: keys[0], ColumnKey: keys[1]}
			for _, s := range group {
				c.put(r.shown(s, keys[0]), r.shown(s, keys[1]), s, r.rankedAccuracy(s))
			}
			all = append(all, c)
		}
		b, _ := simulate.BuiltinNamed(group[0].Name())
		if b.Table == "" || len(group) > 1 {
			continue
		}
		if tables[b.Table] == nil {
			tables[b.Table] = &Cross{Title: b.Table}
			all = append(all, tables[b.Table])
		}
		tables[b.Table].put(b.Row, b.Column, group[0], r.rankedAccuracy(group[0]))
	}
	all = slices.DeleteFunc(all, func(c *Cross) bool { return len(c.Rows) < 2 && len(c.Columns) < 2 })
	for _, c := range all {
		c.finish()
	}
	return all
}

// Grids renders the tables from Crosses as SVG heat maps.
func (r *Report) Grids() (all []Figure) {
	what := ": accuracy"
	if r.PersonalNote() != "" && r.sameHoldout() {
		what += " of the nodes' own models"
	}
	for _, c := range r.Crosses() {
		g := plot.Grid{Title: c.Title + what, XLabel: c.ColumnKey, YLabel: c.RowKey,
			Columns: c.Columns, Rows: c.Rows, Format: format.Metric}
		for _, row := range c.Cells {
			var values []float64
			for _, cell := range row {
				values = append(values, cell.Mean)
			}
			g.Cells = append(g.Cells, values)
		}
		all = append(all, Figure{fileName(c.Title) + "-table", g.SVG(), ""})
	}
	return all
}

// put adds a setup to the table at the given row and column.
func (c *Cross) put(row, column string, s *Setup, final Spread) {
	i, k := indexOrAppend(&c.Rows, row), indexOrAppend(&c.Columns, column)
	for len(c.Cells) <= i {
		c.Cells = append(c.Cells, nil)
	}
	for len(c.Cells[i]) <= k {
		c.Cells[i] = append(c.Cells[i], Cell{Mean: math.NaN(), Text: cellText(math.NaN())})
	}
	found, published := s.headlineAccuracy(final)
	c.Cells[i][k] = Cell{Mean: found.Mean, Text: cellText(found.Mean), Published: published,
		Diverged: s.Diverged()}
	c.Published, c.Diverged = c.Published || published != "", c.Diverged || s.Diverged() != ""
}

// indexOrAppend returns the index of a name in a list, and appends the name if it is missing.
func indexOrAppend(list *[]string, name string) int {
	if i := slices.Index(*list, name); i >= 0 {
		return i
	}
	*list = append(*list, name)
	return len(*list) - 1
}

// headlineAccuracy returns the accuracy to show in a table cell, which is normally the final
// accuracy. If a paper reports an accuracy for the same settings, headlineAccuracy returns the
// accuracy at the rounds that the paper reports, together with the paper's value.
func (s *Setup) headlineAccuracy(final Spread) (found Spread, published string) {
	for _, e := range s.Expected() {
		if e.Metric == "accuracy" {
			return s.spreadOf(func(r *Run) (float64, bool) { return e.Found(r.Result) }), cellText(e.Value)
		}
	}
	return final, ""
}

// finish sorts the rows and columns, fills in missing cells, and computes the shading.
func (c *Cross) finish() {
	rows, columns := sortedIndices(c.Rows), sortedIndices(c.Columns)
	cells := make([][]Cell, len(rows))
	low, high := math.Inf(1), math.Inf(-1)
	for i, from := range rows {
		for _, k := range columns {
			cell := Cell{Mean: math.NaN(), Text: cellText(math.NaN())}
			if k < len(c.Cells[from]) {
				if cell = c.Cells[from][k]; !math.IsNaN(cell.Mean) {
					low, high = min(low, cell.Mean), max(high, cell.Mean)
				}
			}
			cells[i] = append(cells[i], cell)
		}
	}
	for _, row := range cells {
		for k := range row {
			if high > low && !math.IsNaN(row[k].Mean) {
				row[k].Share = int(100 * (row[k].Mean - low) / (high - low))
			}
		}
	}
	c.Rows, c.Columns, c.Cells = reorder(c.Rows, rows), reorder(c.Columns, columns), cells
}

func sortedIndices(names []string) []int {
	places := make([]int, len(names))
	for i := range places {
		places[i] = i
	}
	slices.SortStableFunc(places, func(a, b int) int { return compareNatural(names[a], names[b]) })
	return places
}

func reorder(names []string, places []int) (out []string) {
	for _, p := range places {
		out = append(out, names[p])
	}
	return out
}

func cellText(v float64) string {
	if math.IsNaN(v) {
		return "–"
	}
	return format.Metric(v)
}
