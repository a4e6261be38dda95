package validate

import (
	"strings"
	"testing"

	"choir.example/internal/data/schemas"
)

// Version 6 did not record the spelling, so only the stored hashes show it.
func TestStoredHashesShowTheSpelling(t *testing.T) {
	key := &schemas.Column{Kind: schemas.Key}
	owner := &schemas.Column{Kind: schemas.ID, Hashed: true, Min: 1, Max: schemas.OwnerHashes}
	for _, c := range []struct {
		column           *schemas.Column
		stored, id, want string
	}{
		{key, "77,0", "77,0", ""},
		{key, "77", "77.0", ""},
		{key, "77,0", "77", "has no decimal comma"},
		{key, "77", "77,0", "has a decimal comma"},
		{key, "77", "77,000", ""},
		{owner, "77,0", "77,0", ""},
		{owner, "77,0", "77.0", "has no decimal comma"},
		{owner, "77.0", "77", "has no decimal point"},
	} {
		past := &History{}
		past.StartImport(Note{})
		past.Hash(schemas.HashOfID(c.column, c.stored))
		var s spelling
		s.observe(2, c.column, c.id, past)
		w := s.check(past, false, &Note{})
		if (w == nil) != (c.want == "") || w != nil && !strings.Contains(w.Message, c.want) {
			t.Errorf("%s after %s: got %+v, want %q", c.id, c.stored, w, c.want)
		}
	}
}
