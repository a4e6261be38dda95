package forget

import (
	"iter"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Provenance is what is known of a row besides its values.
type Provenance struct {
	Aliases records.Aliases
	Source  records.Source
	// Request is true for a prediction, and for a posted row or feedback that is not yet stored.
	Request bool
	// GuessedTime is true if the row's time is not the caller's.
	GuessedTime bool
}

// Identities lists the values under which an erasure finds the rows of a schema. It is not safe for
// concurrent use.
type Identities struct {
	visitors Visitors
	records  *recordIDs
}

// IdentitiesOf returns the Identities for rows of the schema s.
func IdentitiesOf(s *schemas.Schema) Identities {
	return Identities{VisitorsOf(s), recordIDsOf(s)}
}

// ofRecord iterates over the values of a row's record, unless the row names a customer.
func (ids Identities) ofRecord(row schemas.Row, from Provenance) iter.Seq[float64] {
	return func(yield func(float64) bool) {
		if ids.records == nil || ids.visitors.Named(row) {
			return
		}
		for _, value := range ids.records.matching(row, from) {
			if !yield(value) {
				return
			}
		}
	}
}

// Has reports whether a row belongs to the given person.
func (ids Identities) Has(row schemas.Row, from Provenance, who Person) bool {
	return len(who) > 0 && ids.Any(row, from, who.Has)
}

// Any reports whether one of the values under which an erasure finds a row passes a test.
func (ids Identities) Any(row schemas.Row, from Provenance, has func(value float64) bool) bool {
	for value := range ids.visitors.of(row, from.Aliases) {
		if has(value) {
			return true
		}
	}
	for value := range ids.ofRecord(row, from) {
		if has(value) {
			return true
		}
	}
	return false
}

// Records returns the values that keep the record of an erased row from returning. The result is
// empty if the row has no id, and is not sorted.
func (ids Identities) Records(row schemas.Row, source records.Source) Person {
	return ids.records.erased(row, source)
}
