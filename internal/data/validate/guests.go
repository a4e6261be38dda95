package validate

import (
	"errors"
	"fmt"

	"choir.example/internal/data/schemas"
)

// ErrGuests is wrapped by the error for rows that are rejected only for an unlisted guest word.
var ErrGuests = errors.New("may stand for all guests, but its rows would count as one customer's " +
	"history")

// UnlistedGuest returns the error for a guest word that the owner column c would store as a
// customer. It may quote the id, because such a word identifies nobody.
func UnlistedGuest(c *schemas.Column, id string) error {
	remedy := fmt.Sprintf("add it to the column in the schema, as in guests: [%s]", schemas.Quoted(id))
	if c.Key {
		remedy = "leave out its rows, because a key column cannot list guests"
	}
	return fmt.Errorf("the id %s %w; if it is no person, %s", schemas.Quoted(id), ErrGuests, remedy)
}

// guestWords detects words such as guest that an owner column stores as customers, because it does
// not list them under Guests. Strangers' rows would then count as one history. One row suffices,
// because rows may arrive one at a time.
type guestWords struct {
	found schemas.GuestWords // the words that the table has not confirmed as customers
	err   error              // about the first of them
	line  int
}

// observe records a trimmed id that was parsed as x. past may be nil.
func (g *guestWords) observe(line int, c *schemas.Column, id string, x float64, past *History) {
	stored := x > 0 || x == 0 && c.Kind == schemas.Category
	if !stored {
		return
	}
	word := schemas.GuestWordOf(id)
	if word == 0 || past != nil && past.customers&word != 0 {
		return
	}
	if g.found == 0 {
		g.err = UnlistedGuest(c, id)
		g.line = line
	}
	g.found |= word
}

// check returns a warning if a row has such a word, and otherwise nil. It records in note the words
// that the node owner has confirmed as customers. Each import copies this record from the earlier
// ones, so it outlives them.
func (g *guestWords) check(past *History, asIs bool, note *Note) *Warning {
	note.Customers = past.customers
	if g.found == 0 {
		return nil
	}
	if asIs {
		note.Customers |= g.found
	}
	return &Warning{Kind: Guests, Level: Likely, Line: g.line, Message: g.err.Error(),
		advice: "apply a changed schema with choir data schema FILE, or by restarting choir up; only " +
			"if the id is one real customer, accept it with --as-is, or with read: {as_is: true} in " +
			"shops.yaml"}
}
