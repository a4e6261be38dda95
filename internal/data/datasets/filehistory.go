package datasets

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/history"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/usererr"
)

// FileHistory computes the history features of data files, as nodes would after an import. Each
// file sees its own rows and those of the files before it, so fill a test file last. The zero value
// is ready to use, for one schema.
type FileHistory struct {
	nodes map[string]*history.Index
	lines map[string][][]schemas.Row // with totals, the files of each node
	days  map[string][]totals.Span   // the days of those files, with the lines of all nodes
}

// Fill sets the history features of a file's rows, unless the file brings its own. Read the rows
// with readers.ForHistory and ForLines. `nodes` names each row's node, and is nil if one node has
// all rows. With totals, a line gets the label and features of its total; Sum also yields zeros.
//
// Fill returns a test for the rows that count only as events, because they have no final label.
// Without history features it does nothing, and the test is always false.
func (h *FileHistory) Fill(
	s *schemas.Schema, name string, rows []schemas.Row, nodes []string,
) (waiting func(schemas.Row) bool, err error) {
	recipe := history.NewRecipe(s)
	if recipe == nil || len(rows) == 0 {
		return func(schemas.Row) bool { return false }, nil
	}
	if nodes == nil {
		nodes = make([]string, len(rows))
	}
	if s.Problem() == schemas.Totals {
		h.fillTotals(s, rows, nodes)
		return Unlabelled(s), nil
	}
	if h.nodes == nil {
		h.nodes = map[string]*history.Index{}
	}
	unlabelled, immature := Unlabelled(s), schemas.Immature(s, rows, RowTime(s))
	for i, row := range rows {
		if h.nodes[nodes[i]] == nil {
			h.nodes[nodes[i]] = history.NewIndex(s)
		}
		h.nodes[nodes[i]].Add(s, row, !immature(row))
	}
	if !LackHistory(s, rows) {
		return unlabelled, nil
	}
	for i, row := range rows {
		recipe.Fill(h.nodes[nodes[i]], row)
	}
	waiting = func(row schemas.Row) bool { return unlabelled(row) || immature(row) }
	return waiting, checkLabelMeans(s, name, slices.DeleteFunc(slices.Clone(rows), waiting))
}

// Unlabelled returns a test for the rows that have no label.
func Unlabelled(s *schemas.Schema) func(schemas.Row) bool {
	label := s.LabelPlace()
	return func(row schemas.Row) bool { return math.IsNaN(row[label]) }
}

// LackHistory reports whether the schema has history features, but no row has a value for any.
func LackHistory(s *schemas.Schema, rows []schemas.Row) bool {
	recipe := history.NewRecipe(s)
	return recipe != nil && !slices.ContainsFunc(rows, func(row schemas.Row) bool {
		return slices.ContainsFunc(recipe.Features(row), func(x float64) bool { return !math.IsNaN(x) })
	})
}

// checkLabelMeans returns an error if none of the rows knows an earlier label of some entity.
func checkLabelMeans(s *schemas.Schema, name string, rows []schemas.Row) error {
	for _, c := range s.Columns {
		if !c.FromHistory ||
			!strings.HasSuffix(c.Name, "_mean_all") && !strings.HasSuffix(c.Name, "_level") {
			continue
		}
		at, _ := s.Place(c.Name)
		if !slices.ContainsFunc(rows, func(row schemas.Row) bool { return !math.IsNaN(row[at]) }) {
			return usererr.WithHint(fmt.Errorf("%s: no row with a final label has a value for the "+
				"history feature %s", name, c.Name), "the file needs labels, times and ids that recur, over "+
				"more than the horizon and twice the label delay; or add the history features as columns")
		}
	}
	return nil
}
