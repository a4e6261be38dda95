package store

import (
	"errors"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
)

func TestIdempotencyKeysSurviveRestores(t *testing.T) {
	post := func(s *Store, token string, rows int) (Appended, error) {
		return s.Append(t.Context(), strings.NewReader(nodetest.CSV(rows)), Source{Name: "http"},
			token)
	}
	wantAdded := func(s *Store, token string, rows, added int) {
		t.Helper()
		if got, err := post(s, token, rows); err != nil || got.Added != added {
			t.Errorf("key %q: %d rows added, want %d; %v", token, got.Added, added, err)
		}
	}
	deleteImport := func(s *Store) {
		_, err := s.Delete(s.List()[0].ID)
		must(t, err)
	}
	first := toyStore(t, t.TempDir(), 0)
	wantAdded(first, "a", 1, 1)
	wantAdded(first, "", 2, 2)

	// The second store was emptied, and has an index of its own.
	second := toyStore(t, t.TempDir(), 0)
	for _, token := range strings.Fields("p q r s t u v") {
		wantAdded(second, token, 1, 1)
	}
	deleteImport(second)
	must(t, backupOf(t, first)(second))
	wantAdded(second, "a", 1, 0)
	wantAdded(second, "b", 3, 3)

	third := openTestStore(t, t.TempDir())
	must(t, backupOf(t, second)(third))
	wantAdded(third, "a", 1, 0)
	wantAdded(third, "", 2, 0)
	wantAdded(third, "b", 3, 0)
	if _, err := post(third, "a", 4); !errors.Is(err, ErrTokenReused) {
		t.Errorf("a used key with other rows: %v", err)
	}
	deleteImport(third)
	wantAdded(third, "a", 1, 1)
}
