// Package forget has the rules by which a store forgets rows: whose a row is, which rows a
// tombstone blocks, how old a row is, and how far a clock can be trusted. It touches no file and
// reads no clock; package store does that.
//
//	who, err := forget.Named("u247")
//	stones = stones.Order(who, now, newest, key)   // durable before any row goes
//	gate := forget.NewGate(schema, stones, now, cutoff)
//	if gate.Admit(row, forget.Exact) { … }
package forget

import (
	"errors"
	"iter"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
)

// Person is an owner of rows: the hashes of the spellings of an id, and its number. Every owner
// column of OwnersOf yields one of these for the id, so one Person serves all tables.
type Person []float64

// wholeNumber matches 77, and 77.0 as pandas writes it beside a missing value.
var wholeNumber = regexp.MustCompile(`^(-?\d+)(\.0+)?$`)

// Named returns the person with an id. Its error does not contain the id.
func Named(id string) (Person, error) {
	if id = strings.TrimSpace(id); id == "" {
		return nil, errors.New("the owner's id is empty")
	}
	who := Person{schemas.HashOwner(id)}
	if m := wholeNumber.FindStringSubmatch(id); m != nil {
		who = append(who, schemas.HashOwner(m[1]), schemas.HashOwner(m[1]+".0"))
		if n, err := strconv.ParseUint(m[1], 10, 32); err == nil {
			who = append(who, numbered(float64(n)))
		}
	}
	slices.Sort(who)
	return slices.Compact(who), nil
}

// numbered stands for an id in a column of numbers, which reads 0077 as 77. It equals no hash: in
// other columns these are two owners.
func numbered(id float64) float64 { return schemas.OwnerHashes + 1 + id }

// placed is a column with the place of its values in a row.
type placed struct {
	*schemas.Column
	from, to int
}

// place returns the columns of a schema for which want is true.
func place(s *schemas.Schema, want func(*schemas.Column) bool) (found []placed) {
	for i := range s.Columns {
		if c := &s.Columns[i]; want(c) {
			from, to := s.Place(c.Name)
			found = append(found, placed{c, from, to})
		}
	}
	return found
}

// Owners are the owner columns of a schema.
type Owners []placed

// OwnersOf returns the owner columns that tell owners apart. There may be none.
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

// Collides reports whether a column hashes owners to so few values that some would share one.
func Collides(c *schemas.Column) bool {
	return c.Owner && c.Hashed && (c.Min != 1 || c.Max != schemas.OwnerHashes)
}

// of yields the hash of each owner of a row.
func (o Owners) of(row schemas.Row) iter.Seq[float64] {
	return func(yield func(float64) bool) {
		for _, c := range o {
			x := row[c.from]
			switch {
			case math.IsNaN(x):
				continue
			case len(c.Categories) > 0:
				x = schemas.HashOwner(c.Categories[int(x)-1])
			case !c.Hashed:
				x = numbered(x)
			}
			if !yield(x) {
				return
			}
		}
	}
}

// Has reports whether a row is a person's.
func (o Owners) Has(row schemas.Row, who Person) bool {
	for hash := range o.of(row) {
		if slices.Contains(who, hash) {
			return true
		}
	}
	return false
}

// Lacks reports whether a row may have an owner whom it does not name: one of the columns is empty,
// or there is none.
func (o Owners) Lacks(row schemas.Row) bool {
	return len(o) == 0 ||
		slices.ContainsFunc(o, func(c placed) bool { return math.IsNaN(row[c.from]) })
}

// Places returns where a row has the columns' values.
func (o Owners) Places() (places []int) {
	for _, c := range o {
		places = append(places, c.from)
	}
	return places
}
