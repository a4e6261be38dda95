package modelfile

import (
	"cmp"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/cmd/choir/internal/workflow/parity"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/modelimport"
	"choir.example/internal/usererr"
)

// table holds the rows of a data file.
type table struct {
	rows  []schemas.Row
	lines []int // line number of each row; 0 for a total
	// `mapping` describes how the schema's columns map to the inputs of an imported model. With
	// --answers, it lists only the category columns that the model reads as numbers
	// (mapping.Codes).
	mapping parity.InputMapping
	// unmatched lists the categories that appear only in the model or only in the schema.
	unmatched []modelimport.UnmatchedCategories
	// untested describes the model file's unknown keys, untested version and assumptions.
	untested []string
}

// Rows reads the rows of a data file. If unlabelled is true, labels are optional and a missing
// label is NaN.
func (s Source) Rows(
	t *cli.Terminal, path string, schema *schemas.Schema, unlabelled bool,
) ([]schemas.Row, error) {
	all, err := s.read(t, path, schema, unlabelled)
	return all.rows, err
}

// read returns the examples of a file. It sums lines into totals, unless --answers has a prediction
// for each line.
func (s Source) read(
	t *cli.Terminal, path string, schema *schemas.Schema, unlabelled bool,
) (table, error) {
	all, err := s.parse(t, path, schema, unlabelled)
	if err != nil {
		return all, err
	}
	if datasets.AreLines(schema, all.rows) && (s.Answers == "" || unlabelled) {
		rows, _, err := new(datasets.FileHistory).Sum(schema, path, all.rows, nil)
		return table{rows: rows, lines: make([]int, len(rows))}, err
	}
	waiting, err := new(datasets.FileHistory).Fill(schema, path, all.rows, nil)
	if err != nil || unlabelled {
		return all, err
	}
	if s.Answers != "" { // every labelled row has a prediction to compare
		waiting = datasets.Unlabelled(schema)
	}
	return all.without(waiting, path)
}

// parse returns the rows of a file as they are.
func (s Source) parse(
	t *cli.Terminal, path string, schema *schemas.Schema, unlabelled bool,
) (all table, _ error) {
	schema = datasets.ForLines(schema)
	format, how, err := s.ReadOptions("")
	if err != nil {
		return all, err
	}
	f, err := how.Open(path, schema)
	if err != nil {
		return all, usererr.FileError("data", err)
	}
	defer f.Close()
	how = readers.ForHistory(how, schema)
	how.Unlabelled = unlabelled
	skipped, err := format.Read(f, path, schema, how, func(line int, row schemas.Row) error {
		all.rows, all.lines = append(all.rows, row), append(all.lines, line)
		// Check the available memory whenever the number of rows doubles. Pass 2*n, because a
		// parsed row takes twice the memory that CheckMemory assumes for its encoded features.
		if n := len(all.rows); n&(n-1) == 0 {
			return datasets.CheckMemory(schema, 2*n)
		}
		return nil
	})
	if hint := rowsfile.Hint(err); hint != "" {
		return all, usererr.WithHint(err, hint)
	}
	if err == nil && len(all.rows) == 0 {
		err = fmt.Errorf("%s has no rows", path)
	}
	rowsfile.PrintSkipped(t, skipped)
	return all, err
}

// without returns the table without the rows that wait for their label.
func (t table) without(waiting func(schemas.Row) bool, path string) (kept table, _ error) {
	for i, row := range t.rows {
		if !waiting(row) {
			kept.rows, kept.lines = append(kept.rows, row), append(kept.lines, t.lines[i])
		}
	}
	if kept.rows == nil {
		return kept, fmt.Errorf("%s has no labelled rows", path)
	}
	return kept, nil
}

// RowsInFileOrder reads the rows of a data file, with optional labels, and returns them in file
// order.
func (s Source) RowsInFileOrder(
	t *cli.Terminal, path string, schema *schemas.Schema,
) ([]schemas.Row, error) {
	all, err := s.parse(t, path, schema, true)
	if err == nil {
		_, err = new(datasets.FileHistory).Fill(schema, path, all.rows, nil)
	}
	if err == nil {
		all, err = all.inFileOrder(path, schema)
	}
	return all.rows, err
}

// inFileOrder restores the order that the rows had in the file. This is needed if the schema has a
// customer history column, because the reader then sorts the rows by time.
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
			return sorted, usererr.WithHint(fmt.Errorf(
				"%s:%d contains several rows on one line, so the rows cannot be matched to their predictions",
				path, t.lines[i]), "write one row per line, as CSV or JSON lines")
		}
		sorted.rows, sorted.lines = append(sorted.rows, t.rows[i]), append(sorted.lines, t.lines[i])
	}
	return sorted, nil
}
