package data

import (
	"time"

	"choir.example/internal/data/schemas"
)

// TimeOf returns the time that the value of a time column stands for: a date such as 20200304, or
// by its size seconds, milliseconds, microseconds or nanoseconds since 1970. It is zero if the
// value is missing or too large.
func TimeOf(x float64) time.Time {
	t, _ := schemas.TimeOf(x)
	return t
}

// Zoneless reports whether a text is a date, or a date and time, that names no zone. A time column
// reads it as UTC, although it may be a local time.
func Zoneless(text string) bool { return schemas.Zoneless(text) }

// OwnerHashes is the max of a hashed owner column whose schema names none.
const OwnerHashes = 1e15

// HashOwner returns the value of an id in a hashed owner column with the range 1 to OwnerHashes. It
// is NaN for an empty id.
func HashOwner(id string) float64 {
	var value [1]float64
	column := Column{Kind: ID, Hashed: true, Owner: true, Min: 1, Max: OwnerHashes}
	_ = schemas.FromText(&column, id, value[:]) // every text has a hash
	return value[0]
}
