package schemas

import (
	"errors"
	"fmt"
	"slices"
)

// GroupIndex returns the index of the column that sets Column.Group, or -1 if there is none.
func GroupIndex(s *Schema) int {
	for i := range s.Columns {
		if s.Columns[i].Group {
			return i
		}
	}
	return -1
}

// CouplesGroups reports whether one row of a file can change the other rows of its group. Without a
// key, an import pairs the lines of an order with each other. A group that is the customer is no
// order.
func CouplesGroups(s *Schema) bool {
	k := GroupIndex(s)
	return Inherits(s) || k >= 0 && !s.Columns[k].Owner && !s.Keyed()
}

// Inherits reports whether any column sets Column.Inherit.
func Inherits(s *Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Inherit })
}

func (s *Schema) checkGroup() error {
	group := GroupIndex(s)
	for i := range s.Columns {
		var err error
		switch c := &s.Columns[i]; {
		case c.Group && i != group:
			err = fmt.Errorf("column %s is the group column already; expected at most one",
				s.Columns[group].Name)
		case c.Group && !c.isIdentifier():
			err = errors.New("a group column is not an input; remove all settings except name, group, " +
				"key and owner")
		case c.Inherit && group < 0:
			err = errors.New("inherit requires a group column; set group: true on the order number")
		case c.Inherit && (c.Group || c.Of != "" || c.Kind == Image):
			err = errors.New("the group column, an image and a column with of cannot set inherit")
		}
		if err != nil {
			return columnError(i, fmt.Errorf("column %s: %w", s.Columns[i].Name, err))
		}
	}
	return nil
}
