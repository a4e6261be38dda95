package parse

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
)

// indexName matches the names that pandas and R give to a row number column when a file is loaded
// and saved again, and the name that pandas uses for it in Parquet.
var indexName = regexp.MustCompile(`^(?:Unnamed: 0(?:\.\d+)?|\.\.\.1|__index_level_\d+__)$`)

// findIndexes finds the columns that hold row numbers, and clears their header names so that they
// are ignored. It leaves a column unchanged if the schema lists it.
func (t *Table) findIndexes(s *schemas.Schema) {
	for i, name := range t.Header {
		if indexName.MatchString(name) &&
			(s == nil || schemas.FieldIndex(s, name) < 0 && !slices.Contains(s.Ignore, name)) {
			t.indexes = append(t.indexes, i)
		}
	}
	if len(t.indexes) == 0 {
		return
	}
	t.LookAhead(func(row []string) {
		t.indexes = slices.DeleteFunc(t.indexes, func(i int) bool {
			_, err := strconv.Atoi(row[i])
			return err != nil && row[i] != "" && row[i] != t.Header[i]
		})
	})
	for _, i := range t.indexes {
		t.Header[i] = ""
	}
}

// hasRowNames reports whether every data line starts with a row number in an extra field that has
// no header. R's write.table writes such files. An unquoted decimal comma also creates an extra
// field. To rule that out, hasRowNames requires that the numbers are quoted or count up from 1.
func hasRowNames(text []byte, comma rune) bool {
	const looked = 5 * maxAbove
	width, rows, counted, filled := 0, -1, true, false
	for fields := range recordsIn(text, comma) {
		if rows++; rows == 0 {
			width = len(fields)
			continue
		}
		n, err := strconv.Atoi(fields[0])
		if err != nil || len(fields) != width+1 {
			return false
		}
		counted, filled = counted && n == rows, filled || strings.TrimSpace(fields[width]) != ""
		if rows == looked {
			break
		}
	}
	_, second, _ := bytes.Cut(text, []byte("\n"))
	return width > 1 && filled && (counted && rows >= 3 || bytes.HasPrefix(second, []byte(`"`)))
}
