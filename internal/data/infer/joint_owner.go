package infer

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// A joint draft sets the owner column, because no customer can be erased without one. The
// draft of one file only suggests it.

// markOwner finds the column that the caller has named as the owner. The draft then treats it as
// personal, whatever its name and values suggest.
func (c *collection) markOwner() error {
	if c.owner == "" {
		return nil
	}
	owner := c.column(c.owner)
	if owner == nil {
		_, err := c.files[0].findColumn(c.owner)
		return fmt.Errorf("--owner: %w", err)
	}
	if owner == c.column(c.options.Label) {
		return fmt.Errorf("--owner: column %s is the label, and no model predicts the owner", owner.name)
	}
	if err := c.checkOwnerInAll(owner); err != nil {
		return fmt.Errorf("--owner: %w", err)
	}
	for _, p := range owner.in {
		p.owner = true
	}
	return nil
}

// checkOwnerInAll returns an error if a file lacks the column, since an import would refuse it.
func (c *collection) checkOwnerInAll(owner *sharedColumn) error {
	if at := slices.Index(owner.in, nil); at >= 0 {
		return fmt.Errorf("%s has no column %s, and every file needs the owner column",
			c.files[at].name, owner.name)
	}
	return nil
}

// setOwnerAndKey gives the schema its owner, if it is to have one, and then its key. An owner that
// the draft has chosen itself is left out with a warning if the files cannot be imported with it.
func (c *collection) setOwnerAndKey(all *drafter, out *Draft) error {
	owner, err := c.chooseOwner(all, out)
	if err != nil {
		return err
	}
	if owner == nil {
		return c.setKey(all, out)
	}
	with := *out
	c.setOwner(&with, owner)
	refusal := c.checkOwnerInAll(owner)
	if refusal == nil {
		refusal = c.setKey(all, &with)
	}
	if refusal == nil {
		c.explainOwner(all, &with, owner)
		*out = with
		return nil
	}
	if c.owner != "" {
		return refusal
	}
	out.Warnings = append(out.Warnings, fmt.Sprintf("column %s seems to identify customers, but "+
		"cannot be the owner: %v", owner.name, refusal))
	return c.setKey(all, out)
}

// chooseOwner returns the ignored column that is to become the owner, or nil.
func (c *collection) chooseOwner(all *drafter, out *Draft) (*sharedColumn, error) {
	s, named := out.Schema, c.column(c.owner)
	has := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Owner })
	switch {
	case has >= 0 && (c.noOwner || c.owner != "" && named.name != s.Columns[has].Name):
		return nil, fmt.Errorf("--owner: a recommender needs its customer as the owner, and that is "+
			"column %s; leave out --owner", s.Columns[has].Name)
	case has >= 0, c.noOwner:
		return nil, nil
	case c.owner != "":
		return named, nil
	}
	var candidates []*sharedColumn
	for _, p := range all.columns {
		if p.identifiesCustomers() && slices.Contains(s.Ignore, p.name) {
			candidates = append(candidates, c.column(p.name))
		} else if p.identifiesCustomers() && p.name != s.Label && out.Owner == "" {
			out.Warnings = append(out.Warnings,
				fmt.Sprintf("column %s seems to identify customers, but the model reads it; "+
					"--owner makes it the owner instead, which no model reads", p.name))
		}
	}
	if candidates == nil {
		return nil, nil
	}
	// A column that all files have goes first, then one that is named like an id.
	rank := func(s *sharedColumn) int {
		switch {
		case slices.Contains(s.in, nil):
			return 2
		case !s.all.header.ID:
			return 1
		}
		return 0
	}
	return slices.MinFunc(candidates, func(a, b *sharedColumn) int { return rank(a) - rank(b) }),
		nil
}

// setOwner replaces a draft's schema by one in which an ignored column is the owner. The column is
// not required, so that the rows of guests still count.
func (c *collection) setOwner(d *Draft, owner *sharedColumn) {
	d.Schema, d.Ignored = c.withoutIgnoring(d.Schema, d.Ignored, owner)
	d.Schema.Columns = slices.Insert(d.Schema.Columns, 0,
		schemas.Column{Name: owner.name, Owner: true, Aliases: c.otherNames(owner)})
	d.Schema.Complete()
	d.Owner = ""
}

// withoutIgnoring returns copies of a schema and its ignored columns without any name of a column.
func (c *collection) withoutIgnoring(
	schema *schemas.Schema, ignored []Ignored, column *sharedColumn,
) (*schemas.Schema, []Ignored) {
	s, names := *schema, append(c.otherNames(column), column.name)
	s.Columns = slices.Clone(s.Columns)
	s.Ignore = slices.DeleteFunc(slices.Clone(s.Ignore),
		func(name string) bool { return slices.Contains(names, name) })
	return &s, slices.DeleteFunc(slices.Clone(ignored),
		func(c Ignored) bool { return slices.Contains(names, c.Name) })
}

// explainOwner warns of rows without an owner, and of other columns that could be the owner.
func (c *collection) explainOwner(all *drafter, d *Draft, owner *sharedColumn) {
	if empty := all.rows - owner.all.values; empty > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("column %s is empty in %s; models learn from such "+
			"rows, but every erasure is partial while a node has one; give guests an id such as guest",
			owner.name, format.Count(empty, "row")))
	}
	var others []string
	for _, p := range all.columns {
		if p != owner.all && p.identifiesCustomers() && c.owner == "" {
			others = append(others, schemas.Quoted(p.name))
		}
	}
	if others != nil {
		d.Warnings = append(d.Warnings, fmt.Sprintf("beside column %s, customers may also be "+
			"identified by %.200s; --owner COLUMN chooses the owner", owner.name,
			strings.Join(others, ", ")))
	}
}

// nodesArePeople reports whether the column of DraftOptions.NodesBy is the schema's owner, or seems
// to name people in the first file.
func (c *collection) nodesArePeople(s *schemas.Schema) bool {
	name := c.options.NodesBy
	isOwner := func(col schemas.Column) bool {
		return col.Owner && slices.ContainsFunc(schemas.NamesOf(s, col.Name),
			func(own string) bool { return sameName(own, name) })
	}
	if slices.ContainsFunc(s.Columns, isOwner) {
		return true
	}
	first := *c.files[0]
	if first.columns == nil { // the file has fitted a given schema
		_ = c.profileFile(&first) // if no draft can read it, the column's name decides
	}
	if nodes, _ := first.findColumn(name); nodes != nil {
		return nodes.aboutPeople()
	}
	h := coltype.Of(name)
	return h.Person || h.Contact
}
