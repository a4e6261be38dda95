package infer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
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
	firsts  map[string][]string // the inherited cells of each group
}

// fill completes one row. `cell` returns a column's text, or "" if it is empty. `set` replaces it.
func (h *inheritance) fill(cell func(name string) string, set func(name, text string)) {
	if h.columns == nil {
		return
	}
	group := schemas.WithoutPoint(cell(h.group))
	first, seen := h.firsts[group]
	for i, name := range h.columns {
		switch text := cell(name); {
		case !seen:
			first = append(first, strings.Clone(text))
		case text == "" && first[i] != "":
			set(name, first[i])
		}
	}
	if h.firsts == nil {
		h.firsts = map[string][]string{}
	}
	if !seen && group != "" {
		h.firsts[strings.Clone(group)] = first
	}
}

// filledText returns a cell's trimmed text, or "" if it marks a missing value.
func (p *profile) filledText(text string) string {
	if text = strings.TrimSpace(text); schemas.IsMissingWord(text) || p.probe.IsMissing(text) {
		return ""
	}
	return text
}

// markInherited sets Inherit in the draft's columns and suggestions, and adds the group column. A
// recommender gets a detected group column only if one of its columns inherits.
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
	case !s.Gathers() || d.choices.Group != "" || schemas.Inherits(s):
		s.Columns = slices.Insert(s.Columns, 0, schemas.Column{Name: group.name, Group: true})
		s.Ignore = slices.DeleteFunc(s.Ignore, func(name string) bool { return name == group.name })
		out.Ignored = slices.DeleteFunc(out.Ignored, func(c Ignored) bool { return c.Name == group.name })
	}
}

// Inherits reports whether a column, which the draft may ignore, needs Column.Inherit.
func Inherits(d *Draft, column string) bool {
	return schemas.GroupIndex(d.Schema) >= 0 && slices.Contains(d.inherited, column)
}
