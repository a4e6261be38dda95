package columntable

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/present/format"
)

// Cells returns the header and the rows of the table, without examples.
func (t *Table) Cells() [][]string {
	rows := [][]string{{"COLUMN", "ROLE", "SCORE", "DETAIL"}}
	for _, c := range t.Columns {
		var roles []string
		for _, role := range c.Roles {
			roles = append(roles, string(role))
		}
		rows = append(rows, []string{format.OneLine(c.Name), strings.Join(roles, ", "), c.ScoreText(),
			c.Detail})
	}
	return rows
}

// ScoreText formats the column's score, or returns "" if it has none.
func (c Column) ScoreText() string {
	if c.Score == nil {
		return ""
	}
	return fmt.Sprintf("%.0f%%", 100**c.Score)
}

// Print writes the columns and the label's values. It adds examples only if w is a terminal, so
// that no log keeps them.
func (t *Table) Print(w io.Writer) error {
	const beforeDetail = 3
	rows := t.Cells()
	if cli.IsTerminal(w) {
		rows[0] = slices.Insert(rows[0], beforeDetail, "EXAMPLES")
		for i, c := range t.Columns {
			rows[i+1] = slices.Insert(rows[i+1], beforeDetail, Examples(c.Examples))
		}
	}
	columns := cli.NewDataTable(rows[0]...)
	for _, row := range rows[1:] {
		var cells []any
		for _, cell := range row {
			cells = append(cells, cell)
		}
		columns.Add(cells...)
	}
	if err := columns.Print(w, ""); err != nil || !t.drafted {
		return err
	}
	if t.Events {
		_, err := fmt.Fprint(w, "To correct the table, use --label, --time, --owner, --session, --event "+
			"or --search.\n\n")
		return err
	}
	_, err := fmt.Fprint(w, "SCORE is the share of the label's variation that a column explains alone.\n"+
		"To correct the table, use --ignore, --keep, --kind, --time, --key, --group, --inherit or "+
		"--owner.\n\n")
	if err != nil || t.Values == nil {
		return err
	}
	values := cli.NewDataTable("LABEL VALUE", "ROWS", "MEANING")
	for _, v := range t.Values {
		values.Add(v.Text, v.Rows, v.Meaning)
	}
	if err := values.Print(w, ""); err != nil {
		return err
	}
	_, err = fmt.Fprint(w, "To correct the label, use --label, --positive or --pending.\n\n")
	return err
}

// Examples formats cells so that they fit a column of the terminal.
func Examples(cells []string) string {
	const maxWidth = 24
	return cli.Truncate(format.OneLine(strings.Join(cells, " | ")), maxWidth)
}
