package merge

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
)

// Options holds the organiser's decisions. Messages refer to them by their flags.
type Options struct {
	Name   string   // the merged schema's name
	Ignore []string // columns to leave out
	Keep   []string // columns to use although some drafts ignore them or may have renamed them
	AsIs   bool     // accept labels that may mean different things to the parties
	// History and Horizon override those of the drafts. See infer.Choices.
	History []string
	Horizon string
	// SameName reports whether two names are spellings of the same column name.
	SameName func(a, b string) bool
}

// merger holds the state of Drafts.
type merger struct {
	Options
	drafts    []Source
	columns   []*column
	out       *schemas.Schema
	warnings  []string
	conflicts []error
}

// column is one column of the parties' files.
type column struct {
	names []string // all spellings; the first becomes the name, and the others become aliases
	uses  []use
	// ignoredBy names the drafts that list the column under ignore.
	ignoredBy []string
	entity    bool // whether the merged history names the column
}

// use is one draft's definition of a column.
type use struct {
	draft string
	schemas.Column
}

// Drafts merges one or more valid drafts into a schema with which every party can import its file.
// The warnings name the differences that it resolved, and the error names those that it could not.
func Drafts(drafts []Source, options Options) (_ *schemas.Schema, warnings []string, err error) {
	first := drafts[0].Schema
	m := &merger{Options: options, drafts: drafts, out: &schemas.Schema{Name: options.Name,
		Unit: first.Unit, Label: first.Label, Image: first.Image, Baskets: first.Baskets}}
	m.matchColumns()
	m.mergeSettings()
	if m.conflicts != nil { // the columns of different tasks would only add noise to the error
		return nil, nil, errors.Join(m.conflicts...)
	}
	m.applyOptions()
	m.checkRole("owner", func(u use) bool { return u.Owner })
	m.checkRole("group", func(u use) bool { return u.Group })
	m.checkRole("session", func(u use) bool { return u.Session })
	m.checkRole("event", func(u use) bool { return u.Event })
	m.checkRole("search", func(u use) bool { return u.Search })
	m.checkRole("time", func(u use) bool { return u.Kind == schemas.Time })
	m.mergeHistory()
	key := m.commonKey()
	for _, c := range m.columns {
		if merged, ok := m.mergeColumn(c, slices.Contains(key, c)); ok {
			m.checkTimeOfDay(c, &merged)
			m.out.Columns = append(m.out.Columns, merged)
		} else {
			m.out.Ignore = append(m.out.Ignore, c.names...)
		}
	}
	m.checkRenamed()
	if m.conflicts != nil {
		return nil, nil, errors.Join(m.conflicts...)
	}
	if schemas.GroupIndex(m.out) < 0 {
		for i := range m.out.Columns {
			m.out.Columns[i].Inherit = false
		}
	}
	m.mergeTotals()
	if m.conflicts != nil {
		return nil, nil, errors.Join(m.conflicts...)
	}
	m.chooseNumber()
	m.mergeSplitBy()
	m.limitItems()
	fitHistories(m.out)
	return m.out, m.warnings, m.out.Validate()
}

func (m *merger) warn(format string, args ...any) {
	m.warnings = appendNew(m.warnings, []string{fmt.Sprintf(format, args...)})
}

func (m *merger) conflict(format string, args ...any) {
	m.conflicts = append(m.conflicts, fmt.Errorf(format, args...))
}

// matchColumns finds the columns that the drafts have in common, and makes derived columns refer to
// their sources by the merged names.
func (m *merger) matchColumns() {
	for _, d := range m.drafts {
		for _, own := range d.Schema.Columns {
			c := m.match(d, append([]string{own.Name}, own.Aliases...))
			c.uses = append(c.uses, use{d.Name, own})
		}
		for _, name := range d.Schema.Ignore {
			if c := m.match(d, []string{name}); !c.isIn(d.Name) {
				c.ignoredBy = append(c.ignoredBy, d.Name)
			}
		}
	}
	for _, c := range m.columns {
		for i := range c.uses {
			for _, source := range []*string{&c.uses[i].Of, &c.uses[i].By, &c.uses[i].Since} {
				if *source != "" {
					*source = m.find(*source).names[0]
				}
			}
		}
	}
}

// match returns the column that a draft knows by the given names, adding it if it is new.
func (m *merger) match(d Source, names []string) (found *column) {
	for _, name := range names {
		found = cmp.Or(found, m.find(name))
	}
	for _, c := range m.columns {
		// A file may have two columns with similar names.
		if found == nil && !c.isIn(d.Name) && m.SameName(c.names[0], names[0]) &&
			schemas.ColumnIndex(d.Schema, c.names[0]) < 0 {
			found = c
		}
	}
	if found == nil {
		found = &column{}
		m.columns = append(m.columns, found)
	}
	found.names = appendNew(found.names, names)
	return found
}

// find returns the column that has exactly this spelling, or nil.
func (m *merger) find(name string) *column {
	for _, c := range m.columns {
		if slices.Contains(c.names, name) {
			return c
		}
	}
	return nil
}

func appendNew(list, values []string) []string {
	for _, value := range values {
		if !slices.Contains(list, value) {
			list = append(slices.Clip(list), value)
		}
	}
	return list
}

// isIn reports whether a draft's file has the column.
func (c *column) isIn(draft string) bool {
	return slices.Contains(c.ignoredBy, draft) ||
		slices.ContainsFunc(c.uses, func(u use) bool { return u.draft == draft })
}

// lacking lists the drafts whose files do not have the column.
func (m *merger) lacking(c *column) string {
	var names []string
	for _, d := range m.drafts {
		if !c.isIn(d.Name) {
			names = append(names, d.Name)
		}
	}
	return strings.Join(names, ", ")
}

// mergeSettings merges the keys that apply to the whole schema.
func (m *merger) mergeSettings() {
	first, out := m.drafts[0], m.out
	for _, d := range m.drafts {
		s := d.Schema
		switch {
		case m.find(s.Label) != m.find(out.Label):
			m.conflict("the label is %s in %s, but %s in %s; draft again with the same --label, or list "+
				"one name under the other's aliases", out.Label, first.Name, s.Label, d.Name)
		case (s.Problem() == schemas.Events) != (first.Schema.Problem() == schemas.Events):
			m.conflict("only one of %s and %s is an event log; draft again with the same --session, "+
				"--event and --search", first.Name, d.Name)
		case s.Baskets != out.Baskets:
			m.conflict("only one of %s and %s is a purchase log; draft again with --baskets",
				first.Name, d.Name)
		case s.Unit != out.Unit || !slices.Equal(s.Image, out.Image):
			m.conflict("%s and %s differ in the key unit or image", first.Name, d.Name)
		}
		out.Grow, out.FoldWidth = out.Grow || s.Grow, out.FoldWidth || s.FoldWidth
		out.FoldIDs = out.FoldIDs || s.FoldIDs
		// An empty delay does not parse, and counts as zero.
		longest, _ := setting.ParseDuration(out.LabelDelay)
		if delay, _ := setting.ParseDuration(s.LabelDelay); delay > longest {
			out.LabelDelay = s.LabelDelay
		}
	}
	for _, d := range m.drafts {
		if d.Schema.LabelDelay != out.LabelDelay {
			m.warn("%s has a shorter label delay or none; all parties use %s", d.Name, out.LabelDelay)
		}
	}
}

// mergeSplitBy takes the longest period of any draft, unless the merged columns allow none.
func (m *merger) mergeSplitBy() {
	for _, d := range m.drafts {
		with := *m.out
		with.SplitBy = d.Schema.SplitBy
		if schemas.PeriodsOf(&with).Days > schemas.PeriodsOf(m.out).Days {
			m.out.SplitBy = with.SplitBy
		}
	}
}

// applyOptions checks the names in Ignore and Keep, and drops the ignored columns together with
// those that are derived from them.
func (m *merger) applyOptions() {
	for _, name := range m.Keep {
		if c := m.find(name); c == nil || c.uses == nil {
			m.conflict("--keep: no draft uses a column named %s", name)
		}
	}
	for _, name := range m.Ignore {
		ignored := m.find(name)
		if ignored == nil || ignored.names[0] == m.out.Label {
			m.conflict("--ignore: %s is the label, or no draft has such a column", name)
			continue
		}
		for _, c := range m.columns {
			c.uses = slices.DeleteFunc(c.uses, func(u use) bool {
				return c == ignored || slices.Contains([]string{u.Of, u.By, u.Since}, ignored.names[0])
			})
		}
	}
}

// checkRole reports a conflict if the drafts give a role to different columns, or if a party's file
// lacks a column that every row needs.
func (m *merger) checkRole(role string, has func(use) bool) {
	var first *use
	for _, c := range m.columns {
		at := slices.IndexFunc(c.uses, has)
		if at < 0 {
			continue
		}
		u := &c.uses[at]
		first = cmp.Or(first, u)
		if u.draft != first.draft {
			m.conflict("the %s column is %s in %s, but %s in %s; draft again with the same --%[1]s, or "+
				"list one name under the other's aliases", role, first.Name, first.draft, u.Name, u.draft)
		} else if lacking := m.lacking(c); lacking != "" && (u.Event || u.Search) {
			m.warn("the %s column %s is missing from %s, whose rows will have no value for it", role,
				u.Name, lacking)
		} else if lacking != "" {
			m.conflict("the %s column %s is missing from %s", role, u.Name, lacking)
		} else if c.ignoredBy != nil {
			m.warn("the %s column %s is ignored in %s, but every node will store it; to prevent that, "+
				"pass --ignore %[2]q", role, u.Name, strings.Join(c.ignoredBy, ", "))
		}
	}
}

// commonKey returns the columns of a key that is unique for every party, or nil if there is none.
// A key stays unique when columns are added to it, so the result is the union of the drafts' keys.
func (m *merger) commonKey() (key []*column) {
	var problem string
	for _, d := range m.drafts {
		if !d.Schema.Keyed() {
			problem = d.Name + " has none"
		}
	}
	for _, d := range m.drafts {
		for _, own := range d.Schema.Columns {
			if !own.Key {
				continue
			}
			c := m.find(own.Name)
			key = append(key, c)
			if lacking := m.lacking(c); lacking != "" {
				problem = "column " + own.Name + " is missing from " + lacking
			} else if c.uses == nil {
				problem = "column " + own.Name + " is ignored"
			}
		}
	}
	if key != nil && problem != "" {
		m.warn("the schema has no key, because %s. For later exports to correct single rows, all "+
			"parties must draft again with the same --key", problem)
		return nil
	}
	return key
}
