package schemas

import "slices"

// HasParts reports whether a schema derives columns, such as the hour, from its time.
func HasParts(s *Schema) bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Part != "" })
}

// IsOptional reports whether a row can do without a column that its file lacks, or without a value
// that the column cannot take.
func IsOptional(s *Schema, c *Column) bool {
	return !c.Required && !c.Key && !c.Owner && c.Name != s.Label
}

// FillsPixel reports whether a row's image fills column k.
func FillsPixel(s *Schema, k int) bool {
	return s.Columns[k].Name != s.Label && s.Columns[k].Feature()
}

// AppendWithParts appends column k to a list, and the parts of it if it is a time.
func AppendWithParts(s *Schema, list []int, k int) []int {
	list = append(list, k)
	for i := 0; s.Columns[k].Kind == Time && i < len(s.Columns); i++ {
		if s.Columns[i].Part != "" {
			list = append(list, i)
		}
	}
	return list
}

// AbsentColumns returns the columns that a file should have, and does not.
func AbsentColumns(s *Schema, has []bool) (absent []int) {
	for k := range s.Columns {
		if !has[k] && s.Columns[k].Of == "" {
			absent = append(absent, k)
		}
	}
	return absent
}

// NamesOf returns the names that a column may have in a file. It need not be the schema's.
func NamesOf(s *Schema, column string) []string {
	names := []string{column, Composed(column)}
	if k := FieldIndex(s, column); k >= 0 {
		names = append(append(names, s.Columns[k].Name), s.Columns[k].Aliases...)
	}
	return names
}
