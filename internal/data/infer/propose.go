package infer

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// ToPropose returns, by column, the values that a job's schema lacks and that a node may propose,
// most frequent first. It reads those of the named columns that the table marks as shareable.
// `rows` is as in ToShare.
func ToPropose(
	table, job *schemas.Schema, columns []string, rows func(each func(schemas.Row)) error,
) (map[string][]string, error) {
	var grown []*tally
	for k, c := range table.Columns {
		if !c.Shareable || !slices.Contains(columns, c.Name) {
			continue
		}
		if t := newTally(table, k, job); t != nil {
			grown = append(grown, t)
		}
	}
	if grown == nil {
		return nil, nil
	}
	if _, err := countRows(table, grown, rows); err != nil {
		return nil, err
	}
	proposed, hasOwner := map[string][]string{}, slices.ContainsFunc(table.Columns, isOwner)
	for _, t := range grown {
		c := &table.Columns[t.column]
		proposed[c.Name] = t.proposable(c, c.Name == table.Label, hasOwner)
	}
	return proposed, nil
}

// proposable returns the column's new values that are frequent and do not look personal.
func (t *tally) proposable(c *schemas.Column, label, hasOwner bool) (values []string) {
	supporters := func(w wordTally) int {
		// Nobody reviews a proposal, so guests count only if they have sessions.
		if hasOwner && t.signIns == nil {
			return len(w.owners)
		}
		return t.signIns.count(w.support)
	}
	// Like a draft, inspect the listed values too. Withheld values stay new, so in time they would
	// dominate the new values and block the whole column.
	p, personal := t.inspect(c, label,
		func(w wordTally) bool { return w.set || supporters(w) >= MinProposalOwners })
	if personal {
		return nil
	}
	for i, value := range c.Categories {
		if w := t.words[i]; !w.set && p.mayDisclose(value, supporters(w), MinProposalOwners, false) {
			values = append(values, value)
		}
	}
	slices.SortStableFunc(values, func(a, b string) int { return p.words[b] - p.words[a] })
	return values
}
