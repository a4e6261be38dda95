package infer

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// None is the name that turns off a choice, such as the group column.
const None = "none"

// Choices overrides the decisions of a draft. A zero field leaves its decision to the draft. Errors
// refer to each field by its command-line flag.
type Choices struct {
	Filled     bool     // the label is true if its cell has a value
	Since      string   // the label is the time from this column's date to its own
	Time       string   // the time column
	LabelDelay string   // see schemas.Schema.LabelDelay; 0 says that all labels are final
	Ignore     []string // columns that must not be inputs
	Keep       []string // columns that must be inputs
	Key        []string // the key columns, or None
	Group      string   // the group column, or None
	Inherit    []string // the columns that inherit from their group's first row, or None
	Owner      string   // the owner column, or None
	Baskets    bool     // the file is a purchase log
	Session    string   // the session column of an event log, or None
	Event      string   // its event column as COLUMN[=VALUE,...] with the purchases, or None
	Search     string   // its column of search terms, or None
	History    []string // see schemas.History.By, or None
	Horizon    string   // a number of steps, or a duration
	Step       string   // the period by which rows are summed

	PublicValues []string // columns whose values may be listed however few customers have them
	Pending      []string // the label's values whose outcome is not known yet, or None
	Cancelled    []string // further statuses of order lines that are no sales, or None
	Guests       []string // the ids in the column Owner that stand for all guests, or None
	Kind         []string // COLUMN=KIND for the columns whose kind the caller chooses
}

// role records what the caller or an earlier step has decided about a column.
type role struct {
	owner    bool // the caller named the column as the owner column
	group    bool
	inherits bool
	isTime   bool // the caller named the column as the time column
	periods  bool // the column's months or weeks count as times
	excluded bool // the caller ruled out the column as an input
	public   bool // the caller declared the values public
	kept     bool // the caller wants the column as an input
	counted  bool // no file has the column; see countLines
	event    eventRole
}

// check returns an error if the choices are invalid, regardless of any file.
func (ch *Choices) check(label, positive string) error {
	delay, badDelay := setting.ParseDuration(ch.LabelDelay)
	mixed := func(names []string) bool { return len(names) > 1 && slices.Contains(names, None) }
	switch derived := ch.Filled || ch.Since != ""; {
	case ch.Filled && ch.Since != "", derived && positive != "":
		return usererr.Usage("--positive, --filled and --since each define the label",
			"use only one of them")
	case ch.Baskets && (derived || positive != ""):
		return usererr.Usage("--baskets needs an item as the label",
			"omit --positive, --filled and --since")
	case ch.Baskets && ch.Horizon != "":
		return usererr.Usage("--baskets excludes --horizon and --step", "omit one of them")
	case ch.asksForEvents() && ch.excludesEvents(positive):
		return usererr.Usage("--session, --event and --search describe an event log, which has no "+
			"outcome, inputs or groups", "omit --positive, --pending, --filled, --since, --label-delay, "+
			"--keep, --group, --inherit, --history and --horizon")
	case strings.HasPrefix(ch.Event, "="), strings.HasPrefix(ch.Event, None+"="):
		return usererr.Usage(fmt.Sprintf("--event is %q; expected COLUMN, COLUMN=VALUE,... or none",
			ch.Event), "")
	case (derived || ch.Pending != nil) && label == "":
		return usererr.Usage("--pending, --filled and --since require --label",
			"name the column that holds the outcome with --label COLUMN")
	case ch.Since != "" && ch.Time != "" && !SameName(ch.Since, ch.Time):
		return usererr.Usage("--since makes its column the time column, but --time names another",
			"omit --time")
	case ch.LabelDelay != "" && (badDelay != nil || delay < 0):
		return usererr.Usage(fmt.Sprintf("--label-delay is %q; expected a duration such as 30d or "+
			"12h, or 0", ch.LabelDelay), "")
	case slices.Contains(ch.History, None) && (len(ch.History) > 1 || ch.Horizon != ""):
		return usererr.Usage("--history none excludes other entities and --horizon", "omit one of them")
	case mixed(ch.Pending):
		return usererr.Usage("--pending takes either values or none", "")
	case mixed(ch.Cancelled):
		return usererr.Usage("--cancelled takes either statuses or none", "")
	case mixed(ch.Guests):
		return usererr.Usage("--guests takes either ids or none", "")
	case len(named(ch.Guests...)) > 0 && len(named(ch.Owner)) == 0:
		return usererr.Usage("--guests requires --owner", "name the column with --owner COLUMN")
	case mixed(ch.Key), mixed(ch.Inherit):
		return usererr.Usage("--key and --inherit take either columns or none", "")
	}
	return nil
}

// IsNoDelay reports whether a value of Choices.LabelDelay says that all labels are final.
func IsNoDelay(text string) bool {
	delay, err := setting.ParseDuration(text)
	return err == nil && delay == 0
}

// columnChoice is a flag together with the columns that it names.
type columnChoice struct {
	flag  string
	names []string
	// conflicts lists the flags that must not name the same column.
	conflicts []string
}

// named returns the column names among a flag's values.
func named(values ...string) []string {
	return slices.DeleteFunc(slices.Clone(values),
		func(name string) bool { return name == "" || name == None })
}

// checkNames returns an error if a choice names no column, or if two choices give a column roles
// that exclude each other.
func (c *collection) checkNames() error {
	ch, flags := &c.choices, map[*sharedColumn][]string{}
	kinds, err := ch.kindColumns()
	if err != nil {
		return err
	}
	event, _ := ch.cutEvent()
	others := []string{"--label", "--time", "--owner", "--ignore", "--session", "--event"}
	flags[c.column(c.options.Label)] = []string{"--label"}
	for _, one := range []columnChoice{
		{"--since", named(ch.Since), []string{"--label"}},
		{"--time", named(ch.Time), []string{"--label"}},
		{"--group", named(ch.Group), []string{"--label", "--since", "--time"}},
		{"--owner", named(ch.Owner), []string{"--since", "--time"}},
		{"--key", named(ch.Key...), []string{"--key"}},
		{"--inherit", named(ch.Inherit...), []string{"--group"}},
		{"--ignore", ch.Ignore, []string{"--label", "--since", "--time"}},
		{"--public-values", ch.PublicValues, []string{"--group", "--owner"}},
		{"--kind", kinds, []string{"--group", "--owner"}},
		{"--keep", ch.Keep, []string{"--label", "--group", "--owner", "--ignore"}},
		{"--session", named(ch.Session), append(others, "--public-values", "--kind")},
		{"--event", named(event), others},
		{"--search", named(ch.Search), append(others, "--public-values", "--kind", "--key")},
	} {
		for _, name := range one.names {
			column := c.column(name)
			if column == nil {
				return fmt.Errorf("%s: %w", one.flag, c.files[0].noColumn(name))
			}
			for _, other := range flags[column] {
				if slices.Contains(one.conflicts, other) {
					return usererr.Usage(fmt.Sprintf("%s and %s both name column %s", other, one.flag,
						column.name), "omit one of them")
				}
			}
			flags[column] = append(flags[column], one.flag)
		}
	}
	return nil
}

// markRoles records the role of each column in its profiles. The files must not be profiled again
// afterwards.
func (c *collection) markRoles() error {
	mark := func(names []string, set func(*role)) {
		for _, name := range names {
			for _, p := range c.column(name).in {
				if p != nil {
					set(&p.role)
				}
			}
		}
	}
	mark(named(c.group), func(r *role) { r.group = true })
	mark(c.inherited, func(r *role) { r.inherits = true })
	mark(named(c.choices.Since, c.choices.Time), func(r *role) { r.isTime = true })
	mark(c.choices.Ignore, func(r *role) { r.excluded = true })
	mark(c.choices.Keep, func(r *role) { r.kept = true })
	mark(c.choices.PublicValues, func(r *role) { r.public = true })
	return c.markOwner()
}

// applyRole overrides the inferred kind of a column whose role rules it out as an input.
func (p *profile) applyRole() {
	switch {
	case p.group:
		p.column = schemas.Column{Name: p.name, Group: true}
		p.ignored, p.optional = identifiesEvents, false
		// A column called "Name" may hold the names of orders.
		if p.header.Name {
			p.personal = ""
		}
	case p.excluded:
		p.ignored, p.optional, p.suggested = "excluded with --ignore", false, false
	}
}

// setLabelDelay copies the caller's label delay to the schema.
func (d *drafter) setLabelDelay(s *schemas.Schema) error {
	s.LabelDelay = d.choices.LabelDelay
	if when := d.timeColumn(); s.LabelDelay != "" && (when == nil || when.clock) {
		return usererr.WithHint(errors.New("--label-delay requires a date column, but "+d.name+
			" has none"), "export the date of each row, or omit --label-delay")
	}
	return nil
}
