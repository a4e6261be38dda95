package datasets

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/usererr"
)

// ForLines returns the schema with which to read a file for FileHistory. With totals, its label has
// no limits, because the job's range applies to sums: a return must subtract.
func ForLines(job *schemas.Schema) *schemas.Schema {
	if job.Problem() != schemas.Totals {
		return job
	}
	s := *job
	s.Columns = slices.Clone(job.Columns)
	s.LabelColumn().Min, s.LabelColumn().Max = -math.MaxFloat32/4, math.MaxFloat32/4
	return &s
}

// AreLines reports whether a file's rows become examples only through FileHistory.Sum.
func AreLines(s *schemas.Schema, rows []schemas.Row) bool {
	return s.Problem() == schemas.Totals && len(rows) > 0 && LackHistory(s, rows)
}

// Sum takes the place of Fill if AreLines is true. It returns the totals of the file's own steps,
// with their features. Example i belongs to the same node as lines[sources[i]].
func (h *FileHistory) Sum(
	s *schemas.Schema, name string, lines []schemas.Row, nodes []string,
) (examples []schemas.Row, sources []int, err error) {
	byNode, source := groupLines(s, lines, nodes)
	file := periodOf(s, lines)
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		own := h.sumNode(s, node, byNode[node], file)
		examples = append(examples, own...)
		sources = append(sources, slices.Repeat([]int{source[node]}, len(own))...)
	}
	if examples == nil {
		err = usererr.WithHint(fmt.Errorf("%s: no total of %s has earlier sales to be forecast from",
			name, s.Label), "the file needs labels, times and ids that recur, over more than the "+
			"horizon; or add the history features as columns")
	}
	return examples, sources, err
}

// groupLines returns each node's labelled lines, and the index of the first.
func groupLines(
	s *schemas.Schema, lines []schemas.Row, nodes []string,
) (byNode map[string][]schemas.Row, source map[string]int) {
	byNode, source = map[string][]schemas.Row{}, map[string]int{}
	unlabelled, node := Unlabelled(s), ""
	for i, line := range lines {
		if nodes != nil {
			node = nodes[i]
		}
		if !unlabelled(line) {
			if byNode[node] == nil {
				source[node] = i
			}
			byNode[node] = append(byNode[node], line)
		}
	}
	return byNode, source
}

// filePeriod is the time that the labelled lines of all nodes in a file cover.
type filePeriod struct {
	days        []totals.Span
	first, last schemas.Row // the oldest and the newest line; nil if no line has a time
}

func periodOf(s *schemas.Schema, lines []schemas.Row) (p filePeriod) {
	days := totals.NewDays(s, time.Now())
	unlabelled := Unlabelled(s)
	at, _ := s.Place(totals.TimeColumn(s))
	for _, line := range lines {
		if unlabelled(line) || !days.IsDate(line[at]) {
			continue
		}
		days.Add(line)
		if p.first == nil || line[at] < p.first[at] {
			p.first = line
		}
		if p.last == nil || line[at] > p.last[at] {
			p.last = line
		}
	}
	p.days = days.Spans()
	return p
}

func (h *FileHistory) sumNode(
	s *schemas.Schema, node string, lines []schemas.Row, file filePeriod,
) []schemas.Row {
	if file.first == nil {
		return nil
	}
	earlier, table := h.addLines(s, node, lines, file.days)
	recipe, named := totals.NewRecipe(s), map[*totals.Series]bool{}
	for _, line := range lines {
		series, _ := recipe.Locate(table, line)
		named[series] = true
	}
	_, first := recipe.Locate(table, file.first)
	_, last := recipe.Locate(table, file.last)
	return slices.DeleteFunc(recipe.Examples(table), func(row schemas.Row) bool {
		// Where files share steps, as after a split by item, each yields only its own series.
		series, step := recipe.Locate(table, row)
		return step < first || step > last || !named[series] && earlier.Arrived(step) != 0 ||
			s.Check(row) != nil
	})
}

// addLines adds a file to a node, and returns the node's totals before and after that.
func (h *FileHistory) addLines(
	s *schemas.Schema, node string, lines []schemas.Row, days []totals.Span,
) (before, after *totals.Table) {
	if h.lines == nil {
		h.lines = map[string][][]schemas.Row{}
		h.days = map[string][]totals.Span{}
	}
	// A line that two exports share counts once. Its copy stays as a zero, to cover its day.
	shared, label, now := map[uint64]int{}, s.LabelPlace(), time.Now()
	for _, line := range slices.Concat(h.lines[node]...) {
		shared[totals.HashOf(line)]++
	}
	for i, line := range lines {
		if hash := totals.HashOf(line); shared[hash] > 0 {
			shared[hash]--
			lines[i] = slices.Clone(line)
			lines[i][label] = 0
		}
	}
	before = totals.OfShop(s, now, h.days[node], h.lines[node]...)
	h.lines[node] = append(h.lines[node], lines)
	h.days[node] = append(h.days[node], days...)
	return before, totals.OfShop(s, now, h.days[node], h.lines[node]...)
}

// fillTotals is Fill for a schema with totals.
func (h *FileHistory) fillTotals(s *schemas.Schema, rows []schemas.Row, nodes []string) {
	byNode, _ := groupLines(s, rows, nodes)
	tables := map[string]*totals.Table{}
	file := periodOf(s, rows)
	for node, lines := range byNode {
		_, tables[node] = h.addLines(s, node, lines, file.days)
	}
	recipe, raw, label, at := totals.NewRecipe(s), AreLines(s, rows), s.LabelColumn(), s.LabelPlace()
	for i, row := range rows {
		if table := tables[nodes[i]]; raw && table != nil {
			recipe.Fill(table, row)
			if total := table.Total(recipe.Locate(table, row)); !math.IsNaN(total + row[at]) {
				row[at] = total
			}
		}
		if !math.IsNaN(row[at]) {
			row[at] = min(max(row[at], label.Min), label.Max)
		}
	}
}
