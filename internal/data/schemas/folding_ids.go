package schemas

import (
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
// and words with single spaces. An AmbiguousID stays as it is.
func FoldedID(id string) string {
	id = SingleSpaced(strings.TrimSpace(id))
	if AmbiguousID(id) {
		return id
	}
	return WithoutFraction(id)
}

// FoldedWord is like FoldedID for a value of column c. A category is no id, so it reads 1.000 as 1.
func FoldedWord(c *Column, text string) string {
	if c.Kind == Category {
		return WithoutFraction(FoldedID(text))
	}
	return FoldedID(text)
}

// AmbiguousID reports whether a trimmed id is like 1.000 or 1,000, which may mean either 1 or 1000.
// Such an id is never read as another one.
func AmbiguousID(id string) bool {
	head, padded := strings.CutSuffix(id, "000")
	if !padded || len(head) < len("1.") || len(head) > len("999.") {
		return false
	}
	whole := head[:len(head)-1]
	separator := head[len(head)-1]
	return (separator == '.' || separator == ',') && IsInteger(whole) && whole[0] > '0'
}

// PaddedTwins returns the other ids that may name the same customer or session as a trimmed id, but
// are not read as it: 1.000 and 1,000 for 1, and 1 for those. It returns nil for most ids.
func PaddedTwins(id string) []string {
	bare, isSession := strings.CutPrefix(id, SessionPrefix)
	bare = FoldedID(bare)
	prefix := ""
	if isSession {
		prefix = SessionPrefix
	}
	switch {
	case AmbiguousID(bare):
		return []string{prefix + bare[:len(bare)-len(".000")]}
	case AmbiguousID(bare + ".000"):
		return []string{prefix + bare + ".000", prefix + bare + ",000"}
	}
	return nil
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
