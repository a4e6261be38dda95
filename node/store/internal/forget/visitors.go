package forget

import (
	"iter"
	"math"
	"slices"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Visitors tells whose a row is. A row belongs to the customers that it names. An event that names
// no customer is a guest's, and belongs to its session. Erasing a session therefore never touches
// the events of a customer, who may have used the same browser.
type Visitors struct {
	owners Owners
	// customers lists all owner columns, including those that cannot be searched (see Collides).
	customers []placed
	session   []placed // has at most one element
	events    bool     // the schema is an event log
}

// VisitorsOf returns the Visitors for rows of the schema s.
func VisitorsOf(s *schemas.Schema) Visitors {
	return Visitors{owners: OwnersOf(s), events: s.Problem() == schemas.Events,
		customers: place(s, func(c *schemas.Column) bool { return c.Owner }),
		session:   place(s, func(c *schemas.Column) bool { return c.Session })}
}

// Names returns the names of the columns that a search examines.
func (v Visitors) Names() []string { return append(v.owners.Names(), Owners(v.session).Names()...) }

// Searchable reports whether the schema has a column that a search can examine.
func (v Visitors) Searchable() bool { return len(v.owners)+len(v.session) > 0 }

// Named reports whether a row names a customer.
func (v Visitors) Named(row schemas.Row) bool {
	return slices.ContainsFunc(v.customers, func(c placed) bool { return !math.IsNaN(row[c.from]) })
}

// Guest reports whether a row is an event that names no customer.
func (v Visitors) Guest(row schemas.Row) bool { return v.events && !v.Named(row) }

// Session returns the value that a Person holds for the row's session. It returns false if the row
// has no session.
func (v Visitors) Session(row schemas.Row) (float64, bool) {
	if len(v.session) == 0 || math.IsNaN(row[v.session[0].from]) {
		return 0, false
	}
	return sessionValue(row[v.session[0].from]), true
}

// sessionValue converts the hash of a session id to the value that a Person holds for it. The
// result is negative, so it never equals the value for a customer.
func sessionValue(hash float64) float64 { return -1 - hash }

// of iterates over the values of a row's customers and their aliases, or yields the value of a
// guest's session.
func (v Visitors) of(row schemas.Row, aliases records.Aliases) iter.Seq[float64] {
	return func(yield func(float64) bool) {
		if session, ok := v.Session(row); ok && v.Guest(row) {
			yield(session)
			return
		}
		for value := range v.owners.of(row) {
			if !yield(value) {
				return
			}
		}
		aliases.All()(yield)
	}
}

// spelling returns the value of a row's customer, if the row has aliases and all of them are other
// spellings of that customer.
func (v Visitors) spelling(row schemas.Row, aliases records.Aliases) (float64, bool) {
	if aliases == "" || aliases.Reassigned() || len(v.customers) != 1 {
		return 0, false
	}
	for value := range v.owners.of(row) {
		return value, true
	}
	return 0, false
}
