package growth

import (
	"fmt"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/present/format"
)

// Grown reports, per column, what was added to a schema and which values could not be added.
type Grown []GrownColumn

// GrownColumn describes the growth of one column.
type GrownColumn struct {
	Column string `json:"column"`
	Label  bool   `json:"label,omitempty"` // the column is the label, so new values are new classes

	Added int      `json:"added,omitempty"` // number of new categories or listed ids
	First []string `json:"first,omitempty"` // the first five new values

	// Was and Range hold the column's minimum and maximum before and after growth. They are nil if
	// the range did not change.
	Was   []float64 `json:"was,omitempty"`
	Range []float64 `json:"range,omitempty"`

	// Unknown is the number of values that could not be added to the schema and were read as
	// missing instead.
	Unknown int `json:"unknown,omitempty"`
	// Why explains why some values could not be added to the schema. The Unknown field counts these
	// values.
	Why string `json:"why,omitempty"`
}

// Grown returns a report of what has been added to the schema so far, and what could not be added.
// It returns nil if there is nothing to report.
func (g *Growth) Grown() (all Grown) {
	const shown = 5
	for k := range g.schema.Columns {
		c, was := &g.schema.Columns[k], &g.from.Columns[k]
		added := c.Categories[len(was.Categories):]
		one := GrownColumn{Column: c.Name, Label: c.Name == g.schema.Label, Added: len(added),
			First: append([]string(nil), added[:min(len(added), shown)]...), Unknown: g.unknown[k]}
		if len(c.Categories) == 0 && c.Of == "" && (c.Min != was.Min || c.Max != was.Max) {
			one.Was, one.Range = []float64{was.Min, was.Max}, []float64{c.Min, c.Max}
		}
		if one.Unknown > 0 {
			one.Why = g.whyUnknown(c)
		}
		if n := g.nulls[k]; n.count > 0 {
			one.Unknown += n.count
			if one.Why != "" {
				one.Why += "; "
			}
			one.Why += schemas.QuotedList(n.first) +
				": if such a word is a real value, add it to the column's categories; if it marks a missing " +
				"value, list it in --missing"
		}
		if one.Added+one.Unknown > 0 || one.Range != nil {
			all = append(all, one)
		}
	}
	return all
}

func (g *Growth) whyUnknown(c *schemas.Column) string {
	switch {
	case c.Kind == schemas.Boolean:
		return "neither true nor false"
	case g.capacity(c) > 0:
		return "too long for a category"
	}
	why := fmt.Sprintf("the column has reached its limit of %d values", len(c.Categories))
	if blanked := len(c.Categories) - len(schemas.WithoutPlaceholders(c.Categories)); blanked > 0 {
		why += fmt.Sprintf(", including %s reserved for removed values", format.Count(blanked, "place"))
	}
	return why
}

// String describes the growth in one line. It returns "" if there is none.
func (all Grown) String() string {
	var parts []string
	for _, c := range all {
		if c.Added > 0 {
			parts = append(parts, c.additions())
		}
		if c.Range != nil {
			parts = append(parts, fmt.Sprintf("%s now ranges from %s to %s", c.Column,
				strconv.FormatFloat(c.Range[0], 'f', -1, 64), strconv.FormatFloat(c.Range[1], 'f', -1, 64)))
		}
		if c.Unknown > 0 {
			parts = append(parts, fmt.Sprintf("%s as unknown (%s)", format.Plural(fmt.Sprint(c.Unknown),
				"value of "+c.Column+" counts", "values of "+c.Column+" count"), c.Why))
		}
	}
	return strings.Join(parts, "; ")
}

func (c GrownColumn) additions() string {
	text := "new values in " + c.Column + ": "
	if c.Label && c.Added == 1 {
		text = "new class of the label " + c.Column + ": "
	} else if c.Label {
		text = "new classes of the label " + c.Column + ": "
	}
	text += schemas.QuotedList(c.First)
	if more := c.Added - len(c.First); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
