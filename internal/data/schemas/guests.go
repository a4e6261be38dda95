package schemas

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// GuestWords is a set of well-known words for guests. Tables store it, so each word keeps its bit.
type GuestWords uint32

// withSuffix is the distance between the bits of cash and cash customer.
const withSuffix = 16

var (
	// guestWords has one group for each word, and then one for the suffix. Add new words last.
	guestWords = regexp.MustCompile(`(?i)^[^\pL\pN]*(?:(guest)|(anonymous)|(anon)|(unknown)|` +
		`(walk[ _-]?in)|(cash)|(not set)|(gast)|(laufkunde)|(散客)|(游客)|(匿名)|(非会员))` +
		`(?:[ _-]?(customer|user|checkout))?[^\pL\pN]*$`)
	guestNumbers = regexp.MustCompile(`^(-1|0+)(\.0)?$`)
)

// GuestWordOf returns the word for guests that an id spells, or the empty set.
func GuestWordOf(id string) GuestWords {
	// Most ids have a digit, and so need no slow comparison with the words.
	if strings.ContainsAny(id, "0123456789") {
		return 0
	}
	groups := guestWords.FindStringSubmatch(Narrow(id))
	if groups == nil {
		return 0
	}
	bit := slices.IndexFunc(groups[1:], func(word string) bool { return word != "" })
	if groups[len(groups)-1] != "" {
		bit += withSuffix
	}
	return 1 << bit
}

// IsGuestWord reports whether an id is a well-known word for a guest.
func IsGuestWord(id string) bool { return GuestWordOf(id) != 0 }

// CheckGuest returns an error unless an owner column may list the id under Guests. A schema reaches
// all nodes, so any other id could disclose a customer, or hide another party's customer.
func CheckGuest(id string) error {
	if IsGuestWord(id) || guestNumbers.MatchString(id) {
		return nil
	}
	return fmt.Errorf("the id %s may be a person's, and other nodes see the schema, so guests "+
		"accepts only 0, -1 and words such as guest; leave that id empty in files and requests",
		Quoted(id))
}

// NamesNobody reports whether a trimmed cell of an owner column has one of the column's Guests, or
// a marker such as NA. The marker is an ordinary value if the column lists it or is part of the
// key.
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

// GuestsBeyond returns the ids for guests that are not in the other list.
func GuestsBeyond(guests, other []string) []string {
	return slices.DeleteFunc(slices.Clone(guests), func(id string) bool { return IsGuest(other, id) })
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
	for _, id := range c.Guests {
		if err := CheckGuest(id); err != nil {
			return err
		}
	}
	return nil
}
