package dialects

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
)

// ColumnForm is the number format of one column of a file whose columns have different formats.
type ColumnForm struct {
	Separator string `json:"separator"` // the field separator of that file
	Numbers   string `json:"numbers"`
	// Odd is the column's format in a recent file, if that had the other decimal separator.
	Odd string `json:"odd,omitempty"`
}

// ColumnForms maps the names of a schema's columns to their formats. It holds the map as a JSON
// object, so that a Dialect is a comparable value. The zero value is empty.
type ColumnForms struct{ object string }

// NewColumnForms returns the formats of a map.
func NewColumnForms(forms map[string]ColumnForm) ColumnForms {
	if len(forms) == 0 {
		return ColumnForms{}
	}
	object, _ := json.Marshal(forms) // cannot fail: it has only strings
	return ColumnForms{string(object)}
}

// Map returns the formats in a new map.
func (c ColumnForms) Map() map[string]ColumnForm {
	forms := map[string]ColumnForm{}
	if c.object != "" {
		_ = json.Unmarshal([]byte(c.object), &forms) // cannot fail: NewColumnForms wrote it
	}
	return forms
}

// MarshalJSON writes the formats as an object.
func (c ColumnForms) MarshalJSON() ([]byte, error) { return json.Marshal(c.Map()) }

// UnmarshalJSON reads what MarshalJSON writes.
func (c *ColumnForms) UnmarshalJSON(object []byte) error {
	var forms map[string]ColumnForm
	err := json.Unmarshal(object, &forms)
	*c = NewColumnForms(forms)
	return err
}

// String lists the formats, as in "price as 1249,5; weight as 1249.5".
func (c ColumnForms) String() string {
	var all []string
	forms := c.Map()
	for _, name := range slices.Sorted(maps.Keys(forms)) {
		text := name + " as " + forms[name].Numbers
		if odd := forms[name].Odd; odd != "" {
			text += ", but once as " + odd
		}
		all = append(all, text)
	}
	return strings.Join(all, "; ")
}
