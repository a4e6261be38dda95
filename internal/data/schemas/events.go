package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// An event log is a purchase log whose rows are a visitor's actions in order, such as views,
// searches and changes to a cart. A session or a customer identifies the visitor.

// SearchWords is the number of hashed words and pairs of words that a search column stores.
const SearchWords = 16

// hasEventRoles reports whether s has a session, event or search column.
func (s *Schema) hasEventRoles() bool {
	return s.columnThat(func(c *Column) bool { return c.eventRoles() > 0 }) != nil
}

// SessionColumn returns the column that sets Column.Session, or nil.
func SessionColumn(s *Schema) *Column {
	return s.columnThat(func(c *Column) bool { return c.Session })
}

// EventColumn returns the column that sets Column.Event, or nil.
func EventColumn(s *Schema) *Column { return s.columnThat(func(c *Column) bool { return c.Event }) }

// SearchColumn returns the column that sets Column.Search, or nil.
func SearchColumn(s *Schema) *Column {
	return s.columnThat(func(c *Column) bool { return c.Search })
}

func (s *Schema) columnThat(is func(*Column) bool) *Column {
	for i := range s.Columns {
		if is(&s.Columns[i]) {
			return &s.Columns[i]
		}
	}
	return nil
}

// EventLayout holds the offsets of an event's values in a row. An absent column has offset -1.
type EventLayout struct{ Time, Session, Customer, Kind, Item, Search int }

// EventPlaces locates the columns of an event log.
func EventPlaces(s *Schema) EventLayout {
	place := func(c *Column) int {
		if c == nil {
			return -1
		}
		from, _ := s.Place(c.Name)
		return from
	}
	return EventLayout{Time: place(s.columnThat(func(c *Column) bool { return c.Kind == Time })),
		Customer: place(s.columnThat(func(c *Column) bool { return c.Owner })),
		Session:  place(SessionColumn(s)), Kind: place(EventColumn(s)), Item: s.LabelPlace(),
		Search: place(SearchColumn(s))}
}

// Visitor returns the first value of a row's session, and its customer. Either is NaN if absent.
func (p EventLayout) Visitor(row Row) (session, customer float64) {
	return valueAt(row, p.Session), valueAt(row, p.Customer)
}

// Words returns the hashed words of a row's search term, without padding. They point into the row.
func (p EventLayout) Words(row Row) []float64 {
	if p.Search < 0 {
		return nil
	}
	words := row[p.Search:][:SearchWords]
	if end := slices.IndexFunc(words, func(id float64) bool { return !(id > 0) }); end >= 0 {
		return words[:end]
	}
	return words
}

// HasVisitor reports whether a row names a session or a customer.
func (p EventLayout) HasVisitor(row Row) bool {
	session, customer := p.Visitor(row)
	return !math.IsNaN(session) || !math.IsNaN(customer)
}

// HasAction reports whether a row has an item or a search term.
func (p EventLayout) HasAction(row Row) bool {
	return !math.IsNaN(row[p.Item]) || len(p.Words(row)) > 0
}

func valueAt(row Row, at int) float64 {
	if at < 0 {
		return math.NaN()
	}
	return row[at]
}

func (c *Column) eventRoles() (n int) {
	for _, set := range [...]bool{c.Session, c.Event, c.Search} {
		if set {
			n++
		}
	}
	return n
}

// completeEvent sets the default kinds of the three roles.
func (c *Column) completeEvent() {
	switch {
	case c.Session && cmp.Or(c.Kind, Key) == Key:
		c.Kind, c.Required = Key, false
	case c.Event:
		c.Kind = cmp.Or(c.Kind, Category)
	case c.Search && cmp.Or(c.Kind, Text) == Text && c.Length == 0 && c.tokeniser() == (Tokeniser{}):
		c.Kind, c.Length, c.Buckets, c.Words = Text, SearchWords, MaxID, 2
	}
}

func (s *Schema) checkEvents() error {
	for i := range s.Columns {
		if err := s.checkEventColumn(&s.Columns[i]); err != nil {
			return columnError(i, fmt.Errorf("column %s: %w", s.Columns[i].Name, err))
		}
	}
	if !s.hasEventRoles() {
		return nil
	}
	visitor := cmp.Or(SessionColumn(s), s.columnThat(func(c *Column) bool { return c.Owner }))
	switch history := PurchaseHistory(s); {
	case !s.Baskets || history == nil:
		return errors.New("session, event and search require baskets: true")
	case visitor == nil:
		return errors.New("an event log needs a column with session: true or owner: true")
	case history.By != visitor.Name:
		return fmt.Errorf("the history of an event log must have by: %s", visitor.Name)
	case s.LabelDelay != "":
		return errors.New("an event log cannot set labelDelay, because events are final")
	}
	return nil
}

func (s *Schema) checkEventColumn(c *Column) error {
	switch {
	case c.Purchase != nil && !c.Event:
		return errors.New("purchase requires event: true")
	case (c.Quantity || c.Cancelled || c.Group) && s.hasEventRoles():
		return errors.New("an event log cannot have a group, quantity or cancelled column; list the " +
			"column under ignore")
	case c.eventRoles() == 0:
		return nil
	case c.Name == s.Label || c.Owner || c.Entity || c.Part != "":
		return errors.New("a session, event or search column cannot also be the label, the owner, an " +
			"entity or a part of the time")
	case c.Session && SessionColumn(s) != c, c.Event && EventColumn(s) != c,
		c.Search && SearchColumn(s) != c:
		return errors.New("only one column each can set session, event and search")
	case c.Search && (c.Required || c.KeepsText() || c.Length != SearchWords ||
		c.tokeniser() != Tokeniser{Buckets: MaxID, Words: 2}):
		return errors.New("a search column takes no other settings; remove all except name and search")
	}
	return nil
}
