package infer

import (
	"errors"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
	"choir.example/internal/usererr"
)

// checkRenamed returns an error if the files seem to have different names for an input or for the
// time column. Each name would become a column that is empty in the other files.
func (c *collection) checkRenamed(schema *schemas.Schema) error {
	var inputs []validate.Input
	for _, column := range schema.Columns {
		s := c.column(column.Name)
		switch {
		case s == nil, column.Of != "", column.Name == schema.Label, s.all.kept:
		case column.Kind == schemas.Time:
			inputs = append(inputs, c.timeNames(s)...)
		case column.Feature():
			inputs = append(inputs, s.asInput(column.Kind))
		}
	}
	var files []string
	for _, e := range c.files {
		files = append(files, e.name)
	}
	found := validate.Renamed(inputs, files)
	if found == nil {
		return nil
	}
	return usererr.WithHint(errors.New(strings.Join(found, "\n")), "if they are one column, rename "+
		"it in one file, or list one name under the other's aliases in a schema for --schema; "+
		"otherwise pass --keep COLUMN or --ignore COLUMN for one of them")
}

// timeNames returns the time column, and the first column of dates that only other files have. The
// draft leaves that one out, because a schema has only one time column.
func (c *collection) timeNames(when *sharedColumn) []validate.Input {
	for _, s := range c.columns {
		other := slices.ContainsFunc(s.in, func(p *profile) bool {
			return p != nil && p.column.Kind == schemas.Time && !p.excluded && !p.kept &&
				p.personal == ""
		})
		for i, p := range s.in {
			other = other && (p == nil || when.in[i] == nil)
		}
		if other {
			return []validate.Input{when.asInput(schemas.Time), s.asInput(schemas.Time)}
		}
	}
	return nil
}

func (s *sharedColumn) asInput(kind schemas.Kind) validate.Input {
	input := validate.Input{Name: s.name, Kind: kind}
	for _, p := range s.in {
		input.In = append(input.In, p != nil)
	}
	return input
}
