package querycmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/job/query"
	"choir.example/internal/present/format"
)

// suppressionNote warns that nodes omit small groups of rows from their totals. It is printed with
// every query result.
const suppressionNote = "totals may be incomplete: each node suppresses groups with fewer than " +
	"10 customers, or fewer than 10 rows if its table has no owner column"

func (c *Command) print(t *cli.Terminal, r *result) (err error) {
	hint := "for more precise quantiles, query fewer groups"
	if r.plan.Refined(r.Answer) != nil {
		hint = "run choir query --resume " + r.Name + " --finer to repeat the query with finer bins"
	}
	r.DropCoarse()
	notes := r.notes(hint)
	switch c.Output {
	case "json":
		return printJSON(t.Out, r, notes)
	case "csv":
		err = printCSV(cli.Data(t.Out), c.resultTable(r))
	default:
		err = printTable(t.Out, c.resultTable(r))
	}
	fmt.Fprintf(t.Err, "choir: %s responded to %s\n", format.Count(r.Nodes, "node"), r.Name)
	for _, s := range r.Silent {
		fmt.Fprintf(t.Err, "choir: no response from %s: %s\n",
			joinFirst(s.Nodes), format.OneLine(s.Reason))
	}
	for _, note := range notes {
		fmt.Fprintln(t.Err, "choir: note:", format.OneLine(note))
	}
	return err
}

// notes returns the caveats to print with a query result. `hint` tells the user how to obtain more
// precise quantiles. It is included only if some quantiles were omitted for being too imprecise.
func (r *result) notes(hint string) []string {
	notes := []string{suppressionNote}
	add := func(text string, args ...any) {
		if note := fmt.Sprintf(text, args...); !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	for _, t := range r.Tables {
		for _, c := range t.Cells {
			for i, value := range c.Group {
				if value == query.Other && t.By[i] == query.TimeColumn(r.plan.Schema) {
					add("the group %s contains the days outside %v; select other days with --from and --to",
						value, r.plan.Days)
				} else if value == query.Other {
					add("the group %s contains the values of %s that are not listed in the schema", value, t.By[i])
				}
			}
			for _, m := range c.Measures {
				if m.TooLarge {
					add("%s has values of 1e30 or more, so the sum and mean are missing for some groups", m.Column)
				}
				if len(m.Withheld) > 0 {
					add("some quantiles of %s are withheld, because they would be within 5 values of a group's "+
						"minimum or maximum; a group needs at least 20 values for quartiles, and 500 for p99",
						m.Column)
				}
				if len(m.Coarse) > 0 {
					add("some quantiles of %s are omitted, because their rank error may exceed 1 %%; %s",
						m.Column, hint)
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

// resultTable is a query result laid out as a header and lines of text.
type resultTable struct {
	head  []columnHeader
	lines [][]string
}

// columnHeader is the header of a column in a query's output. It names a statistic (such as
// "rows"), a column of the data, or both (such as "sum total" for the sum of a column named total).
type columnHeader struct{ statistic, column string }

func (c *Command) resultTable(r *result) (s resultTable) {
	if r.plan.Describes {
		return c.summaryTable(r)
	}
	t, measures := r.Tables[0], r.plan.Parts[0].Measures
	for _, name := range t.By {
		if name == columnOf(r.plan.Schema, byDay) {
			name = byDay
		}
		s.head = append(s.head, columnHeader{"", name})
	}
	s.head = append(s.head, columnHeader{statistic: "rows"}, columnHeader{statistic: "nodes"})
	for _, cell := range t.Cells {
		s.lines = append(s.lines, append(slices.Clone(cell.Group), formatInt(cell.Rows),
			formatInt(cell.Nodes)))
	}
	for i, m := range measures {
		add := func(statistic string, of func(query.MeasureResult) string) {
			s.head = append(s.head, columnHeader{statistic, m.Column})
			for k, cell := range t.Cells {
				s.lines[k] = append(s.lines[k], of(cell.Measures[i]))
			}
		}
		lacks := func(c query.Cell) bool { return c.Measures[i].Values != c.Rows }
		if c.Output == "csv" || slices.ContainsFunc(t.Cells, lacks) {
			add("values", func(m query.MeasureResult) string { return formatInt(m.Values) })
			add("nodes", func(m query.MeasureResult) string { return formatInt(m.Nodes) })
		}
		if m.Sum && (c.Resume != "" || slices.Contains(c.Sum, m.Column)) {
			add("sum", func(m query.MeasureResult) string { return string(m.Sum) })
		}
		if m.Sum && (c.Resume != "" || slices.Contains(c.Mean, m.Column)) {
			add("mean", c.formatMean)
		}
		for _, percent := range m.Percents {
			add("p"+formatFloat(percent),
				func(m query.MeasureResult) string { return formatQuantile(m, percent) })
		}
	}
	return s
}

// summaryTable builds the output of a query that specifies no grouping (--by) and no statistic. The
// table has one line for the total of all rows, one for each numeric column, and one for each
// category.
func (c *Command) summaryTable(r *result) resultTable {
	var s resultTable
	for _, statistic := range strings.Fields("column value rows nodes mean p25 p50 p75") {
		s.head = append(s.head, columnHeader{statistic: statistic})
	}
	add := func(column, value string, rows, nodes int64, m query.MeasureResult) {
		s.lines = append(s.lines, []string{column, value, formatInt(rows), formatInt(nodes),
			c.formatMean(m),
			formatQuantile(m, 25), formatQuantile(m, 50), formatQuantile(m, 75)})
	}
	for _, all := range r.Tables[0].Cells {
		add("(all)", "", all.Rows, all.Nodes, query.MeasureResult{})
		for _, m := range all.Measures {
			add(m.Column, "", m.Values, m.Nodes, m)
		}
	}
	for _, t := range r.Tables[1:] {
		cells := t.Cells
		if t.By[0] == query.TimeColumn(r.plan.Schema) {
			cells = mergeDays(cells)
		}
		for _, cell := range cells {
			add(t.By[0], cell.Group[0], cell.Rows, cell.Nodes, query.MeasureResult{})
		}
	}
	return s
}

// mergeDays merges a query's results for single days into one result for the whole date range. The
// merged row count is the sum over the days, and the merged node count is the maximum over the
// days.
func mergeDays(cells []query.Cell) []query.Cell {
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

func formatInt(n int64) string { return strconv.FormatInt(n, 10) }

func formatFloat(x float64) string {
	if size := math.Abs(x); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.FormatFloat(x, 'g', -1, 64)
	}
	return strconv.FormatFloat(x, 'f', -1, 64)
}

// formatMean formats a mean with full precision for CSV. For tables it rounds to six significant
// digits or two decimals, whichever is more precise.
func (c *Command) formatMean(m query.MeasureResult) string {
	switch {
	case m.Mean == nil:
		return ""
	case c.Output == "csv":
		return formatFloat(*m.Mean)
	case math.Abs(*m.Mean) >= 1e4:
		return formatFloat(math.Round(*m.Mean*100) / 100)
	}
	x, _ := strconv.ParseFloat(strconv.FormatFloat(*m.Mean, 'e', 5, 64), 64)
	return formatFloat(x)
}

func formatQuantile(m query.MeasureResult, percent float64) string {
	i := slices.IndexFunc(m.Quantiles, func(q query.Quantile) bool { return q.Percent == percent })
	if i < 0 {
		return ""
	}
	return formatFloat(m.Quantiles[i].Value)
}

func printTable(w io.Writer, s resultTable) error {
	var head []string
	for _, h := range s.head {
		head = append(head, strings.ToUpper(h.join(" ")))
	}
	table := cli.NewDataTable(head...)
	for _, line := range s.lines {
		var cells []any
		for _, text := range line {
			cells = append(cells, text)
		}
		table.Add(cells...)
	}
	return table.Print(w, "no groups")
}

func (h columnHeader) join(separator string) string {
	if h.statistic == "" || h.column == "" {
		return cmp.Or(h.statistic, h.column)
	}
	return h.statistic + separator + h.column
}

func printCSV(w io.Writer, s resultTable) error {
	var head []string
	for _, h := range s.head {
		head = append(head, h.join("_"))
	}
	lines := append([][]string{head}, s.lines...)
	return csvwriter.New(w).WriteAll(lines)
}
