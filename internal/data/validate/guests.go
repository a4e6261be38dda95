package validate

import (
	"errors"
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// ErrGuests is wrapped by the error for rows that are rejected only for an unlisted guest word.
var ErrGuests = errors.New("may stand for all guests, but its rows would count as one customer's " +
	"history")

// UnlistedGuests returns the error for guest words that the owner column c would store as
// customers. It quotes them, because only the sender of the rows receives it.
func UnlistedGuests(c *schemas.Column, ids ...string) error {
	var quoted []string
	for _, id := range ids {
		quoted = append(quoted, schemas.Quoted(id))
	}
	remedy := fmt.Sprintf("add it to the column, as in guests: [%s], and apply the schema with "+
		"choir data schema FILE or by restarting choir up", strings.Join(quoted, ", "))
	if c.Key {
		remedy = "leave out its rows, because a key column cannot list guests"
	}
	return fmt.Errorf("the id %s %w; if it is no person, %s", strings.Join(quoted, " or "), ErrGuests,
		remedy)
}

// guestWords detects words such as guest that an owner column stores as customers, because it does
// not list them under Guests. Strangers' rows would then count as one history. One row suffices,
// because rows may arrive one at a time.
type guestWords struct {
	found  schemas.GuestWords // the words that the table has not confirmed as customers
	ids    []string           // the first spelling of each
	line   int                // of the first such row
	column *schemas.Column
}

// observe records a trimmed id that was parsed as x. past may be nil.
func (g *guestWords) observe(line int, c *schemas.Column, id string, x float64, past *History) {
	stored := x > 0 || x == 0 && c.Kind == schemas.Category
	if !stored {
		return
	}
	word := schemas.GuestWordOf(id)
	if word == 0 || g.found&word != 0 || past != nil && past.customers&word != 0 {
		return
	}
	if g.found == 0 {
		g.column = c
		g.line = line
	}
	g.found |= word
	g.ids = append(g.ids, strings.Clone(id))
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
	return &Warning{Kind: Guests, Level: Likely, Line: g.line,
		Message: UnlistedGuests(g.column, g.ids...).Error(),
		advice:  "only if each such id is one real customer, run choir data import FILE --as-is"}
}
