package schemas

// This file exposes unexported methods to the file readers. The wrappers are functions because an
// exported method would become public API through the type aliases in model/data.

// ColumnIndex returns the index of the named column, or -1 if there is none.
func ColumnIndex(s *Schema, name string) int { return s.column(name) }

// FieldIndex returns the index of the column that matches a file's column name or JSON key, by name
// or alias. It returns -1 if there is none.
func FieldIndex(s *Schema, name string) int { return s.field(name) }

// LabelIndex returns the index of the label column.
func LabelIndex(s *Schema) int { return s.label() }

// Places returns the offset in a row at which each column starts, followed by the row's length.
func Places(s *Schema) []int { return s.places() }

// CheckRow returns an error if a row does not match the schema.
func CheckRow(s *Schema, r Row) error { return s.Check(r) }

// SetParts parses a time and writes the columns derived from it (hour, weekday, month) to a row.
// The `places` argument holds the column offsets that [Places] returns.
func SetParts(s *Schema, r Row, places []int, text string, zones Zones) error {
	return s.setParts(r, places, text, zones)
}

// Named reports whether a column's ids are strings rather than numbers. The schema either lists
// such strings or has them hashed.
func Named(c *Column) bool { return c.named() }

// Gathered reports whether a column is a history: a sequence that is built from earlier rows.
func Gathered(c *Column) bool { return c.gathered() }

// Length returns the number of values that a column occupies in a row.
func Length(c *Column) int { return c.values() }

// FromText parses one field of a file as column c, and stores the resulting values in the slice
// `into`.
func FromText(c *Column, text string, into []float64) error { return c.read(text, into) }

// FromJSON converts a decoded JSON value for column c, and stores the resulting values in the slice
// `into`.
func FromJSON(c *Column, v any, into []float64) error { return c.fromInput(v, into) }

// FromInput converts a decoded JSON value for column k, and stores the resulting values in the
// slice `into`. It follows the same rules as [Schema.ReadInputs].
func FromInput(s *Schema, k int, v any, into []float64, unseen Unseen) error {
	c := &s.Columns[k]
	values, err := s.numbered(c, &Values{Mixed: []any{v}}, unseen)
	if err != nil {
		return err
	}
	return c.fromValues(values, 0, into, unseen)
}

// InRange returns x if it is valid for a numeric or id column, and an error otherwise.
func InRange(c *Column, x float64) (float64, error) { return c.number(x) }

// ToText formats a column's values as a string that [FromText] accepts.
func ToText(c *Column, values []float64) string { return c.text(values) }
