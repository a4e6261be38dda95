package csource

import (
	"fmt"
	"strings"

	"choir.example/internal/data/schemas"
)

// Schemas are untrusted input. To prevent code injection, names from a schema reach the C code only
// through three functions: identifier (for C identifiers), quoted (for comments) and
// program.stringTable (as byte values). The generated code has no string literals.

// maxNameLen is the length in bytes to which names are truncated in identifiers and comments.
const maxNameLen = 48

// identifier converts a name to a lower-case C identifier. The identifier consists of a prefix
// (`first`) and the name's ASCII words, separated by underscores. The prefix prevents clashes with
// C keywords and macros.
func identifier(first, name string) string {
	words := strings.FieldsFunc(name[:min(len(name), maxNameLen)],
		func(r rune) bool { return !isAlphanumeric(r) })
	return strings.ToLower(strings.Join(append([]string{first}, words...), "_"))
}

func isAlphanumeric(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
}

// quoted quotes a name for use in a C comment. All bytes that are not known to be safe are escaped
// in hexadecimal, including those that could end the comment, form a trigraph or join lines.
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

// withPrefix replaces each $ in text with the prefix and an underscore.
func withPrefix(text, prefix string) []byte {
	return []byte(strings.ReplaceAll(text, "$", prefix+"_"))
}

// field is an input column of the model, together with its member name in the C struct.
type field struct {
	*schemas.Column
	index  int // index in the schema's columns
	member string
	// foldsIDs is true if the column hashes the schemas.FoldedID of its text.
	foldsIDs bool
}

// fieldsOf returns the input columns and gives each a unique member name. Columns whose names are
// already valid identifiers take precedence. Any other column gets a numeric suffix if its member
// name is taken.
func fieldsOf(s *schemas.Schema) (fields []field) {
	taken := map[string]bool{}
	for i := range s.Columns {
		if c := &s.Columns[i]; c.Name != s.Label && c.Feature() {
			f := field{Column: c, index: i, foldsIDs: schemas.FoldsIDs(s, c)}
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
