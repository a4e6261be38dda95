package store

import (
	"encoding/json"
	"errors"

	"choir.example/model/data"
)

// dialectValue is the name of the value that says how the table's files are written.
const dialectValue = "dialect"

// Dialect returns how the table's earlier files were written.
func (s *Store) Dialect() (d data.Dialect, err error) {
	b, err := s.value(dialectValue)
	if err != nil || b == nil {
		return d, err
	}
	return d, json.Unmarshal(b, &d)
}

// ReadAs returns the settings with which the table reads a file: how, and what it remembers.
func (t Table) ReadAs(how data.CSV) data.CSV {
	how.Earlier = &t.Dialect
	how.SetsZone = t.Zone == "" || t.Rows[Train]+t.Rows[Validation]+t.Rows[Held] == 0
	return how
}

// recall adds to the settings of a source what the table remembers.
func (s *Store) recall(src *Source, schema *data.Schema) (data.CSV, error) {
	if src.Unrelated {
		return src.CSV, nil
	}
	dialect, err := s.Dialect()
	t := Table{Dialect: dialect, Zone: schema.Zone(), Rows: map[Part]int{}}
	for _, part := range Parts() {
		t.Rows[part] = s.state.Load().count(part)
	}
	return t.ReadAs(src.CSV), err
}

// keepDialect stores what a file has said about itself. The change holds the edit lock.
func (c *change) keepDialect(read data.Skipped) error {
	if read.Zone != "" && c.schema.Zone() != read.Zone {
		c.setSchema(c.schema.WithZone(read.Zone))
	}
	if read.Dialect == nil {
		return nil
	}
	return c.editDialect(func(d *data.Dialect) { *d = *read.Dialect })
}

// leaveZone prepares a change of the schema. If that brings another zone, the one that earlier
// files were said to be in no longer holds.
func (c *change) leaveZone(next *data.Schema) error {
	if c.schema == nil || next.Zone() == c.schema.Zone() {
		return nil
	}
	return c.editDialect(func(d *data.Dialect) {
		if d.Zone == c.schema.Zone() {
			d.Zone = ""
		}
	})
}

func (c *change) editDialect(edit func(*data.Dialect)) error {
	var old data.Dialect
	b, err := c.value(dialectValue)
	if b != nil {
		err = errors.Join(err, json.Unmarshal(b, &old))
	}
	d := old
	edit(&d)
	if err != nil || d == old {
		return err
	}
	b, _ = json.Marshal(d) // strings always encode
	return c.put(dialectValue, b)
}
