package store

import (
	"encoding/json"
	"slices"

	"choir.example/model/data"
)

// gainedName holds the names of the columns that a table gained while it had rows, but for keys and
// owners. A later export may have such a column for rows that were stored without it.
const gainedName = "gained columns"

// gained returns these names. Without a sound record all columns count as old.
func (c *change) gained() (names []string) {
	if b, _ := c.value(gainedName); json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// noteGained records the new columns of the next schema.
func (c *change) noteGained(next *data.Schema) error {
	if len(c.base.state.imports) == 0 {
		c.remove(gainedName)
		return nil
	}
	old, names := columnsOf(c.schema), c.gained()
	known := len(names)
	for i := range next.Columns {
		if n := &next.Columns[i]; old[n.Name] == nil && n.Kind != data.Key && !n.Owner {
			names = append(names, n.Name)
		}
	}
	if len(names) == known {
		return nil
	}
	return c.putJSON(gainedName, names)
}

// putJSON sets a value to the JSON of v.
func (c *change) putJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.put(name, b)
}

// sameRows returns a hash by which an arriving row equals a stored one. Of the columns that count,
// it leaves out those that the stored row may be too old to have.
func (c *change) sameRows(counts func(*data.Column) bool) *content {
	gained := c.gained()
	return newContent(c.schema, func(column *data.Column) bool {
		return counts(column) && !slices.Contains(gained, column.Name)
	})
}
