package store

import (
	"encoding/json"
	"slices"

	"choir.example/internal/data/schemas"
)

// gainedName holds the names of the columns that a table gained while it had rows, but for keys and
// owners, and of those that a file without keys lacked. A later export may have such a column for
// rows that were stored without it.
const gainedName = "gained columns"

// gained returns these names. Without a sound record all columns count as old.
func (c *change) gained() (names []string) {
	if b, _ := c.value(gainedName); json.Unmarshal(b, &names) != nil {
		return nil
	}
	return names
}

// noteGained records the new columns of the next schema.
func (c *change) noteGained(next *schemas.Schema) error {
	if len(c.base.state.imports) == 0 {
		c.remove(gainedName)
		return nil
	}
	old := columnsOf(c.schema)
	var names []string
	for i := range next.Columns {
		if n := &next.Columns[i]; old[n.Name] == nil && n.Kind != schemas.Key && !n.Owner {
			names = append(names, n.Name)
		}
	}
	return c.addGained(names)
}

// addGained records columns that some stored rows came without.
func (c *change) addGained(names []string) error {
	if len(names) == 0 {
		return nil
	}
	known := c.gained()
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, names))))
	if len(all) == len(known) {
		return nil
	}
	return c.putJSON(gainedName, all)
}

// putJSON sets a value to the JSON of v.
func (c *change) putJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return c.put(name, b)
}
