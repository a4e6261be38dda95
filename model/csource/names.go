package csource

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// A schema may come from anybody. Its names enter the C text in three ways only: by identifier, by
// quoted in comments, and as numbers by program.stringTable. There are no string literals.

// maxNameLen is the number of a name's bytes that identifiers and comments keep.
const maxNameLen = 48

// identifier returns first and the ASCII words of a name, in lower case and joined by underscores.
// first keeps it apart from keywords and from the macros of headers.
func identifier(first, name string) string {
	words := strings.FieldsFunc(name[:min(len(name), maxNameLen)],
		func(r rune) bool { return !isAlphanumeric(r) })
	return strings.ToLower(strings.Join(append([]string{first}, words...), "_"))
}

func isAlphanumeric(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
}

// quoted returns a name for a comment. Bytes that could end the comment, form a trigraph or join
// lines are written in hexadecimal, as are all others that are not known to be harmless.
func quoted(name string) string {
	var b strings.Builder
	for _, c := range []byte(name[:min(len(name), maxNameLen)]) {
		if isAlphanumeric(rune(c)) || strings.IndexByte(" _-+.,:()", c) >= 0 {
			b.WriteByte(c)
		} else {
			fmt.Fprintf(&b, `\x%02x`, c)
		}
	}
	if len(name) > maxNameLen {
		return `"` + b.String() + `"...`
	}
	return `"` + b.String() + `"`
}

// withPrefix puts the prefix in place of each $.
func withPrefix(text, prefix string) []byte {
	return []byte(strings.ReplaceAll(text, "$", prefix+"_"))
}

// field is a column that the model reads, as a member of the C struct.
type field struct {
	*schemas.Column
	index  int // among the schema's columns
	member string
}

// fieldsOf names the members. A column whose name needs no change keeps it, and any other gets a
// number if its name is taken.
func fieldsOf(s *schemas.Schema) (fields []field) {
	taken := map[string]bool{}
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.Feature() {
			f := field{Column: c, index: i}
			if name := identifier("col", c.Name); name == "col_"+c.Name {
				f.member, taken[name] = name, true
			}
			fields = append(fields, f)
		}
	}
	for i := range fields {
		f := &fields[i]
		base := identifier("col", f.Name)
		for name, n := base, 2; f.member == ""; name, n = fmt.Sprint(base, "_", n), n+1 {
			if !taken[name] {
				f.member, taken[name] = name, true
			}
		}
	}
	return fields
}

// isText reports whether the member is a string.
func (f field) isText() bool { return f.Hashed || len(f.Categories) > 0 }
