package schemas

import (
	"errors"
	"slices"
	"strings"
	"unicode"
)

// SingleSpaced replaces each run of white space in a trimmed text, including no-break spaces, with
// one ordinary space.
func SingleSpaced(text string) string {
	isOdd := func(r rune) bool { return r != ' ' && unicode.IsSpace(r) }
	if !strings.Contains(text, "  ") && !strings.ContainsFunc(text, isOdd) {
		return text
	}
	return strings.Join(strings.Fields(text), " ")
}

// FoldedID returns the spelling of an id that a schema with FoldIDs hashes: 77 for 77.0 or 77,0,
// and words with single spaces.
func FoldedID(id string) string { return WithoutFraction(SingleSpaced(strings.TrimSpace(id))) }

// AmbiguousID reports whether an id such as 1.000 may mean either 1 or 1000.
func AmbiguousID(id string) bool {
	whole, padded := strings.CutSuffix(strings.TrimSpace(id), ".000")
	return padded && IsInteger(whole) && len(whole) <= 3 && whole[0] > '0'
}

// FoldsIDs reports whether column c hashes the FoldedID of a cell.
func FoldsIDs(s *Schema, c *Column) bool { return s.FoldIDs && HashesIDs(c) }

// HashesIDs reports whether column c stores a hash of each id: a hashed id, or a key, group, entity
// or session.
func HashesIDs(c *Column) bool { return c.Hashed || c.Kind == Key }

// modelFoldsIDs reports whether FoldIDs affects a model's inputs, and not only a node's own rows.
func modelFoldsIDs(s *Schema) bool {
	return s.FoldIDs &&
		slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Hashed && c.Feature() })
}

// withFoldedIDs returns a copy of v in which each string is replaced with its FoldedID.
func (v *Values) withFoldedIDs() *Values {
	out := *v
	out.Texts = slices.Clone(v.Texts)
	for k, id := range out.Texts {
		out.Texts[k] = FoldedID(id)
	}
	out.Mixed = slices.Clone(v.Mixed)
	for k, value := range out.Mixed {
		if id, ok := value.(string); ok {
			out.Mixed[k] = FoldedID(id)
		}
	}
	return &out
}

// MayGroupThousands reports whether a trimmed id is ambiguous, and column c does not list it.
func MayGroupThousands(c *Column, id string) bool {
	return AmbiguousID(id) && !slices.Contains(c.Categories, id)
}

// checkThousands rejects a request's id such as "1.000" if it would be read as 1. A JSON number is
// not ambiguous.
func (s *Schema) checkThousands(c *Column, v *Values) error {
	if !FoldsIDs(s, c) && (c.Kind != ID || len(c.Categories) == 0) {
		return nil
	}
	for k := range max(len(v.Texts), len(v.Mixed)) {
		var id string
		if v.Texts != nil {
			id = v.Texts[k]
		} else {
			id, _ = v.Mixed[k].(string)
		}
		if MayGroupThousands(c, strings.TrimSpace(id)) {
			return inputError(k, c.Name, errors.New("this id ends in .000, but the point may separate "+
				"thousands; send ids without separators or decimals"))
		}
	}
	return nil
}
