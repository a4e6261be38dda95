package rowsfile

import (
	"fmt"
	"strings"

	"choir.example/internal/config/yamlfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// withoutDerived returns the column without the fields that ReadSchema fills in automatically, and
// that a schema file therefore does not need.
func withoutDerived(c schemas.Column) schemas.Column {
	switch {
	case c.Part != "":
		c.Kind, c.Categories = "", nil
	case c.Kind == schemas.ID && len(c.Categories) > 0:
		c.Min, c.Max = 0, 0
	case c.Kind == schemas.Key:
		c.Kind = ""
	case c.Search:
		c.Kind, c.Length, c.Buckets, c.Words = "", 0, 0, 0
	case c.Quantity && c.Min == -schemas.MaxQuantity && c.Max == schemas.MaxQuantity:
		c.Min, c.Max = 0, 0
	case c.Hashed && c.Owner:
		c.Min, c.Max = 0, 0
	case c.Hashed && c.Min == 1:
		c.Min = 0
	}
	return c
}

// ReadSchema reads a schema file for a job or a model. It removes the settings that apply only to
// tables: `key`, `grow` and `aliases`.
func ReadSchema(path string) (*schemas.Schema, error) {
	s, err := ReadTableSchema(path)
	if err != nil {
		return nil, err
	}
	return s.WithoutKeys(), nil
}

// ReadTableSchema reads and validates a schema file for a node's table, and fills in defaults.
func ReadTableSchema(path string) (*schemas.Schema, error) {
	s := &schemas.Schema{}
	if err := yamlfile.Read(path, s); err != nil {
		return nil, usererr.FileError("schema", err)
	}
	s.Complete()
	if err := s.Validate(); err != nil {
		return nil, yamlfile.Locate(path, err)
	}
	return s, nil
}

// ColumnValues returns a short description of a column's values, for display.
func ColumnValues(c *schemas.Column) string {
	switch {
	case len(c.Aliases) > 0:
		plain := *c
		plain.Aliases = nil
		return strings.TrimPrefix(ColumnValues(&plain)+"; also named "+strings.Join(c.Aliases, ", "),
			"; ")
	case c.Pending != nil:
		plain := *c
		plain.Pending = nil
		return strings.TrimPrefix(ColumnValues(&plain)+"; pending: "+schemas.QuotedList(c.Pending), "; ")
	case c.Inherit:
		plain := *c
		plain.Inherit = false
		return strings.TrimPrefix(ColumnValues(&plain)+"; inherited within the group", "; ")
	case c.Session:
		return "text that identifies the session"
	case c.Event:
		return strings.Join(c.Categories, " ") + "; purchases: " + schemas.QuotedList(c.Purchase)
	case c.Search:
		return "search terms, stored as hashed words"
	case c.Entity && !c.Key && !c.Group:
		return "text that identifies an entity with a history"
	case c.Group && c.Kind == schemas.Key && !c.Key:
		return "text that identifies the row's group"
	case c.Group:
		plain := *c
		plain.Group = false
		return ColumnValues(&plain) + "; identifies the row's group"
	case c.Quantity && !c.Key:
		return "units bought; a negative number cancels earlier units"
	case c.Count:
		return fmt.Sprintf("1 for each line; totals from %v to %v", c.Min, c.Max)
	case c.Cancelled && c.NoneOf != nil:
		return schemas.Derivation(c) + "; marks cancelled rows; counts " + schemas.QuotedList(c.NoneOf)
	case c.Cancelled:
		return strings.TrimPrefix(schemas.Derivation(c)+"; marks cancelled rows", "; ")
	case c.Duration != "":
		return fmt.Sprintf("%s, %v to %v", schemas.Derivation(c), c.Min, c.Max)
	case c.NoneOf != nil:
		return schemas.Derivation(c) + "; false if one of " + schemas.QuotedList(c.NoneOf)
	case schemas.IsDerived(c):
		return schemas.Derivation(c)
	case c.Kind == schemas.Key:
		return "text that identifies the row"
	case c.Key:
		plain := *c
		plain.Key = false
		return strings.TrimPrefix(ColumnValues(&plain)+"; part of the key", "; ")
	case c.Hashed:
		return fmt.Sprintf("text, hashed to ids %.0f to %.0f", c.Min, c.Max)
	case c.Zone != "":
		return "zone " + c.Zone
	case c.Part != "":
		return fmt.Sprintf("%s of %s", c.Part, c.Of)
	case c.Kind == schemas.ID && len(c.Categories) > 0:
		return fmt.Sprintf("%d ids: %s", len(c.Categories), joinFirst(c.Categories))
	case c.Kind == schemas.Numeric, c.Kind == schemas.ID:
		return fmt.Sprintf("%v to %v", c.Min, c.Max)
	case c.Bits != 0:
		return fmt.Sprintf("%v, %d bits", c.Shape, c.Bits)
	case c.Kind == schemas.Image:
		return fmt.Sprint(c.Shape)
	case c.Kind == schemas.Text && c.Encoder != "":
		return "text, stored for the encoder " + c.Encoder
	case c.Kind == schemas.Text && c.Keep:
		return fmt.Sprintf("text, stored; %d ids from 1 to %d", c.Length, c.Buckets)
	case c.Kind == schemas.Text:
		return fmt.Sprintf("%d ids from 1 to %d", c.Length, c.Buckets)
	case c.Kind == schemas.Sequence:
		text := fmt.Sprintf("%d ids from 1 to %v", c.Length, c.Max)
		if c.Of != "" {
			text += fmt.Sprintf(", history of %s per %s", c.Of, c.By)
		}
		return text
	}
	return strings.Join(c.Categories, " ")
}

// joinFirst joins words with spaces, and truncates a long list with an ellipsis.
func joinFirst(words []string) string {
	const maxShown = 8
	if len(words) <= maxShown {
		return strings.Join(words, " ")
	}
	return strings.Join(words[:maxShown], " ") + " …"
}
