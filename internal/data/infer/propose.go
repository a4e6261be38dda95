package infer

import (
	"slices"

	"choir.example/internal/data/schemas"
)

// MinProposalOwners is the number of distinct owners that a proposed value needs. In a table
// without an owner column, it needs as many rows.
const MinProposalOwners = 10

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
	owner := ownerPlace(table)
	if err := rows(func(row schemas.Row) {
		for _, t := range grown {
			t.observe(row, owner)
		}
	}); err != nil {
		return nil, err
	}
	proposed := map[string][]string{}
	for _, t := range grown {
		c := &table.Columns[t.column]
		proposed[c.Name] = t.proposable(c, c.Name == table.Label, owner >= 0)
	}
	return proposed, nil
}

// proposable returns the column's new values that are frequent and do not look personal.
func (t *tally) proposable(c *schemas.Column, label, hasOwner bool) (values []string) {
	frequent := func(w wordTally) bool {
		return len(w.owners) >= MinProposalOwners || !hasOwner && w.rows >= MinProposalOwners
	}
	// Like a draft, inspect the listed values too. Withheld values stay new, so in time they would
	// dominate the new values and block the whole column.
	p, personal := t.inspect(c, label, func(w wordTally) bool { return w.set || frequent(w) })
	if personal {
		return nil
	}
	for i, value := range c.Categories {
		if w := t.words[i]; !w.set && frequent(w) && !schemas.IsPlaceholder(value) && p.listable(value) {
			values = append(values, value)
		}
	}
	slices.SortStableFunc(values, func(a, b string) int { return p.words[b] - p.words[a] })
	return values
}
