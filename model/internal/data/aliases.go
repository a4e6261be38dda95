package data

import (
	"fmt"
	"slices"

	"choir.example/internal/setting"
)

// hasAliases reports whether a column has other names.
func (s *Schema) hasAliases() bool {
	for i := range s.Columns {
		if len(s.Columns[i].Aliases) > 0 {
			return true
		}
	}
	return false
}

// checkAliases returns an error unless each field of a file can mean only one thing.
func (s *Schema) checkAliases() error {
	of := map[string]string{} // the column of each alias so far
	for i := range s.Columns {
		c := &s.Columns[i]
		for _, alias := range c.Aliases {
			if why := s.aliasFault(c, alias, of[alias]); why != "" {
				return columnError(i, fmt.Errorf("schema %s: column %s: %w", s.Name, c.Name,
					setting.Errorf("aliases", ": %q %s", alias, why)))
			}
			of[alias] = c.Name
		}
	}
	return nil
}

// aliasFault says why a column cannot have an alias, which another column may have taken. It is
// empty if the column can.
func (s *Schema) aliasFault(c *Column, alias, takenBy string) string {
	switch {
	case c.Of != "":
		return "names no field, because the column is derived from " + c.Of
	case !Readable(alias):
		return "is empty or padded"
	case s.column(alias) >= 0:
		return "is the name of a column"
	case takenBy != "":
		return "is already an alias of " + takenBy
	case slices.Contains(s.Ignore, alias):
		return "is ignored; take it out of ignore"
	}
	return ""
}
