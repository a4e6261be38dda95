package predictcmd

import (
	"bytes"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/data/plansfile"
	"choir.example/internal/data/readers"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/totals"
	"choir.example/internal/encoding/csvwriter"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
)

// readPlans returns the selected node's rows of the file of plans, as CSV that needs no format
// options. It returns nil if there is no file. `foreign` is true if all rows name other shops.
func (c *Command) readPlans(
	ctx context.Context, t *cli.Terminal, s *scorer, warn func(string),
) (_ []byte, foreign bool, _ error) {
	if len(c.Values) == 0 {
		return nil, false, nil
	}
	kind, how, err := c.ReadOptions(c.Format)
	if err == nil {
		err = checkPaths(c.Values[0], t.Out)
	}
	if err != nil {
		return nil, false, err
	}
	how.Earlier = rememberedDialect(s.Dialect)
	file, _, err := openRows(ctx, c.Values[0], &how, s.Schema)
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	var body bytes.Buffer
	out, columns, isOwn := csvwriter.Verbatim(&body), totals.PlanColumns(s.Schema), c.ownPlans(s.Schema)
	_ = out.Write(columns) // a buffer cannot fail
	rows, own := 0, 0
	err = plansfile.Read(file, filepath.Base(c.Values[0]), kind, how, s.Schema, warn,
		func(file *readers.Scoring, row schemas.Row) error {
			rows++
			if !isOwn(file) {
				return nil
			}
			own++
			return out.Write(planCells(s.Schema, columns, file, row))
		})
	out.Flush()
	if err != nil {
		return nil, false, usererr.WithHint(err, rowsHint(err, s.Schema))
	}
	return body.Bytes(), rows > 0 && own == 0, nil
}

func planCells(s *schemas.Schema, columns []string, file *readers.Scoring, row schemas.Row) []string {
	cells := make([]string, len(columns))
	for i, name := range columns {
		from, to := s.Place(name)
		if c := &s.Columns[schemas.ColumnIndex(s, name)]; c.Kind == schemas.Key || c.Hashed {
			cells[i] = file.CellText(s, name)
		} else {
			cells[i] = schemas.ToText(c, row[from:to])
		}
	}
	return cells
}

// ownPlans returns a test for the rows that name no other shop, either by its node or by the column
// that divides a combined file.
func (c *Command) ownPlans(s *schemas.Schema) func(*readers.Scoring) bool {
	name, own := c.ownRows()
	if name == "" {
		return func(*readers.Scoring) bool { return true }
	}
	return func(file *readers.Scoring) bool {
		node := file.CellText(s, nodeColumn)
		if node != "" && schemas.ColumnIndex(s, nodeColumn) < 0 &&
			!strings.EqualFold(node, names.Display(name)) {
			return false
		}
		return own == nil || file.CellText(s, own.Column) == "" ||
			slices.Contains(own.Values, file.CellText(s, own.Column))
	}
}
