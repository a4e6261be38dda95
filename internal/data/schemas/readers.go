package schemas

// The readers of files need these methods. They are functions here, because
// an exported method would be public through the alias of its type.

// ColumnIndex returns the index of a column by name, or -1.
func ColumnIndex(s *Schema, name string) int { return s.column(name) }

// FieldIndex returns the index of the column that a file's field or key names, or -1.
func FieldIndex(s *Schema, name string) int { return s.field(name) }

// LabelIndex is the index of the label's column.
func LabelIndex(s *Schema) int { return s.label() }

// Places returns the index in a row at which each column begins, and finally the row's length.
func Places(s *Schema) []int { return s.places() }

// CheckRow returns an error if a row does not fit the schema.
func CheckRow(s *Schema, r Row) error { return s.Check(r) }

// SetParts writes the parts of a time into a row.
func SetParts(s *Schema, r Row, places []int, text string, zones Zones) error {
	return s.setParts(r, places, text, zones)
}

// Named reports whether a column's ids are texts.
func Named(c *Column) bool { return c.named() }

// Gathered reports whether a column is a sequence that is gathered from earlier rows.
func Gathered(c *Column) bool { return c.gathered() }

// Length is the number of values that a column has in a row.
func Length(c *Column) int { return c.values() }

// FromText reads a field of a file into a column's values in a row.
func FromText(c *Column, text string, into []float64) error { return c.read(text, into) }

// FromJSON reads a JSON value into a column's values in a row.
func FromJSON(c *Column, v any, into []float64) error { return c.fromInput(v, into) }

// FromInput reads a JSON value into the values of column k, as ReadInputs does.
func FromInput(s *Schema, k int, v any, into []float64, unseen Unseen) error {
	c := &s.Columns[k]
	values, err := s.numbered(c, &Values{Mixed: []any{v}}, unseen)
	if err != nil {
		return err
	}
	return c.fromValues(values, 0, into, unseen)
}

// InRange returns x, or an error if a column of numbers or ids does not take it.
func InRange(c *Column, x float64) (float64, error) { return c.number(x) }

// ToText returns a column's values as FromText reads them.
func ToText(c *Column, values []float64) string { return c.text(values) }
