package upcmd

import (
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
)

// derivation describes values that a node computes from its columns for a model.
type derivation struct {
	Name string   `json:"name"`
	What string   `json:"what"`
	From []string `json:"from"` // the source columns
}

func (d derivation) String() string {
	return fmt.Sprintf("%s: %s (from %s)", d.Name, d.What, strings.Join(d.From, ", "))
}

// derivations lists everything that a model gets from a table other than its cells as they are.
func derivations(s *schemas.Schema) []derivation {
	all := []derivation{}
	// The sources are the named columns, and those that match.
	add := func(name, what string, matches func(schemas.Column) bool, named ...string) {
		d := derivation{Name: name, What: what}
		for _, c := range s.Columns {
			if slices.Contains(named, c.Name) || matches != nil && matches(c) {
				d.From = append(d.From, c.Name)
			}
		}
		all = append(all, d)
	}
	isTime := func(c schemas.Column) bool { return c.Kind == schemas.Time }
	isGroup := func(c schemas.Column) bool { return c.Group }
	ofPurchase := func(c schemas.Column) bool {
		return isTime(c) || c.Group || c.Quantity || c.Cancelled || c.Event
	}
	for _, c := range s.Columns {
		switch {
		case c.Part != "":
			add(c.Name, "the "+c.Part, nil, c.Of)
		case c.Of != "":
			add(c.Name, "the earlier values of each "+c.By, ofPurchase, c.Of, c.By)
		case c.Duration != "":
			add(c.Name, "a duration in "+c.Duration, nil, c.Name, c.Since)
		case c.Filled:
			add(c.Name, "whether the cell has a value", nil, c.Name)
		case c.OneOf != nil:
			add(c.Name, "whether the cell is "+strings.Join(c.OneOf, " or "), nil, c.Name)
		}
		if c.Inherit && c.Feature() {
			add(c.Name, "if empty, the first value of its group", isGroup, c.Name)
		}
	}
	if c := schemas.SearchColumn(s); c != nil {
		add("searches", "the items that visitors chose after each word, which stay on the node", nil,
			c.Name, s.Label)
	}
	switch s.Problem() {
	case schemas.Events:
		add("events", "the items that visitors chose, in which order and with which actions",
			func(c schemas.Column) bool { return c.Owner || c.Session || ofPurchase(c) }, s.Label)
	case schemas.Baskets:
		add("baskets", "the items that were bought together, how often and how recently",
			func(c schemas.Column) bool { return c.Owner || ofPurchase(c) }, s.Label)
	}
	h := s.History
	if s.Problem() == schemas.Totals {
		add("totals", "the sum for each "+h.By[0]+" and step of "+h.Step+", or 0 without rows", isTime,
			append(schemas.EntityColumns(s, h.By[0]), s.Label)...)
	}
	if s.History != nil {
		for _, entity := range s.History.By {
			inputs := schemas.HistoryColumns(s, entity)
			add(inputs[0].Name+" to "+inputs[len(inputs)-1].Name,
				fmt.Sprintf("%d inputs that summarise the earlier rows of each %s", len(inputs), entity),
				isTime, append(schemas.EntityColumns(s, entity), s.Label, s.History.Number)...)
		}
	}
	return all
}
