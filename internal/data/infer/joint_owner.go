package infer

import (
	"fmt"
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// The owner column identifies the customer to whom a row belongs, and is needed to erase that
// customer's rows.

// givenOwner returns the column that the caller named as the owner column, or nil.
func (c *collection) givenOwner() *sharedColumn {
	if c.choices.Owner == None {
		return nil
	}
	return c.column(c.choices.Owner)
}

// markOwner marks the column that the caller named as the owner column. The draft then treats it as
// personal data, regardless of its name and values.
func (c *collection) markOwner() error {
	owner := c.givenOwner()
	if owner == nil {
		return nil
	}
	if owner == c.column(c.options.Label) {
		return fmt.Errorf("--owner: column %s is the label, so it cannot also be the owner column",
			owner.name)
	}
	if err := c.checkOwnerInAll(owner); err != nil {
		return fmt.Errorf("--owner: %w", err)
	}
	for _, p := range owner.in {
		p.owner = true
	}
	return nil
}

// checkOwnerInAll returns an error if a file lacks the owner column, because an import would reject
// that file.
func (c *collection) checkOwnerInAll(owner *sharedColumn) error {
	if at := slices.Index(owner.in, nil); at >= 0 {
		return fmt.Errorf("%s has no column %s; every file must have the owner column",
			c.files[at].name, owner.name)
	}
	return nil
}

const absentOwnerHint = "add the column with empty cells, or rename it if that file has another " +
	"name for it; or pass --owner none, and no customer's rows can be erased"

// setOwnerAndKey sets the schema's owner column, if any, and then its key column. It returns an
// error if the owner column prevents a file from being imported, because only the caller may give
// up erasure.
func (c *collection) setOwnerAndKey(all *drafter, out *Draft) error {
	if k := slices.IndexFunc(out.Schema.Columns, isOwner); k >= 0 && c.events {
		if err := c.checkOwnerInAll(c.column(out.Schema.Columns[k].Name)); err != nil {
			return usererr.WithHint(err, absentOwnerHint)
		}
	}
	owner := c.chooseOwner(all, out)
	if owner == nil {
		// A recommender has its owner column already.
		if err := c.skipOtherOwners(out); err != nil {
			return err
		}
		return c.setKey(all, out)
	}
	if err := c.checkOwnerInAll(owner); err != nil {
		return usererr.WithHint(err, absentOwnerHint)
	}
	with, skipBad := *out, map[*nodeFile]int{}
	for _, e := range c.files {
		skipBad[e] = e.how.SkipBad
	}
	c.setOwner(&with, owner)
	if err := c.skipOtherOwners(&with); err != nil {
		return err
	}
	refusal := c.setKey(all, &with)
	if refusal == nil {
		c.explainOwner(all, &with, owner)
		*out = with
		return nil
	}
	if c.choices.Owner != "" {
		return refusal
	}
	// Name --owner only if the files can be imported without the owner column.
	for e, n := range skipBad {
		e.how.SkipBad = n
	}
	if err := c.setKey(all, out); err != nil {
		return err
	}
	return fmt.Errorf("column %s seems to identify customers, but cannot be the owner column (with "+
		"--owner none, their rows cannot be erased): %w", owner.name, refusal)
}

// chooseOwner returns the ignored column that should become the owner column, or nil if there is
// none.
func (c *collection) chooseOwner(all *drafter, out *Draft) *sharedColumn {
	s := out.Schema
	switch {
	case c.events, slices.ContainsFunc(s.Columns, isOwner):
		return nil
	case c.choices.Owner != "":
		return c.givenOwner()
	}
	var candidates, inAll []*profile
	for _, p := range all.customerColumns() {
		switch {
		case !slices.Contains(s.Ignore, p.name) && !p.group:
			if p.name != s.Label && all.suggestOwner(s) == "" {
				out.Warnings = append(out.Warnings, fmt.Sprintf("column %s seems to identify customers, but "+
					"is used as a model input; to use it only as the customer id (the owner column) and not "+
					"as an input, pass its name to --owner", p.name))
			}
		case slices.Contains(c.column(p.name).in, nil):
			candidates = append(candidates, p)
		default:
			inAll = append(inAll, p)
		}
	}
	if inAll != nil {
		candidates = inAll
	}
	if candidates == nil {
		return nil
	}
	return c.column(all.likeliestCustomer(candidates).name)
}

// setOwner replaces the draft's schema with a copy in which the given ignored column is the owner
// column. The column is optional, so that rows of guest customers are still imported.
func (c *collection) setOwner(d *Draft, owner *sharedColumn) {
	d.Schema, d.Ignored = c.withoutIgnoring(d.Schema, d.Ignored, owner)
	// The owner may already be in the schema as the group column.
	d.Schema.Columns = slices.DeleteFunc(d.Schema.Columns,
		func(c schemas.Column) bool { return c.Name == owner.name })
	d.Schema.Columns = slices.Insert(d.Schema.Columns, 0, schemas.Column{Name: owner.name, Owner: true,
		Group: owner.all.group, Inherit: inherits(d, owner.name),
		Aliases: c.otherNames(owner), Guests: c.choices.guests()})
	d.Schema.Complete()
}

// withoutIgnoring stops ignoring a column. It returns copies of the schema and of the list of
// ignored columns (`ignored`). Neither copy ignores the column under any of its names.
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

// explainOwner warns of rows without an owner.
func (c *collection) explainOwner(all *drafter, d *Draft, owner *sharedColumn) {
	empty := all.rows
	for i, e := range c.files {
		inherited, _ := c.laterOwners(d.Schema, i)
		empty -= min(e.rows, owner.in[i].values-owner.in[i].nullWords+inherited)
	}
	if empty > 0 {
		d.Warnings = append(d.Warnings, fmt.Sprintf("column %s is empty in %s. These rows are used for "+
			"training, but erasures do not search rows without a customer; "+
			"see docs/how-to/retention.md", owner.name, format.Count(empty, "row")))
	}
}

// nodesArePeople reports whether the DraftOptions.NodesBy column is the schema's owner column, or
// seems to identify people in the first file.
func (c *collection) nodesArePeople(s *schemas.Schema) bool {
	name := c.options.NodesBy
	isOwner := func(col schemas.Column) bool {
		return col.Owner && slices.ContainsFunc(schemas.NamesOf(s, col.Name),
			func(own string) bool { return SameName(own, name) })
	}
	if slices.ContainsFunc(s.Columns, isOwner) {
		return true
	}
	first := *c.files[0]
	// The file's columns may not have been profiled yet. Profiling is skipped for a file that
	// already fits the caller's schema.
	if first.columns == nil {
		// If profiling fails, the code below classifies the column by its name alone.
		_ = c.profileFile(&first)
	}
	if nodes, _ := first.findColumn(name); nodes != nil {
		return nodes.aboutPeople()
	}
	h := coltype.Of(name)
	return h.Person || h.Contact
}
