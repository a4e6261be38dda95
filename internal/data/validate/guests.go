package validate

import "choir.example/internal/data/schemas"

// guestWords detects words such as guest that an owner column stores as customers, because it does
// not list them under Guests. Strangers' rows would then count as one history. One row suffices,
// because rows may arrive one at a time.
type guestWords struct {
	found bool
	line  int // of the first such row
}

// observe records a trimmed id that was parsed as x.
func (g *guestWords) observe(line int, c *schemas.Column, id string, x float64) {
	stored := x > 0 || x == 0 && c.Kind == schemas.Category
	if stored && !g.found && schemas.IsGuestWord(id) {
		g.found = true
		g.line = line
	}
}

// check returns a warning if a row has such a word, and otherwise nil. It records in note that the
// node owner has confirmed them as customers. Each import copies this record from the earlier ones,
// so it outlives them.
func (g *guestWords) check(past *History, asIs bool, note *Note) *Warning {
	note.NoGuests = past.noGuests
	if !g.found || past.noGuests {
		return nil
	}
	note.NoGuests = asIs
	return &Warning{Kind: Guests, Level: Likely, Line: g.line, Message: ErrGuests.Error(),
		advice: "add the id to the column in the schema file, as in guests: [guest, anonymous], and " +
			"apply the file with choir data schema FILE, or by restarting choir up; only if the id is " +
			"one real customer, accept it with --as-is, or with read: {as_is: true} in shops.yaml"}
}
