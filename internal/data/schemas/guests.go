package schemas

import (
	"errors"
	"slices"
	"strings"
)

// NamesNobody reports whether a trimmed cell of an owner column has one of the column's Guests, or a
// marker such as NA. The marker is an ordinary value if the column lists it or is part of the key.
func NamesNobody(c *Column, text string) bool {
	return c.Owner && !c.Key &&
		(IsGuest(c.Guests, text) || IsMissingWord(text) && !slices.Contains(c.Categories, text))
}

// IsGuest reports whether a list of ids for guests has an id, in any letter case or spelling.
func IsGuest(guests []string, id string) bool {
	if len(guests) == 0 {
		return false
	}
	id = FoldedID(Composed(id))
	return slices.ContainsFunc(guests,
		func(guest string) bool { return strings.EqualFold(FoldedID(guest), id) })
}

// JoinGuests returns the union of two lists of ids for guests. It modifies neither.
func JoinGuests(guests, more []string) []string {
	for _, id := range more {
		if !IsGuest(guests, id) {
			guests = append(slices.Clip(guests), id)
		}
	}
	return guests
}

func (c *Column) checkGuests() error {
	switch {
	case len(c.Guests) == 0:
	case !c.Owner:
		return errors.New("only an owner column can list guests")
	case c.Key:
		return errors.New("a key column cannot list guests, because their rows would have no key")
	case slices.ContainsFunc(c.Guests, func(id string) bool { return !Readable(id) }):
		return errors.New("an id under guests is empty or has leading or trailing spaces")
	}
	return nil
}
