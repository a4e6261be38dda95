package records

import (
	"encoding/binary"
	"iter"
	"math"

	"choir.example/internal/data/schemas"
)

// Aliases lists the further ids under which a row's customer is found: an e-mail address in lower
// case, and the customers that an import has replaced. Each id is a result of CustomerValue. The
// zero value is empty.
type Aliases string

// reassigned is an entry that is no id. It marks a row that has passed to another customer.
const reassigned = 0

// Reassigned reports whether an id in the list may be of another customer than the row names.
func (a Aliases) Reassigned() bool { return a.Has(reassigned) }

// All iterates over the ids.
func (a Aliases) All() iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for rest := a; len(rest) >= 8; rest = rest[8:] {
			if !yield(math.Float64frombits(binary.BigEndian.Uint64([]byte(rest[:8])))) {
				return
			}
		}
	}
}

// Has reports whether the list contains an id.
func (a Aliases) Has(id float64) bool {
	for own := range a.All() {
		if own == id {
			return true
		}
	}
	return false
}

// With returns the list with one more id, unless it has the id already.
func (a Aliases) With(id float64) Aliases {
	if a.Has(id) {
		return a
	}
	return a + Aliases(binary.BigEndian.AppendUint64(nil, math.Float64bits(id)))
}

// Join returns the list with the ids of another.
func (a Aliases) Join(other Aliases) Aliases {
	for id := range other.All() {
		a = a.With(id)
	}
	return a
}

// CustomerValue converts the value x of an owner column to a number that is the same in all tables.
func CustomerValue(c *schemas.Column, x float64) float64 {
	switch {
	case len(c.Categories) > 0:
		return schemas.HashOwner(c.Categories[int(x)-1])
	case !c.Hashed:
		return NumberedCustomer(x)
	}
	return x
}

// NumberedCustomer is CustomerValue for a numeric column. The result is above the range of hashes,
// because 0077 and 77 are one customer in a numeric column, but two in a hashed column.
func NumberedCustomer(id float64) float64 { return schemas.OwnerHashes + 1 + id }

// HasCustomer reports whether a row has a value in any owner column.
func (l *Layout) HasCustomer(row schemas.Row) bool {
	for i := range l.columns {
		if c := &l.columns[i]; c.role == customer && !c.isEmpty(row) {
			return true
		}
	}
	return false
}

// LacksCustomer reports whether the schema has an owner column, and the row has no value in any.
func (l *Layout) LacksCustomer(row schemas.Row) bool {
	return l.hasOwner && !l.HasCustomer(row)
}

// TakeCustomer gives a line without a customer that of another line.
func (l *Layout) TakeCustomer(into *Line, from Line) {
	for i := range l.columns {
		if c := &l.columns[i]; c.role == customer && c.isEmpty(into.Row) {
			c.copy(into.Row, from.Row)
		}
	}
	into.Aliases = into.Aliases.Join(from.Aliases)
}

// otherCustomer reports whether both lines name a customer, and not the same one.
func (l *Layout) otherCustomer(a, b *Line) bool {
	for i := range l.columns {
		if c := &l.columns[i]; c.role == customer && c.differ(a.Row, b.Row) && !c.shareAlias(a, b) {
			return true
		}
	}
	return false
}

func (c *column) shareAlias(a, b *Line) bool {
	if a.Aliases == "" && b.Aliases == "" {
		return false
	}
	ids := a.Aliases.With(CustomerValue(c.Column, a.Row[c.from]))
	for id := range b.Aliases.With(CustomerValue(c.Column, b.Row[c.from])).All() {
		if id != reassigned && ids.Has(id) {
			return true
		}
	}
	return false
}
