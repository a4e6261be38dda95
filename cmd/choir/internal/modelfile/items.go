package modelfile

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/matrixfile"
	"choir.example/internal/usererr"
	"choir.example/internal/workflow/parity"
	"choir.example/model"
)

// compareItems compares a recommender's best items, and returns on how many rows.
func (s Source) compareItems(m *model.Model, rows table) (int, error) {
	if s.referenceColumns() != nil {
		return 0, usererr.Usage(fmt.Sprintf("--answers names no file %s, and a recommender's answers "+
			"cannot be columns", s.Answers), "write each row's best items and scores to a file")
	}
	best, err := matrixfile.ReadItems(s.Answers, m.Schema.LabelColumn(), len(rows.rows))
	if err != nil {
		return 0, err
	}
	n, owned := compared(m, len(best)), schemas.NewHoldings(m.Schema, rows.rows).Before(rows.rows)
	return n, parity.CompareItems(m, parity.Ranked{File: s.Validation, Best: spread(best, n),
		Rows: spread(rows.rows, n), Lines: spread(rows.lines, n), Owned: spread(owned, n)})
}

// RowsInFileOrder reads rows that may lack labels, in the order in which a file of answers has them.
func (s Source) RowsInFileOrder(
	t *cli.Terminal, path string, schema *schemas.Schema,
) ([]schemas.Row, error) {
	all, err := s.read(t, path, schema, true)
	if err == nil {
		all, err = all.inFileOrder(path, schema)
	}
	return all.rows, err
}

// inFileOrder undoes the sorting by time with which histories are gathered.
func (t table) inFileOrder(path string, schema *schemas.Schema) (sorted table, _ error) {
	if !schema.Gathers() {
		return t, nil
	}
	order := make([]int, len(t.rows))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(t.lines[a], t.lines[b]) })
	for k, i := range order {
		if k > 0 && t.lines[i] == sorted.lines[k-1] {
			return sorted, usererr.WithHint(fmt.Errorf("%s:%d has several rows, so their answers cannot "+
				"be found", path, t.lines[i]), "write a line for each row, as CSV or JSON lines")
		}
		sorted.rows, sorted.lines = append(sorted.rows, t.rows[i]), append(sorted.lines, t.lines[i])
	}
	return sorted, nil
}
