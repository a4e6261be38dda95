package forget

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
)

// Describer converts stored rows to human-readable values.
type Describer struct {
	Columns []string // column names, in schema order
	Hashed  []string // names of the columns that hold only hashes

	all []placed
	// ids has one element per column. For a history column (a sequence of ids from earlier rows),
	// the element is the column that those ids come from. For other columns it is nil.
	ids []*schemas.Column
}

// NewDescriber returns a Describer for rows of the schema s.
func NewDescriber(s *schemas.Schema) *Describer {
	d := &Describer{all: place(s, func(*schemas.Column) bool { return true })}
	for _, c := range d.all {
		var of *schemas.Column
		if i := slices.IndexFunc(d.all, func(o placed) bool { return o.Name == c.Of }); i >= 0 {
			of = d.all[i].Column
		}
		d.Columns, d.ids = append(d.Columns, c.Name), append(d.ids, of)
		if c.Hashed || c.Kind == schemas.Text && !c.KeepsText() || c.Kind == schemas.Key && !c.Keep ||
			of != nil && of.Hashed {
			d.Hashed = append(d.Hashed, c.Name)
		}
	}
	return d
}

// Values returns a row's values by column name. Each value is a json.Number, a string, a bool, a
// list of these, or nil if it is missing.
func (d *Describer) Values(row schemas.Row) map[string]any {
	values := make(map[string]any, len(d.all))
	for i, c := range d.all {
		switch x := row[c.from]; {
		case c.KeepsText() && textvalue.FormOf(row[c.from:c.to]) == textvalue.Text:
			values[c.Name] = textvalue.TextOf(row[c.from:c.to])
		case c.KeepsText() && textvalue.FormOf(row[c.from:c.to]) != textvalue.Hashes:
			values[c.Name] = nil
		case c.Kind == schemas.Text || c.Kind == schemas.Sequence:
			list := []any{}
			for _, id := range row[c.from:c.to] {
				if id != 0 {
					list = append(list, readable(d.ids[i], id))
				}
			}
			values[c.Name] = list
		case c.Kind == schemas.Image:
			values[c.Name] = "data:image/png;base64," +
				schemas.ImageText(c.Column, row[c.from:c.to])
		case c.Kind == schemas.Key && schemas.KeptID(row[c.from:c.to]) != "":
			values[c.Name] = schemas.KeptID(row[c.from:c.to])
		case c.Kind == schemas.Key && !math.IsNaN(x):
			values[c.Name] = fmt.Sprintf("%013x%013x", uint64(x), uint64(row[c.from+1]))
		default:
			values[c.Name] = readable(c.Column, x)
		}
	}
	return values
}

// readable converts the stored value x of column c to a human-readable value. If c is nil, x is
// treated as a plain number.
func readable(c *schemas.Column, x float64) any {
	switch {
	case math.IsNaN(x):
		return nil
	case c == nil:
	case c.Kind == schemas.Boolean:
		return x == 1
	case c.Kind == schemas.Category:
		return c.Categories[int(x)]
	case x <= float64(len(c.Categories)) && x >= 1:
		return c.Categories[int(x)-1]
	// A value before 1980 is probably a counter rather than a time, so it is shown as a plain
	// number.
	case c.Kind == schemas.Time && schemas.StoredTime(x).Year() >= 1980:
		return schemas.StoredTime(x).Format(time.RFC3339)
	}
	return json.Number(strconv.FormatFloat(x, 'f', -1, 64))
}
