package tableoffers

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job"
	"choir.example/node/store"
)

// extend returns a table's schema (own) with what the offered table has in addition. It only adds,
// so that two jobs on one table cannot undo each other's changes. The time zone and the shareable
// settings of existing columns remain the owner's choice.
//
// A growing table does not need the job's values and ranges, unless the node's policy has refused
// the job's schema.
func extend(own, offered, job *schemas.Schema, refused bool) (*schemas.Schema, error) {
	if a, b := own.LabelColumn(), offered.LabelColumn(); a.NoneOf != nil && b.NoneOf != nil &&
		!schemas.SameDerivation(a, b) {
		return nil, fmt.Errorf("the label is true for %s, but the job's is true for %s and false for %s",
			schemas.QuotedList(a.OneOf), schemas.QuotedList(b.OneOf), schemas.QuotedList(b.NoneOf))
	}
	if (own.Problem() == schemas.Events) != (offered.Problem() == schemas.Events) {
		return nil, errors.New(store.Misfit(own, job)) // new columns would change what its rows mean
	}
	next := withColumns(own, offered)
	next.Grow, next.TestSplit = own.Grow || offered.Grow, own.TestSplit || offered.TestSplit
	next.NoCustomers = own.NoCustomers && schemas.CustomerColumn(next) == ""
	if schemas.LabelDelay(own) < schemas.LabelDelay(offered) {
		next.LabelDelay = offered.LabelDelay
	}
	next.SplitBy = own.SplitBy
	if schemas.GroupIndex(next) < 0 { // with groups, the key would stop the table's private jobs
		next.SplitBy = cmp.Or(own.SplitBy, offered.SplitBy)
	}
	next.History = cmp.Or(own.History, offered.History)
	if offered.Problem() == schemas.Totals && own.Problem() != schemas.Totals {
		next.History = offered.History
	}
	for _, c := range offered.Columns {
		if c.Entity && job.History != nil && !next.Columns[schemas.ColumnIndex(next, c.Name)].Entity {
			return nil, errors.New(store.Misfit(next, job)) // the table stores it as another kind
		}
	}
	var values []merge.Source
	if !own.Grow || refused || len(next.Columns) > len(own.Columns) {
		values = append(values, merge.Source{Name: "the job", Schema: offered})
	}
	next, err := merge.Extend(next, values...)
	if err != nil {
		return nil, err
	}
	if why := store.Misfit(next, job); why != "" {
		return nil, errors.New(why)
	}
	return next, nil
}

// withLabelOf returns a copy of own whose label has the offered true, false and pending values.
func withLabelOf(own, offered *schemas.Schema) *schemas.Schema {
	next := *own
	next.Columns = slices.Clone(own.Columns)
	label, want := next.LabelColumn(), offered.LabelColumn()
	label.OneOf, label.NoneOf, label.Pending = want.OneOf, want.NoneOf, want.Pending
	return &next
}

// withColumns returns a copy of own with the offered columns, key, group and aliases.
func withColumns(own, offered *schemas.Schema) *schemas.Schema {
	next := *own
	next.Columns, next.Ignore = slices.Clone(own.Columns), slices.Clone(own.Ignore)
	// A table with a different key keeps it. No job reads the key.
	ownKey := slices.ContainsFunc(own.Columns, func(c schemas.Column) bool {
		k := schemas.ColumnIndex(offered, c.Name)
		return c.Key && (k < 0 || !offered.Columns[k].Key)
	})
	at := 0 // a new column follows the one that precedes it in the offer
	for _, c := range offered.Columns {
		c.Key = c.Key && !ownKey
		switch k := schemas.ColumnIndex(&next, c.Name); {
		case k >= 0:
			addSettings(&next.Columns[k], c)
			at = k + 1
		case c.Key || !schemas.IsOnlyKey(&c):
			c.Required = c.Required && c.Owner // stored rows have no value
			next.Columns = slices.Insert(next.Columns, at, c)
			for _, read := range append([]string{c.Name}, c.Aliases...) {
				next.Ignore = slices.DeleteFunc(next.Ignore,
					func(name string) bool { return strings.EqualFold(name, read) })
			}
			at++
		}
	}
	return &next
}

// addSettings gives a table's column those settings of the offered column that suit stored rows.
func addSettings(c *schemas.Column, offered schemas.Column) {
	if c.Kind != offered.Kind {
		return
	}
	c.Key, c.Group = c.Key || offered.Key, c.Group || offered.Group
	c.Inherit, c.Entity = c.Inherit || offered.Inherit, c.Entity || offered.Entity
	if c.NoneOf == nil { // the table reads every other value as false
		offered.NoneOf = nil
	}
	schemas.AddStatuses(c, &offered)
	if offered.KeepsText() && !c.KeepsText() || schemas.KeepsID(&offered) {
		c.Keep = true
	}
	for _, alias := range offered.Aliases {
		if !slices.Contains(c.Aliases, alias) {
			c.Aliases = append(slices.Clip(c.Aliases), alias)
		}
	}
}

// describe lists what now adds to was.
func describe(was, now *schemas.Schema) (lines []string) {
	existing := *was
	existing.Columns = nil
	for _, c := range now.Columns {
		if schemas.ColumnIndex(was, c.Name) >= 0 {
			existing.Columns = append(existing.Columns, c)
		} else {
			lines = append(lines, fmt.Sprintf("new column %s (%s)", c.Name, traits(now, c)))
		}
	}
	for _, c := range job.SchemaChanges(was, &existing) {
		lines = append(lines, c.How)
	}
	if now.LabelDelay != was.LabelDelay {
		lines = append(lines, "labelDelay: "+now.LabelDelay)
	}
	if now.History != nil && was.History == nil {
		lines = append(lines, "history: earlier rows of all splits become inputs, and predictions can "+
			"reveal them")
	}
	if now.Problem() == schemas.Totals && was.Problem() != schemas.Totals {
		lines = append(lines, "totals: rows are summed by "+now.History.By[0]+", whose ids are stored, "+
			"and a step without rows counts as 0")
	}
	if now.Grow && !was.Grow {
		lines = append(lines, "grow: imports may add values and widen ranges")
	}
	if was.NoCustomers && !now.NoCustomers {
		lines = append(lines, "remove noCustomers: erasures no longer skip the table")
	}
	if now.SplitBy != was.SplitBy {
		lines = append(lines, "splitBy: new rows share their split within periods of "+now.SplitBy)
	}
	if now.TestSplit && !was.TestSplit {
		lines = append(lines, "testSplit: imports reserve some rows for choir node compare")
	}
	return lines
}

// traits lists what an owner must know about a new column.
func traits(s *schemas.Schema, c schemas.Column) string {
	all := []string{string(c.Kind)}
	add := func(has bool, trait string) {
		if has && trait != all[0] {
			all = append(all, trait)
		}
	}
	add(c.Name == s.Label, "label")
	add(c.Key, "key")
	add(c.Owner, "owner")
	add(c.Group, "group")
	add(c.Entity, "entity")
	add(schemas.KeepsID(&c), "stores the ids")
	add(c.Session, "session: stores the events of guests too")
	add(c.Event, "event")
	add(c.Search, "search: stores hashed words, which stay on the node")
	add(c.Of != "", "derived from "+c.Of)
	add(c.KeepsText(), "stores the texts")
	add(c.Shareable, "shareable: plain jobs may learn its frequent values")
	return strings.Join(all, ", ")
}
