package schemas

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
)

// WithoutGrowth returns a copy of s without Grow, FoldWidth, TestSplit, NoCustomers,
// LogPredictions, ReplaceGroups, Shareable, aliases, and the label's NoneOf and Pending. These
// settings apply only to tables, and older versions cannot parse them. The same holds for FoldIDs,
// unless a feature is hashed. If s uses none of them, the result is s itself.
func WithoutGrowth(s *Schema) *Schema {
	tableOnly := func(c Column) bool { return c.Aliases != nil || c.Shareable || HasPending(&c) }
	if !s.Grow && !s.FoldWidth && !s.TestSplit && !s.NoCustomers && !s.LogPredictions &&
		!s.ReplaceGroups && s.FoldIDs == modelFoldsIDs(s) && !slices.ContainsFunc(s.Columns, tableOnly) {
		return s
	}
	out := *s
	out.Grow, out.FoldWidth, out.TestSplit, out.NoCustomers = false, false, false, false
	out.LogPredictions, out.ReplaceGroups, out.Columns = false, false, slices.Clone(s.Columns)
	out.FoldIDs = modelFoldsIDs(s)
	for i := range out.Columns {
		out.Columns[i].Aliases, out.Columns[i].Shareable = nil, false
		if HasPending(&out.Columns[i]) {
			out.Columns[i].NoneOf, out.Columns[i].Pending = nil, nil
		}
	}
	return &out
}

// files holds the import settings that are removed when a job's schema is derived from a table's
// schema. The job's schema keeps these settings in memory so that it can still read the table's
// data files. They are not serialised.
type files struct {
	grow, foldWidth bool
	foldIDs         bool
	aliases         map[string][]string // keyed by column name
	ignore          []string            // the aliases of the removed key columns
	label           Column              // for its NoneOf and Pending
}

func filesOf(s *Schema) *files {
	f := &files{grow: s.Grow, foldWidth: s.FoldWidth, foldIDs: s.FoldIDs,
		aliases: map[string][]string{}}
	for i := range s.Columns {
		if s.Columns[i].Name == s.Label {
			f.label = s.Columns[i]
		}
		if c := &s.Columns[i]; IsOnlyKey(c) {
			f.ignore = append(f.ignore, c.Aliases...)
		} else {
			f.aliases[c.Name] = c.Aliases
		}
	}
	return f
}

// ForFiles returns a copy of a job's schema that can read the table's files. It restores the Grow
// setting, the aliases and the label's lists, which [Schema.WithoutKeys] removed. It returns nil if
// there is nothing to restore.
func ForFiles(s *Schema) *Schema {
	if s.files == nil {
		return nil
	}
	out := *s
	out.files, out.Grow, out.Columns = nil, s.files.grow, slices.Clone(s.Columns)
	out.FoldWidth, out.Ignore = s.files.foldWidth, slices.Concat(s.Ignore, s.files.ignore)
	out.FoldIDs = s.files.foldIDs
	for i := range out.Columns {
		out.Columns[i].Aliases = s.files.aliases[out.Columns[i].Name]
		if c := &out.Columns[i]; c.Name == s.files.label.Name {
			c.NoneOf, c.Pending = s.files.label.NoneOf, s.files.label.Pending
		}
	}
	return &out
}

// Ignores reports whether a schema lists any of the names under Ignore, regardless of case.
func Ignores(s *Schema, names ...string) bool {
	return slices.ContainsFunc(s.Ignore, func(ignored string) bool {
		same := func(name string) bool { return strings.EqualFold(name, ignored) }
		return slices.ContainsFunc(names, same)
	})
}

// checkAliases returns an error if an alias is invalid or would make a file's column name
// ambiguous.
func (s *Schema) checkAliases() error {
	of := map[string]string{} // maps each alias seen so far to its column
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

// aliasProblem returns the reason why column c cannot have the alias, or "" if it can. takenBy is
// the column that already has this alias, if any.
func (s *Schema) aliasProblem(c *Column, alias, takenBy string) string {
	switch {
	case c.Of != "":
		return "cannot be used, because the column is not read from files but derived from " + c.Of
	case !Readable(alias):
		return "is empty or has leading or trailing spaces"
	case s.column(alias) >= 0:
		return "is already the name of a column"
	case takenBy != "":
		return "is already an alias of " + takenBy
	case slices.Contains(s.Ignore, alias):
		return "is also listed under ignore; remove it from that list"
	}
	return ""
}
