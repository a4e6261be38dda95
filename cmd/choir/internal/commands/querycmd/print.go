package querycmd

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/job/query"
	"choir.example/internal/present/format"
	"choir.example/simulate/report"
)

// short is what every answer says about its cells.
const short = "cells may be short: a node leaves out those with fewer than ten owners, " +
	"or ten rows if its table has no owners"

func (c *Command) print(t *cli.Terminal, r *result) (err error) {
	cure := "fewer cells get finer bins"
	if r.plan.Refined(r.Answer) != nil {
		cure = "choir query --resume " + r.Name + " --finer asks again with finer bins"
	}
	r.DropCoarse()
	notes := r.notes(cure)
	switch c.Output {
	case "json":
		return printJSON(t.Out, r, notes)
	case "csv":
		err = printCSV(t.Out, c.sheet(r))
	default:
		err = printTable(t.Out, c.sheet(r))
	}
	fmt.Fprintf(t.Err, "choir: %s answered %s\n", format.Count(r.Nodes, "node"), r.Name)
	for _, s := range r.Silent {
		fmt.Fprintf(t.Err, "choir: no answer from %s: %s\n", some(s.Nodes), format.OneLine(s.Reason))
	}
	for _, note := range notes {
		fmt.Fprintln(t.Err, "choir: note:", format.OneLine(note))
	}
	return err
}

// notes says where the figures are not what they seem. cure says how to get coarse quantiles.
func (r *result) notes(cure string) []string {
	notes := []string{short}
	add := func(text string, args ...any) {
		if note := fmt.Sprintf(text, args...); !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	for _, t := range r.Tables {
		for _, c := range t.Cells {
			for i, value := range c.Group {
				if value == query.Other && t.By[i] == query.TimeColumn(r.plan.Schema) {
					add("%s has the days outside %v; choose others with --from and --to", value, r.plan.Days)
				} else if value == query.Other {
					add("%s has the values of %s that the schema does not list", value, t.By[i])
				}
			}
			for _, m := range c.Measures {
				if m.TooLarge {
					add("%s has values of 1e30 or more, so some cells have no sum and no mean", m.Column)
				}
				if len(m.Withheld) > 0 {
					add("some quantiles of %s are withheld: they would lie within five values of a "+
						"cell's end; quartiles need 20 values, and p99 needs 500", m.Column)
				}
				if len(m.Coarse) > 0 {
					add("some quantiles of %s are left out: they may be off by more than 1 %% of rank; %s",
						m.Column, cure)
				}
			}
		}
	}
	return notes
}

func printJSON(w io.Writer, r *result, notes []string) error {
	for _, t := range r.Tables {
		for _, c := range t.Cells {
			for _, m := range c.Measures {
				for i := range m.Quantiles {
					m.Quantiles[i].Zoom = nil
				}
			}
		}
	}
	return cli.PrintJSON(w, struct {
		*result
		Notes []string `json:"notes"`
	}{r, notes})
}

// sheet is an answer as a header and lines.
type sheet struct {
	head  []heading
	lines [][]string
}

// heading is a figure, a column, or a figure of a column.
type heading struct{ figure, column string }

func (c *Command) sheet(r *result) (s sheet) {
	if r.plan.Describes {
		return c.description(r)
	}
	t, asked := r.Tables[0], r.plan.Parts[0].Measures
	for _, name := range t.By {
		if name == columnOf(r.plan.Schema, byDay) {
			name = byDay
		}
		s.head = append(s.head, heading{"", name})
	}
	s.head = append(s.head, heading{figure: "rows"}, heading{figure: "nodes"})
	for _, cell := range t.Cells {
		s.lines = append(s.lines, append(slices.Clone(cell.Group), whole(cell.Rows), whole(cell.Nodes)))
	}
	for i, m := range asked {
		add := func(figure string, of func(query.Measured) string) {
			s.head = append(s.head, heading{figure, m.Column})
			for k, cell := range t.Cells {
				s.lines[k] = append(s.lines[k], of(cell.Measures[i]))
			}
		}
		lacks := func(c query.Cell) bool { return c.Measures[i].Values != c.Rows }
		if c.Output == "csv" || slices.ContainsFunc(t.Cells, lacks) {
			add("values", func(m query.Measured) string { return whole(m.Values) })
			add("nodes", func(m query.Measured) string { return whole(m.Nodes) })
		}
		if m.Sum && (c.Resume != "" || slices.Contains(c.Sum, m.Column)) {
			add("sum", func(m query.Measured) string { return string(m.Sum) })
		}
		if m.Sum && (c.Resume != "" || slices.Contains(c.Mean, m.Column)) {
			add("mean", c.mean)
		}
		for _, percent := range m.Percents {
			add("p"+number(percent), func(m query.Measured) string { return quantile(m, percent) })
		}
	}
	return s
}

// description has a line for all rows, for each column of numbers, and for each listed value.
func (c *Command) description(r *result) sheet {
	var s sheet
	for _, figure := range strings.Fields("column value rows nodes mean p25 p50 p75") {
		s.head = append(s.head, heading{figure: figure})
	}
	add := func(column, value string, rows, nodes int64, m query.Measured) {
		s.lines = append(s.lines, []string{column, value, whole(rows), whole(nodes), c.mean(m),
			quantile(m, 25), quantile(m, 50), quantile(m, 75)})
	}
	for _, all := range r.Tables[0].Cells {
		add("(all)", "", all.Rows, all.Nodes, query.Measured{})
		for _, m := range all.Measures {
			add(m.Column, "", m.Values, m.Nodes, m)
		}
	}
	for _, t := range r.Tables[1:] {
		cells := t.Cells
		if t.By[0] == query.TimeColumn(r.plan.Schema) {
			cells = withDaysJoined(cells)
		}
		for _, cell := range cells {
			add(t.By[0], cell.Group[0], cell.Rows, cell.Nodes, query.Measured{})
		}
	}
	return s
}

// withDaysJoined joins the cells of days into one, which has the nodes of the best-covered day.
func withDaysJoined(cells []query.Cell) []query.Cell {
	var days query.Cell
	n := 0
	for ; n < len(cells) && !slices.Contains([]string{query.Other, query.Missing},
		cells[n].Group[0]); n++ {
		days.Rows, days.Nodes = days.Rows+cells[n].Rows, max(days.Nodes, cells[n].Nodes)
	}
	if n < 2 {
		return cells
	}
	days.Group = []string{cells[0].Group[0] + " to " + cells[n-1].Group[0]}
	return append([]query.Cell{days}, cells[n:]...)
}

func whole(n int64) string { return strconv.FormatInt(n, 10) }

func number(x float64) string {
	if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.FormatFloat(x, 'g', -1, 64)
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}

// mean has all digits for programs. People get six, and at least two after the point.
func (c *Command) mean(m query.Measured) string {
	switch {
	case m.Mean == nil:
		return ""
	case c.Output == "csv":
		return number(*m.Mean)
	case math.Abs(*m.Mean) >= 1e4:
		return number(math.Round(*m.Mean*100) / 100)
	}
	x, _ := strconv.ParseFloat(strconv.FormatFloat(*m.Mean, 'e', 5, 64), 64)
	return number(x)
}

func quantile(m query.Measured, percent float64) string {
	i := slices.IndexFunc(m.Quantiles, func(q query.Quantile) bool { return q.Percent == percent })
	if i < 0 {
		return ""
	}
	return number(m.Quantiles[i].Value)
}

func printTable(w io.Writer, s sheet) error {
	var head []string
	for _, h := range s.head {
		head = append(head, format.OneLine(strings.ToUpper(h.join(" "))))
	}
	table := cli.NewTable(head...)
	for _, line := range s.lines {
		var cells []any
		for _, text := range line {
			cells = append(cells, format.OneLine(text))
		}
		table.Add(cells...)
	}
	return table.Print(w, "no cells")
}

func (h heading) join(separator string) string {
	if h.figure == "" || h.column == "" {
		return cmp.Or(h.figure, h.column)
	}
	return h.figure + separator + h.column
}

func printCSV(w io.Writer, s sheet) error {
	var head []string
	for _, h := range s.head {
		head = append(head, h.join("_"))
	}
	lines := append([][]string{head}, s.lines...)
	for _, line := range lines {
		for i, text := range line {
			line[i] = report.Inert(text)
		}
	}
	return csv.NewWriter(w).WriteAll(lines)
}
