package validate

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
)

// MissingColumnError returns the error about a file that lacks column k.
func MissingColumnError(s *schemas.Schema, k int) error {
	return usererr.WithKind(fmt.Errorf("column %q of schema %s is missing", s.Columns[k].Name,
		s.Name), ErrMissingColumn)
}

// UnknownColumnsError returns an error that lists all unknown columns at once, in a format that can
// be pasted into the schema's ignore list.
func UnknownColumnsError(s *schemas.Schema, names []string) error {
	text := "column " + schemas.QuotedList(names) + " is"
	if len(names) > 1 {
		text = "columns [" + schemas.QuotedList(names) + "] are"
	}
	return usererr.WithKind(fmt.Errorf("%s not in schema %s or in its ignore list", text, s.Name),
		ErrUnknownColumn)
}

// RenamedColumnsError is like UnknownColumnsError for a file that also lacks some of the schema's
// columns. It suggests aliases.
func RenamedColumnsError(s *schemas.Schema, absent []int, unknown, header []string) error {
	return fmt.Errorf("%w; %s", UnknownColumnsError(s, unknown),
		AliasHint(s, absent, unknown, header))
}

// AliasHint returns a hint for a file whose columns seem to have been renamed. For each missing
// column, it finds the unknown column with the most similar name, and suggests that name as an
// alias. These matches are guesses, so the hint also lists the missing columns that got no match.
//
// If several matches are equally good, required columns are preferred. Any remaining tie goes to
// the column that has the same neighbours in the file's header as in the schema. The header may be
// nil.
func AliasHint(s *schemas.Schema, absent []int, unknown, header []string) string {
	const limit = 5
	absent, unknown = slices.Clone(absent), slices.Clone(unknown)
	var hints []string
	for len(absent) > 0 && len(unknown) > 0 && len(hints) < limit {
		at, from, best := 0, 0, 0
		for i, k := range absent[:min(len(absent), 100)] {
			for j, name := range unknown[:min(len(unknown), 100)] {
				n := 6*similarity(s.Columns[k].Name, name) + neighbours(s, k, header, name)
				if !schemas.IsOptional(s, &s.Columns[k]) {
					n += 3
				}
				if n > best {
					at, from, best = i, j, n
				}
			}
		}
		c := &s.Columns[absent[at]]
		hints = append(hints, fmt.Sprintf("column %s is absent; if it was renamed to %s, set aliases: "+
			"%s on that column in the schema", c.Name, schemas.Quoted(unknown[from]),
			flowList(append(slices.Clip(c.Aliases), unknown[from]))))
		absent, unknown = slices.Delete(absent, at, at+1), slices.Delete(unknown, from, from+1)
	}
	if len(unknown) == 0 && len(absent) > 0 {
		var others []string
		for _, k := range absent[:min(len(absent), limit)] {
			others = append(others, s.Columns[k].Name)
		}
		hints = append(hints, "also absent: "+schemas.QuotedList(others))
	}
	return strings.Join(hints, "; ")
}

// neighbours compares two columns: the named column in the file's header, and column k in the
// schema. It returns the number of sides (0, 1 or 2) on which they have the same neighbour.
func neighbours(s *schemas.Schema, k int, header []string, name string) (n int) {
	at := slices.Index(header, name)
	for _, side := range []int{-1, 1} {
		if i := at + side; at >= 0 && i >= 0 && i < len(header) && k+side >= 0 &&
			schemas.FieldIndex(s, header[i]) == k+side {
			n++
		}
	}
	return n
}

// similarity counts the three-byte substrings of a that also occur in b, ignoring case.
func similarity(a, b string) (n int) {
	a, b = strings.ToLower(a), strings.ToLower(b[:min(len(b), schemas.MaxWordBytes)])
	for i := 0; i+3 <= len(a); i++ {
		if strings.Contains(b, a[i:i+3]) {
			n++
		}
	}
	return n
}

// flowList formats names as a list that is valid in both YAML and JSON.
func flowList(names []string) string {
	var all []string
	for _, name := range names {
		// Marshalling a string cannot fail.
		text, _ := json.Marshal(name[:min(len(name), schemas.MaxWordBytes)])
		all = append(all, string(text))
	}
	return "[" + strings.Join(all, ", ") + "]"
}
