package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/validate"
)

// undecodedCell is a column's first cell that is not valid in the file's encoding. It is the zero
// value if there is none.
type undecodedCell struct {
	line int
	text string
}

// add records an invalid cell, and returns a valid text that a profile can hold in its place.
func (u *undecodedCell) add(line int, text string) string {
	if u.text == "" {
		*u = undecodedCell{line, strings.Clone(text)}
	}
	return strings.ToValidUTF8(text, "\ufffd")
}

// checkEncoding returns an error if a column that matters has an invalid cell. s is the drafted
// schema, or nil if the draft failed.
func (c *collection) checkEncoding(s *schemas.Schema) error {
	for _, e := range c.files {
		for _, p := range e.columns {
			if cell := p.undecoded; cell.text != "" && !c.neverReads(p, s) {
				return e.decoding.Explain(fmt.Errorf("%s:%d: column %s: %s: %w", e.name, cell.line, p.name,
					schemas.Quoted(cell.text), validate.ErrEncoding))
			}
		}
	}
	return nil
}

// neverReads reports whether a column is left out whatever its characters are: the caller ignores
// it, or it holds personal data. Any other column may be left out only because it is garbled, as a
// status with an unrecognised word for "cancelled" would be.
func (c *collection) neverReads(p *profile, s *schemas.Schema) bool {
	same := func(name string) bool { return SameName(name, p.name) }
	inSchema := s != nil &&
		slices.ContainsFunc(s.Columns, func(column schemas.Column) bool { return same(column.Name) })
	if inSchema || same(c.options.Label) || same(c.options.NodesBy) {
		return false
	}
	return p.personal != "" || slices.ContainsFunc(c.choices.Ignore, same)
}
