package schemas

import "slices"

// HasParts reports whether a schema has columns derived from its time column, such as the hour.
func HasParts(s *Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Part != "" })
}

// IsOptional reports whether a row is valid without a value for column c. That is true unless c is
// a required column, a key column, an owner column or the label.
func IsOptional(s *Schema, c *Column) bool {
	return !c.Required && !c.Key && !c.Owner && c.Name != s.Label
}

// FillsPixel reports whether column k of an image schema is a pixel column, whose value is read
// from the row's image.
func FillsPixel(s *Schema, k int) bool {
	return s.Columns[k].Name != s.Label && s.Columns[k].Feature()
}

// AppendWithParts appends the column index k to list. If k is the time column, it also appends the
// indices of the columns derived from it.
func AppendWithParts(s *Schema, list []int, k int) []int {
	list = append(list, k)
	for i := 0; s.Columns[k].Kind == Time && i < len(s.Columns); i++ {
		if s.Columns[i].Part != "" {
			list = append(list, i)
		}
	}
	return list
}

// AbsentColumns returns the indices of the non-derived columns that a file lacks. has[k] is true if
// the file has column k.
func AbsentColumns(s *Schema, has []bool) (absent []int) {
	for k := range s.Columns {
		if !has[k] && s.Columns[k].Of == "" {
			absent = append(absent, k)
		}
	}
	return absent
}

// NamesOf returns the names under which a column may appear in a file, including its aliases. The
// column does not have to be in the schema.
func NamesOf(s *Schema, column string) []string {
	names := []string{column, Composed(column)}
	if k := FieldIndex(s, column); k >= 0 {
		names = append(append(names, s.Columns[k].Name), s.Columns[k].Aliases...)
	}
	return names
}
