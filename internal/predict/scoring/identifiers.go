package scoring

import (
	"encoding/json"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
)

// Identifiers tells a node which row of a batch is which. It maps a column's name to one text per
// row, which is empty if the value is missing. Rows cannot carry these values, because a release
// lacks some of the columns, and clamps or replaces values in others.
type Identifiers map[string]Texts

// Texts is a list of strings that is quick to decode from JSON.
type Texts []string

// UnmarshalJSON cuts a compact list without escapes out of one string, instead of allocating each
// text.
func (t *Texts) UnmarshalJSON(list []byte) error {
	inner, opens := strings.CutPrefix(string(list), `["`)
	inner, closes := strings.CutSuffix(inner, `"]`)
	if opens && closes && !strings.Contains(inner, `\`) && utf8.ValidString(inner) {
		texts := strings.Split(inner, `","`)
		if strings.Count(inner, `"`) == 2*(len(texts)-1) { // every quote is part of a separator
			*t = texts
			return nil
		}
	}
	return json.Unmarshal(list, (*[]string)(t))
}

// IdentifierColumns returns a table's key, owner, group and time columns for Model.Identifiers.
// They have no lists and ranges, because those may come from rows.
func IdentifierColumns(table *schemas.Schema) (columns []schemas.Column) {
	for _, c := range table.Columns {
		if c.Key || c.Owner || c.Group || c.Kind == schemas.Time {
			c.Hashed = schemas.Named(&c) // the ids remain strings without their list
			c.Inherit = c.Inherit || c.Owner && !c.Group && schemas.Inherits(table)
			c.Categories, c.Min, c.Max, c.LongTail = nil, 0, 0, false
			columns = append(columns, c)
		}
	}
	return columns
}

// Rows returns n rows that hold only the identifiers, and the table's schema with their new values.
// An invalid value is missing.
func (ids Identifiers) Rows(table *schemas.Schema, n int) (*schemas.Schema, []schemas.Row) {
	width, growing := table.Values(), *table
	rows := slices.AppendSeq(make([]schemas.Row, 0, n),
		slices.Chunk(slices.Repeat(schemas.Row{math.NaN()}, n*width), width))
	growing.Grow = true
	g := growth.New(&growing)
	for _, c := range IdentifierColumns(table) {
		k, texts := schemas.ColumnIndex(table, c.Name), ids[c.Name]
		from, to := table.Place(c.Name)
		value := make([]float64, to-from)
		for i := 0; len(texts) == n && i < n; i++ {
			text := texts[i]
			if schemas.NamesNobody(&table.Columns[k], text) {
				continue
			}
			if schemas.FoldsIDs(table, &table.Columns[k]) {
				text = schemas.FoldedID(text)
			}
			if growth.ReadValue(g, k, text, value) != nil {
				growth.Rollback(g)
				continue
			}
			copy(rows[i][from:], value)
			growth.Commit(g)
		}
	}
	if g.Changed() {
		table = g.Schema()
	}
	return table, rows
}
