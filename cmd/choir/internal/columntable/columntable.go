// Package columntable shows the owner of some files what a schema does with each of their columns,
// and what each value of the label means.
package columntable

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"choir.example/internal/data/infer"
	"choir.example/internal/data/schemas"
	"choir.example/internal/present/leadtime"
)

// Table describes the columns of a draft. Scripts depend on its JSON encoding, which has no examples.
type Table struct {
	Columns []Column `json:"columns"` // see rank for the order
	Label   string   `json:"label"`
	Values  []Value  `json:"label_values,omitempty"` // most frequent first

	Events bool `json:"-"` // whether the schema is that of an event log

	drafted  bool // false if the user wrote the schema
	forecast bool // a drafted forecast has only inputs that are known in advance
}

// Role says what a schema does with a column.
type Role string

const (
	Label     Role = "label"
	Time      Role = "time"
	Key       Role = "key"
	Group     Role = "group"
	Customer  Role = "customer"
	Session   Role = "session"
	Event     Role = "event"
	Search    Role = "search"
	History   Role = "history"
	Quantity  Role = "quantity"
	Cancelled Role = "cancelled"
	Input     Role = "input"
	LeftOut   Role = "left out"
)

// roles lists the roles in the order of the table.
var roles = []Role{Label, Time, Key, Group, Customer, Session, Event, Search, History, Quantity,
	Cancelled, Input, LeftOut}

// Column is one line of the table.
type Column struct {
	Name  string       `json:"name"`
	Roles []Role       `json:"roles"`
	Kind  schemas.Kind `json:"kind,omitempty"` // of an input or the label
	// Score is the fraction of the label's variation that the column explains alone.
	Score *float64 `json:"score,omitempty"`
	// Detail says how the column is read, or why it is left out.
	Detail string `json:"detail,omitempty"`

	Examples  []string `json:"-"`
	Purchases []string `json:"-"` // the values of an event column that mean a purchase
	LaterDate bool     `json:"-"` // the column is a date that may be known too late
	Revealing bool     `json:"-"` // the column is probably known only afterwards
	Suspect   string   `json:"-"` // why the input may be known only afterwards
}

// Has reports whether the column has a role.
func (c Column) Has(role Role) bool { return slices.Contains(c.Roles, role) }

// Strength returns the column's score, or 0 if it has none.
func (c Column) Strength() float64 { return *cmp.Or(c.Score, new(float64)) }

// rank orders the table by role, and then by score.
func rank(a, b Column) int {
	return cmp.Or(slices.Index(roles, a.Roles[0])-slices.Index(roles, b.Roles[0]),
		cmp.Compare(b.Strength(), a.Strength()))
}

// New describes a draft. `files` is nil if the user wrote the schema. `positive` is the format option
// that names the label's true value.
func New(d *infer.Draft, files []infer.Summary, positive string) *Table {
	s := d.Schema
	t := &Table{Label: s.Label, drafted: files != nil, Events: s.Problem() == schemas.Events}
	t.forecast = t.drafted && s.Problem().IsForecast()
	if files == nil {
		files = declared(s)
	}
	for _, own := range files {
		c := Column{Name: own.Name, Examples: own.Examples, Revealing: infer.Reveals(d, own.Name)}
		if !math.IsNaN(own.Score) && !schemas.HasLines(s) { // a score of lines says nothing of totals
			c.Score = new(max(0, own.Score))
		}
		if k := schemas.ColumnIndex(s, own.Name); k >= 0 {
			c.describe(s, &s.Columns[k], own.Counts)
		} else {
			c.describeIgnored(d)
		}
		// An event without an item is not pending, and texts are never listed.
		if own.Name == s.Label && s.Problem() != schemas.Events && s.Problem() != schemas.Texts {
			t.Values = labelValues(s.LabelColumn(), own, d.Rows, positive)
		}
		t.Columns = append(t.Columns, c)
	}
	slices.SortStableFunc(t.Columns, rank)
	return t
}

// declared returns the columns that a schema expects in files, except for pixels.
func declared(s *schemas.Schema) (files []infer.Summary) {
	for _, c := range s.Columns {
		pixel := s.Image != nil && c.Kind == schemas.Numeric && c.Name != s.Label
		if c.Of == "" && !pixel && !slices.Contains(s.Ignore, c.Name) {
			files = append(files, infer.Summary{Name: c.Name, Score: math.NaN()})
		}
	}
	for _, name := range s.Ignore {
		files = append(files, infer.Summary{Name: name, Score: math.NaN()})
	}
	return files
}

func (c *Column) describe(s *schemas.Schema, own *schemas.Column, counts map[string]int) {
	label := own.Name == s.Label
	has := map[Role]bool{Label: label, Time: own.Kind == schemas.Time, Key: own.Key, Group: own.Group,
		Customer: own.Owner, History: hasHistory(s, own.Name), Quantity: own.Quantity,
		Cancelled: own.Cancelled, Session: own.Session, Event: own.Event, Search: own.Search,
		Input: own.Feature() && !label}
	has[LeftOut] = !slices.ContainsFunc(roles, func(r Role) bool { return has[r] })
	c.Roles = slices.DeleteFunc(slices.Clone(roles), func(r Role) bool { return !has[r] })
	c.Purchases = own.Purchase
	var details []string
	add := func(applies bool, text string) {
		if applies {
			details = append(details, text)
		}
	}
	if label || has[Input] {
		c.Kind, details = own.Kind, []string{kindText(own)}
	}
	if !has[Input] || own.Kind == schemas.Text {
		c.Score = nil
	}
	for _, part := range s.Columns {
		add(part.Part != "" && part.Of == own.Name, part.Part)
	}
	if label && s.Problem().IsForecast() {
		details = append(details, "forecast "+leadtime.Text(s.History.Horizon, s.History.Step)+" ahead")
	}
	h := s.History
	if s.Problem() == schemas.Totals {
		add(label, "summed in steps of "+leadtime.Text(h.Step, h.Step))
		add(slices.Contains(schemas.EntityColumns(s, h.By[0]), own.Name), "identifies a series")
		add(has[Input] && !slices.Contains(h.Plans, own.Name), "attribute")
		add(slices.Contains(h.Plans, own.Name), "plan")
	}
	add(len(own.TimeOfDay) > 0, "with "+strings.Join(own.TimeOfDay, " or "))
	add(own.Zone != "", "zone "+own.Zone)
	add(label && s.LabelDelay != "", "final after "+s.LabelDelay)
	add(label && s.Problem().UsesLog(), "recommended")
	if own.Cancelled && own.OneOf != nil && counts != nil {
		var counted, skipped []string
		for _, status := range ByFrequency(counts) {
			if schemas.IsOneOf(own, status) {
				skipped = append(skipped, status)
			} else {
				counted = append(counted, status)
			}
		}
		add(len(counted) > 0, fmt.Sprintf("counts: %.200s", schemas.QuotedList(counted)))
		add(len(skipped) > 0, fmt.Sprintf("skips: %.200s", schemas.QuotedList(skipped)))
	}
	add(own.Event, fmt.Sprintf("purchases: %.200s", schemas.QuotedList(own.Purchase)))
	add(own.Search, "its words stay on the node")
	add(own.Open && has[Input], "other values count as missing")
	add(own.Remarks, "remarks are missing values")
	add(own.Percent, "50% is 0.5")
	add(own.Inherit, "inherited")
	c.Detail = strings.Join(details, ", ")
}

func hasHistory(s *schemas.Schema, column string) bool {
	return s.History != nil && slices.ContainsFunc(s.History.By, func(entity string) bool {
		return slices.Contains(schemas.EntityColumns(s, entity), column)
	})
}

func kindText(c *schemas.Column) string {
	switch {
	case c.Duration != "":
		return schemas.Derivation(c)
	case c.Categories != nil:
		return fmt.Sprintf("%s (%d)", c.Kind, len(c.Categories))
	case c.Hashed:
		return "hashed id"
	}
	return string(c.Kind)
}

func (c *Column) describeIgnored(d *infer.Draft) {
	c.Roles, c.Detail = []Role{LeftOut}, "ignored by the schema"
	for _, ignored := range d.Ignored {
		if ignored.Name == c.Name {
			c.Detail = ignored.Why
			c.LaterDate = ignored.As != nil && ignored.As.Since != ""
		}
	}
}

// Named returns the names of the columns that have a role.
func (t *Table) Named(role Role) (names []string) {
	for _, c := range t.Columns {
		if c.Has(role) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Unconfirmed returns the inputs that can change and that are not among the confirmed columns,
// strongest first.
func (t *Table) Unconfirmed(confirmed []string) (inputs []Column) {
	for _, c := range t.Columns {
		same := func(name string) bool { return infer.SameName(name, c.Name) }
		if c.Has(Input) && !c.Has(Key) && !t.forecast && !slices.ContainsFunc(confirmed, same) {
			inputs = append(inputs, c)
		}
	}
	return inputs
}
