package infer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/readers/parse"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
)

// Some exports write an order's fields only on its first line. The draft finds these columns, and
// then profiles the files again with the values that an import would inherit.

// strayCells allows one filled cell on a later row for this many inherited cells.
const strayCells = 50

// inheritValues chooses the columns that inherit, and profiles the files with the inherited values.
func (c *collection) inheritValues() error {
	switch given := c.choices.Inherit; {
	case slices.Contains(given, None), given == nil && c.group == "":
		return nil
	case c.group == "":
		return usererr.Usage("--inherit requires a group column",
			"name the order number with --group COLUMN")
	case given == nil:
		c.inherited = c.detectInherited()
	}
	for _, name := range c.choices.Inherit {
		c.inherited = append(c.inherited, c.column(name).name)
	}
	if c.inherited == nil {
		return nil
	}
	for i, e := range c.files {
		if e.piped {
			return usererr.WithHint(errors.New("inheriting values requires a second pass over "+e.name+
				", which is a pipe"), "save the rows to a file, or pass --inherit none")
		}
		e.inherits = inheritance{group: c.column(c.group).in[i].name}
		for _, name := range c.inherited {
			if p := c.column(name).in[i]; p != nil {
				e.inherits.columns = append(e.inherits.columns, p.name)
			}
		}
		// Look for outliers again, because later rows inherit them too.
		e.outliers = nil
		if err := c.profileFile(e); err != nil {
			return fmt.Errorf("inherit values: %w", err)
		}
	}
	err := c.hideOutliers(c.files, nil)
	c.match()
	return err
}

// detectInherited returns the columns that are filled only on the first row of a group in some
// file. A rarely filled column could be so by chance. It counts only if another column shows that
// the file has this layout.
func (c *collection) detectInherited() (names []string) {
	group := c.column(c.group)
	for i, e := range c.files {
		repeats, certain := repeatsIn(e.cells(group.in[i])), false
		var found []string
		for _, s := range c.columns {
			p := s.in[i]
			if p == nil || s == group || p.values == p.nullWords || p.values-p.nullWords == e.rows {
				continue
			}
			if groups, ok := firstRowsOnly(repeats, e.cells(p)); ok {
				found = append(found, s.name)
				// By chance, each group has at most even odds that its filled row is the first.
				certain = certain || groups >= minItems || groups > 0 && p.values+len(repeats) >= e.rows
			}
		}
		if certain {
			names = append(names, found...)
		}
	}
	return names
}

// firstRowsOnly reports whether the later rows of groups are empty, apart from a few stray cells.
// It also returns the number of groups that would pass on a value.
func firstRowsOnly(repeats []repeat, cells []string) (groups int, ok bool) {
	firsts, inherited, stray := map[int]bool{}, 0, 0
	for _, r := range repeats {
		switch first, later := cells[r.first] != "", cells[r.row] != ""; {
		case later && !first:
			return 0, false
		case later:
			stray++
		case first:
			firsts[r.first] = true
			inherited++
		}
	}
	return len(firsts), stray*strayCells <= inherited
}

// inheritance fills empty cells from the first row of their group while a file is profiled. The
// zero value does nothing.
type inheritance struct {
	group   string
	columns []string
	firsts  map[string][]any // the inherited cells of each group
}

// fill completes one row. `cell` returns a column's field or JSON value, and whether it is empty.
// `set` replaces it.
func (h *inheritance) fill(cell func(name string) (any, bool), set func(name string, v any)) {
	if h.columns == nil {
		return
	}
	id, ungrouped := cell(h.group)
	if ungrouped {
		return
	}
	group := schemas.FoldedID(schemas.Composed(parse.CellText(id)))
	first, seen := h.firsts[group]
	for i, name := range h.columns {
		switch v, empty := cell(name); {
		case !seen:
			if text, ok := v.(string); ok {
				v = strings.Clone(text) // a field shares the memory of its whole line
			}
			first = append(first, v)
		case empty && first[i] != nil:
			set(name, first[i])
		}
	}
	if h.firsts == nil {
		h.firsts = map[string][]any{}
	}
	if !seen {
		h.firsts[strings.Clone(group)] = first
	}
}

// isEmpty reports whether an import lets a cell inherit. p is nil for a column that is still new.
func (p *profile) isEmpty(cell any) bool {
	text := strings.TrimSpace(parse.CellText(cell))
	return schemas.IsBlank(text) || p != nil && p.probe.IsMissing(text)
}

// laterOwners examines the later rows of a file's groups, if the schema has columns that inherit.
// It counts the rows that inherit their owner, and lists those that name another owner than their
// first row.
func (c *collection) laterOwners(s *schemas.Schema, file int) (inherited int, others []int) {
	k := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Owner && !c.Group })
	if k < 0 || !schemas.Inherits(s) || c.column(s.Columns[k].Name).in[file] == nil {
		return 0, nil
	}
	ids := func(column string) []string {
		cells := c.files[file].cells(c.column(column).in[file])
		for i, text := range cells {
			cells[i] = schemas.FoldedID(text)
		}
		return cells
	}
	owners := ids(s.Columns[k].Name)
	for _, r := range repeatsIn(ids(c.group)) {
		switch owners[r.row] {
		case owners[r.first]:
		case "":
			inherited++
		default:
			others = append(others, r.row)
		}
	}
	return inherited, others
}

// skipOtherOwners makes imports skip the rows that would inherit from another customer's row. More
// than a few suggest that order numbers are reused, so the user must allow them.
func (c *collection) skipOtherOwners(out *Draft) error {
	const few = 4
	for i, e := range c.files {
		_, rows := c.laterOwners(out.Schema, i)
		if rows == nil {
			continue
		}
		bad := e.skipped.Rows + e.outlierRows + c.undated(out.Schema, i) + len(rows)
		name, line := e.locator.Place(e.name, e.lines[rows[0]])
		text := fmt.Sprintf("%s:%d: the customer differs from that on the first line with the same %s "+
			"(%s in total)", name, line, c.group, format.Count(len(rows), "row"))
		if len(rows) > few && bad > e.how.SkipBad {
			return usererr.WithHint(errors.New(text), fmt.Sprintf("name the order number with --group "+
				"and the customer with --owner, or skip these rows with --skip-bad %d", bad))
		}
		e.how.SkipBad = max(e.how.SkipBad, bad)
		if len(c.files) == 1 {
			out.How.SkipBad = e.how.SkipBad
		}
		out.Warnings = append(slices.Clip(out.Warnings), text+"; such rows are skipped; correct them, "+
			"or pass --skip-bad N to later imports")
	}
	return nil
}

// markInherited sets Inherit in the draft's columns and suggestions, and adds the group column.
func (d *drafter) markInherited(out *Draft) {
	group, s := d.groupColumn(), out.Schema
	if group == nil {
		return
	}
	for _, p := range d.columns {
		if p.inherits {
			out.inherited = append(out.inherited, p.name)
		}
		p.column.Inherit = p.inherits // a suggestion points to this column
		if k := schemas.ColumnIndex(s, p.name); k >= 0 {
			s.Columns[k].Inherit = p.inherits
		}
	}
	switch k := schemas.ColumnIndex(s, group.name); {
	case k >= 0:
		s.Columns[k].Group = true
	default:
		s.Columns = slices.Insert(s.Columns, 0, schemas.Column{Name: group.name, Group: true})
		s.Ignore = slices.DeleteFunc(s.Ignore, func(name string) bool { return name == group.name })
		out.Ignored = slices.DeleteFunc(out.Ignored, func(c Ignored) bool { return c.Name == group.name })
	}
}

// inherits reports whether a column, which the draft may ignore, needs Column.Inherit.
func inherits(d *Draft, column string) bool {
	return schemas.GroupIndex(d.Schema) >= 0 && slices.Contains(d.inherited, column)
}
