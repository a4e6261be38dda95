package infer

import (
	"math"
	"slices"

	"choir.example/internal/data/infer/coltype"
	"choir.example/internal/data/schemas"
)

// ToShare returns a version of a table's schema that is safe to share. It removes the categories
// and listed ids that might identify a person. `set` is the schema that a user configured. ToShare
// keeps:
//
//   - values that `set` lists
//   - frequent values that do not look personal
//   - the label's classes, even rare ones, if they do not look personal
//
// The `rows` function must pass every row of the table to its callback. ToShare calls `rows` at
// most once. The result never contains the placeholders of removed values, even if `set` is the
// table's own schema.
func ToShare(
	table, set *schemas.Schema, rows func(each func(schemas.Row)) error,
) (*schemas.Schema, error) {
	var grown []*tally
	for k := range table.Columns {
		if t := newTally(table, k, set); t != nil {
			grown = append(grown, t)
		}
	}
	if grown == nil {
		return table, nil
	}
	n, owner := 0, ownerPlace(table)
	if err := rows(func(row schemas.Row) {
		n++
		for _, t := range grown {
			t.observe(row, owner)
		}
	}); err != nil {
		return nil, err
	}
	shared := *table
	shared.Columns = slices.Clone(table.Columns)
	for _, t := range grown {
		c := &shared.Columns[t.column]
		c.Categories = t.listable(c, c.Name == table.Label, max(minFrequency(n), 2))
		if c.Kind == schemas.ID {
			shrinkIDs(&shared, c)
		}
	}
	return &shared, nil
}

// ownerPlace returns the offset of the owner column in a row, or -1 if the schema has no owner
// column.
func ownerPlace(s *schemas.Schema) int {
	k := slices.IndexFunc(s.Columns, func(c schemas.Column) bool { return c.Owner })
	if k < 0 {
		return -1
	}
	return schemas.Places(s)[k]
}

// shrinkIDs sets the Max of an id column to the number of ids that the column lists. It gives the
// same Max to the history columns that are derived from the id column.
func shrinkIDs(s *schemas.Schema, of *schemas.Column) {
	was := of.Max
	of.Max = float64(len(of.Categories))
	for k := range s.Columns {
		if c := &s.Columns[k]; schemas.Gathered(c) && c.Of == of.Name && c.Max == was {
			c.Max = of.Max
		}
	}
}

// tally counts how often each category or id of a column occurs: in how many rows, and for how many
// row owners.
type tally struct {
	column, place int
	// first is the number that represents the column's first listed value in a row. Categories are
	// numbered from 0, and ids from 1.
	first float64
	words []wordTally
}

type wordTally struct {
	set    bool // whether the value is listed in the schema that a user configured
	rows   int
	owners []float64 // distinct row owners, at most MinProposalOwners
}

// newTally returns a tally that counts the categories or ids of column k. `set` is the schema that
// a user configured. If that schema already lists all of the column's values, newTally returns nil.
func newTally(table *schemas.Schema, k int, set *schemas.Schema) *tally {
	c, known := &table.Columns[k], map[string]bool{}
	if len(c.Categories) == 0 || c.Part != "" {
		return nil
	}
	form := schemas.Composed
	if schemas.Folds(table, c) {
		form = func(word string) string { return schemas.FoldedIn(table, word) }
	}
	if i := schemas.ColumnIndex(set, c.Name); i >= 0 {
		for _, word := range set.Columns[i].Categories {
			known[form(word)] = true
		}
	}
	t := &tally{column: k, place: schemas.Places(table)[k]}
	if c.Kind == schemas.ID {
		t.first = 1
	}
	for _, word := range c.Categories {
		t.words = append(t.words, wordTally{set: known[form(word)] && !schemas.IsPlaceholder(word)})
	}
	if !slices.ContainsFunc(t.words, func(w wordTally) bool { return !w.set }) {
		return nil
	}
	return t
}

func (t *tally) observe(row schemas.Row, owner int) {
	if math.IsNaN(row[t.place]) {
		return
	}
	w := &t.words[int(row[t.place]-t.first)]
	w.rows++
	if owner >= 0 && !math.IsNaN(row[owner]) && len(w.owners) < MinProposalOwners &&
		!slices.Contains(w.owners, row[owner]) {
		w.owners = append(w.owners, row[owner])
	}
}

// inspect profiles the selected values of a column, and reports whether they look personal as a
// whole.
func (t *tally) inspect(
	c *schemas.Column, label bool, selected func(wordTally) bool,
) (p *profile, personal bool) {
	p = &profile{header: coltype.Of(c.Name), words: map[string]int{}}
	for i, word := range c.Categories {
		p.words[word] = t.words[i].rows
		if selected(t.words[i]) {
			p.values, p.sample = p.values+1, append(p.sample, word)
			p.countCharacters(word)
		}
	}
	return p, c.Owner || p.personalValues() != "" || !label && (p.namesPeople() || p.mayBePersonal())
}

// listable returns the column's categories or ids that are safe to share. A value is considered
// rare if it occurs in fewer than minRows rows. The result must not be empty, so it always includes
// the column's first value, which a user configured when the column was created.
func (t *tally) listable(c *schemas.Column, label bool, minRows int) (words []string) {
	p, personal := t.inspect(c, label,
		func(w wordTally) bool { return !w.set && (label || w.rows >= minRows) })
	for i, word := range c.Categories {
		switch w := t.words[i]; {
		case w.set, i == 0:
		case personal, w.rows == 0, schemas.IsPlaceholder(word), p.personalValue(word) != "":
			continue
		case label && (p.header.Item || !coltype.FullName(word)):
		case w.rows < minRows, len(w.owners) == 1, !p.listable(word):
			continue
		}
		words = append(words, word)
	}
	return words
}
