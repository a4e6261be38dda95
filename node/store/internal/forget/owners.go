// Package forget implements the rules for erasing and expiring rows: who owns a row, which rows a
// tombstone blocks, how old a row is, and how far the clock can be trusted. It does not access
// files or read the clock; package store and its other internal packages do that.
//
//	who, err := forget.Named("u247")
//	stones = stones.Order(who, now, newest, key)   // persist before removing rows
//	gate := forget.NewGate(schema, source, stones, now, cutoff)
//	if gate.Admit(row, aliases, forget.Exact) { … }
package forget

import (
	"errors"
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/records"
	"choir.example/internal/data/schemas"
)

// Person identifies a row owner (a customer) in any table. It lists every value that an owner
// column could store for the owner's id. The same id can be written in several ways, such as 77 and
// 77.0, or with capitals in an e-mail address, so the list has the hash of each form.
// If the id is an integer, the list also has an entry
// that matches numeric owner columns (see records.NumberedCustomer). A Person may also list
// sessions and records (see Links). The list is sorted.
type Person []float64

// With returns the union of two lists.
func (p Person) With(other Person) Person {
	all := slices.Concat(p, other)
	slices.Sort(all)
	return slices.Compact(all)
}

// Has reports whether the list contains a value.
func (p Person) Has(value float64) bool {
	_, found := slices.BinarySearch(p, value)
	return found
}

// maxZeros is the number of decimals up to which an erasure tries the spellings of a whole number.
// pandas writes 77.0 if a column has missing values, and printf writes 77.000000.
const maxZeros = 6

// Named returns the Person with the given id. An id that starts with schemas.SessionPrefix names a
// session, as well as any customer whose id is spelt that way. An id never matches its
// records.TwinIDs. The error never contains the id.
func Named(id string) (Person, error) {
	if id = strings.TrimSpace(id); id == "" {
		return nil, errors.New("the customer id is empty")
	}
	folded := schemas.FoldedID(id)
	who := Person{schemas.HashOwner(id), schemas.HashOwner(folded)}
	if schemas.IsInteger(folded) {
		for zeros := 1; zeros <= maxZeros; zeros++ {
			for _, separator := range []string{".", ","} {
				if padded := folded + separator + strings.Repeat("0", zeros); !schemas.AmbiguousID(padded) {
					who = append(who, schemas.HashOwner(padded))
				}
			}
		}
		if n, err := strconv.ParseUint(folded, 10, 32); err == nil {
			who = append(who, records.NumberedCustomer(float64(n)))
		}
	}
	for _, address := range capitalisations(id) {
		who = append(who, schemas.HashOwner(address))
	}
	for _, hash := range schemas.HashSession(id) {
		who = append(who, sessionValue(hash))
	}
	slices.Sort(who)
	return slices.Compact(who), nil
}

// Twins returns the Person who has the records.TwinIDs of an id. It may be empty.
func Twins(id string) (twins Person) {
	for _, twin := range records.TwinIDs(strings.TrimSpace(id)) {
		who, _ := Named(twin) // a twin is not empty
		twins = twins.With(who)
	}
	return twins
}

// The parts of an e-mail address that people capitalise.
var (
	firstLetter = regexp.MustCompile(`^\pL`)
	initials    = regexp.MustCompile(`(^|\PL)\pL`)
)

// capitalisations returns the common ways to write an e-mail address, or nil for another id. A row
// is found by its alias in lower case, but the rows of earlier versions have none.
func capitalisations(id string) (all []string) {
	if _, isAddress := records.EmailAlias(strings.ToUpper(id)); !isAddress {
		return nil
	}
	forms := func(part string) []string {
		return []string{part, strings.ToUpper(part),
			firstLetter.ReplaceAllStringFunc(part, strings.ToUpper),
			initials.ReplaceAllStringFunc(part, strings.ToUpper)}
	}
	user, domain, _ := strings.Cut(strings.ToLower(id), "@")
	for _, u := range forms(user) {
		for _, d := range forms(domain) {
			all = append(all, u+"@"+d)
		}
	}
	return all
}

// placed is a column together with its position in a row. The column's values are row[from:to].
type placed struct {
	*schemas.Column
	from, to int
}

// place returns the columns of a schema that satisfy the predicate, with their positions in a row.
func place(s *schemas.Schema, want func(*schemas.Column) bool) (found []placed) {
	for i := range s.Columns {
		if c := &s.Columns[i]; want(c) {
			from, to := s.Place(c.Name)
			found = append(found, placed{c, from, to})
		}
	}
	return found
}

// Owners lists the owner columns of a schema.
type Owners []placed

// OwnersOf returns the columns of s that identify a row's owner. It omits columns in which
// different owners could have the same hash (see Collides). The result may be empty.
func OwnersOf(s *schemas.Schema) Owners {
	return place(s, func(c *schemas.Column) bool { return c.Owner && !Collides(c) })
}

// Names returns the names of the columns.
func (o Owners) Names() (names []string) {
	for _, c := range o {
		names = append(names, c.Name)
	}
	return names
}

// Collides reports whether c is an owner column whose hash range is so small that different owners
// could get the same value.
func Collides(c *schemas.Column) bool {
	return c.Owner && c.Hashed && (c.Min != 1 || c.Max != schemas.OwnerHashes)
}

// of iterates over the hashes of a row's owners.
func (o Owners) of(row schemas.Row) iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for _, c := range o {
			x := row[c.from]
			if !math.IsNaN(x) && !yield(records.CustomerValue(c.Column, x)) {
				return
			}
		}
	}
}

// Lacks reports whether the row may belong to a customer who is not recorded in it. This is true if
// one of the row's owner columns is empty, or if the schema has no owner column.
func (o Owners) Lacks(row schemas.Row) bool {
	return len(o) == 0 ||
		slices.ContainsFunc(o, func(c placed) bool { return math.IsNaN(row[c.from]) })
}
