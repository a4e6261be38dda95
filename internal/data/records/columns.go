package records

import (
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
)

// role says how a column takes part in comparisons.
type role uint8

const (
	input    role = iota // describes the sale
	item                 // what was sold; tells the lines of an order apart
	outcome              // becomes known later
	customer             // an owner column
	identity             // the time, a part of the time, or an id
	detail               // of an event; a posted event may have another value than its export
	history              // repeats other rows
)

// column is a schema's column with its role and its position in a row.
type column struct {
	*schemas.Column
	role     role
	from, to int
	// end is where the compared values end. An entity's kept id follows, which older rows lack.
	end int
	// toHashes converts a kept text to the hashes that older rows hold. It is created on first use.
	toHashes *schemas.Terms
}

func (l *Layout) assignRoles() {
	places := schemas.Places(l.schema)
	for i := range l.schema.Columns {
		c := column{Column: &l.schema.Columns[i], from: places[i], to: places[i+1],
			end: places[i+1]}
		c.role = l.roleOf(c.Column)
		if c.Kind == schemas.Key {
			c.end = c.from + schemas.Length(&schemas.Column{Kind: schemas.Key})
		}
		switch {
		case c.Kind == schemas.Time:
			l.timeAt = c.from
		case c.Session:
			l.sessionAt = c.from
		case c.Quantity, c.Name == l.schema.Label && l.schema.Problem() == schemas.Totals:
			l.quantityAt = c.from
		}
		l.hasItem = l.hasItem || c.role == item
		l.hasOwner = l.hasOwner || c.role == customer
		l.columns = append(l.columns, c)
	}
}

func (l *Layout) roleOf(c *schemas.Column) role {
	s := l.schema
	totals := s.Problem() == schemas.Totals
	switch {
	case schemas.Gathered(c):
		return history
	case c.Owner:
		return customer
	case c.Kind == schemas.Time, c.Part != "":
		return identity
	case c.Name == s.Label && c.Kind == schemas.ID:
		return item
	case totals && len(s.History.By) > 0 &&
		slices.Contains(strings.Split(s.History.By[0], "+"), c.Name):
		return item
	case c.Group, schemas.IsOnlyKey(c):
		return identity
	case c.Name == s.Label && !totals: // the label of totals is the quantity
		return outcome
	case c.Cancelled && totals:
		return outcome
	case l.events && !c.Session && !c.Event && !c.Search:
		return detail
	}
	return input
}

func (c *column) of(row schemas.Row) []float64 { return row[c.from:c.end] }

// isEmpty reports whether a row has no value in the column.
func (c *column) isEmpty(row schemas.Row) bool {
	switch c.Kind {
	case schemas.Text, schemas.Sequence, schemas.Image:
		return !slices.ContainsFunc(c.of(row), func(x float64) bool { return x != 0 })
	}
	return math.IsNaN(row[c.from])
}

// isReduced reports whether a row was stored before the column kept its texts or ids.
func (c *column) isReduced(row schemas.Row) bool {
	if c.Kind == schemas.Key {
		return c.end < c.to && math.IsNaN(row[c.to-1])
	}
	return c.KeepsText() && c.Buckets > 0 && textvalue.FormOf(c.of(row)) == textvalue.Hashes
}

// equal reports whether two rows have the same value in the column, or both have none.
func (c *column) equal(a, b schemas.Row) bool {
	if c.Kind == schemas.Text && c.isReduced(a) != c.isReduced(b) {
		return slices.Equal(c.hashes(a), c.hashes(b))
	}
	return slices.EqualFunc(c.of(a), c.of(b), SameValue)
}

// differ reports whether both rows have a value in the column, and the values are not equal.
func (c *column) differ(a, b schemas.Row) bool {
	return !c.equal(a, b) && !c.isEmpty(a) && !c.isEmpty(b)
}

func (c *column) hashes(row schemas.Row) schemas.Row {
	if c.toHashes == nil {
		before := *c.Column
		before.Keep = false
		before.Encoder = ""
		c.toHashes = schemas.NewTerms(&schemas.Schema{Columns: []schemas.Column{*c.Column}},
			&schemas.Schema{Columns: []schemas.Column{before}})
	}
	hashes := make(schemas.Row, c.Length)
	c.toHashes.Into(hashes, c.of(row))
	return hashes
}

func (c *column) copy(into, from schemas.Row) { copy(into[c.from:c.to], from[c.from:c.to]) }

// SameValue reports whether two values are equal, or both missing.
func SameValue(x, y float64) bool { return x == y || math.IsNaN(x) && math.IsNaN(y) }
