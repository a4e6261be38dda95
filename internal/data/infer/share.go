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
//   - values that three owners have and that do not look personal; an input's values must also be
//     frequent. Of those, it keeps the most frequent ones that fit in a job.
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
	n, err := countRows(table, grown, rows)
	if err != nil {
		return nil, err
	}
	shared := *table
	shared.Columns = slices.Clone(table.Columns)
	for _, t := range grown {
		c := &shared.Columns[t.column]
		c.Categories = t.shared(c, c.Name == table.Label, minFrequency(n))
		schemas.FitIDs(&shared, c)
	}
	return &shared, nil
}

func isOwner(c schemas.Column) bool { return c.Owner }

// countRows adds a table's rows to the tallies, and returns their number.
func countRows(
	s *schemas.Schema, tallies []*tally, rows func(each func(schemas.Row)) error,
) (n int, err error) {
	owner, group := slices.IndexFunc(s.Columns, isOwner), schemas.GroupIndex(s)
	var signedIn signIns
	if session := schemas.SessionColumn(s); session != nil {
		group, signedIn = schemas.ColumnIndex(s, session.Name), signIns{}
	}
	for _, t := range tallies {
		t.signIns = signedIn
	}
	places := schemas.Places(s)
	err = rows(func(row schemas.Row) {
		id := func(k int) uint64 {
			if k < 0 || math.IsNaN(row[places[k]]) {
				return 0
			}
			return ^math.Float64bits(row[places[k]]) // 0 is a valid id
		}
		from := origin{id(owner), id(group)}.orRow(n, owner >= 0 || signedIn != nil)
		signedIn.add(from)
		for _, t := range tallies {
			t.observe(row, from)
		}
		n++
	})
	return n, err
}

// tally counts how often each category or id of a column occurs: in how many rows, and for how many
// row owners.
type tally struct {
	column, place int
	// first is the number that represents the column's first listed value in a row. Categories are
	// numbered from 0, and ids from 1.
	first   float64
	words   []wordTally
	signIns signIns
}

type wordTally struct {
	set  bool // whether the value is listed in the schema that a user configured
	rows int
	support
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

func (t *tally) observe(row schemas.Row, from origin) {
	if math.IsNaN(row[t.place]) {
		return
	}
	w := &t.words[int(row[t.place]-t.first)]
	w.rows++
	w.add(from)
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
			p.countCharacters(word, charactersOf(word))
		}
	}
	return p, c.Owner || p.personalValues() != "" || !label && (p.namesPeople() || p.mayBePersonal())
}

// shared returns the column's categories or ids that are safe to share. An input's values also need
// minRows rows. The result must not be empty, so it always includes the column's first value, which
// a user configured when the column was created.
func (t *tally) shared(c *schemas.Column, label bool, minRows int) (words []string) {
	useful := func(w wordTally) bool { return !w.set && (label || w.rows >= minRows) }
	p, personal := t.inspect(c, label, useful)
	var further []string
	for i, word := range c.Categories {
		switch w := t.words[i]; {
		case w.set || i == 0:
			words = append(words, word)
		case !personal && useful(w) &&
			p.mayDisclose(word, t.signIns.count(w.support), MinDraftOwners, label):
			further = append(further, word)
		}
	}
	keep := map[string]bool{}
	further = schemas.BestThatFit(words, further, func(word string) int { return p.words[word] })
	for _, word := range slices.Concat(words, further) {
		keep[word] = true
	}
	return slices.DeleteFunc(slices.Clone(c.Categories),
		func(word string) bool { return !keep[word] })
}
