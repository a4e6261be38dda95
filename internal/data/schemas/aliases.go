package schemas

import (
	"fmt"
	"slices"

	"choir.example/internal/config/setting"
)

// WithoutGrowth returns the schema without Grow and aliases, which concern only tables and their
// files, and which older programs cannot read. It returns s itself if s has neither.
func WithoutGrowth(s *Schema) *Schema {
	if !s.Grow && !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Aliases != nil }) {
		return s
	}
	out := *s
	out.Grow, out.Columns = false, slices.Clone(s.Columns)
	for i := range out.Columns {
		out.Columns[i].Aliases = nil
	}
	return &out
}

// files is what the schema of a job remembers of its table's, to read the same files. It is not
// encoded.
type files struct {
	grow    bool
	aliases map[string][]string // by column
	ignore  []string            // the aliases of keys
}

func filesOf(s *Schema) *files {
	f := &files{grow: s.Grow, aliases: map[string][]string{}}
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Kind == Key {
			f.ignore = append(f.ignore, c.Aliases...)
		} else {
			f.aliases[c.Name] = c.Aliases
		}
	}
	return f
}

// ForFiles returns a job's schema with the Grow and the aliases that WithoutKeys took from it; nil
// if there were none.
func ForFiles(s *Schema) *Schema {
	if s.files == nil {
		return nil
	}
	out := *s
	out.files, out.Grow, out.Columns = nil, s.files.grow, slices.Clone(s.Columns)
	out.Ignore = slices.Concat(s.Ignore, s.files.ignore)
	for i := range out.Columns {
		out.Columns[i].Aliases = s.files.aliases[out.Columns[i].Name]
	}
	return &out
}

// checkAliases returns an error unless each field of a file can mean only one thing.
func (s *Schema) checkAliases() error {
	of := map[string]string{} // the column of each alias so far
	for i := range s.Columns {
		c := &s.Columns[i]
		for _, alias := range c.Aliases {
			if why := s.aliasProblem(c, alias, of[alias]); why != "" {
				return columnError(i, fmt.Errorf("schema %s: column %s: %w", s.Name, c.Name,
					setting.Errorf("aliases", ": %q %s", alias, why)))
			}
			of[alias] = c.Name
		}
	}
	return nil
}

// aliasProblem says why a column cannot have an alias, which another column may have taken. It is
// empty if the column can.
func (s *Schema) aliasProblem(c *Column, alias, takenBy string) string {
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
