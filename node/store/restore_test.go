package store

import (
	"errors"
	"testing"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

func TestRestoreSurvivesAFaultAtEachWrite(t *testing.T) {
	tier.Long.Require(t)
	from, dir := bulkyStore(t, t.TempDir(), 2500), t.TempDir()
	addExample(t, from, "p", make(schemas.Row, 129))
	restore := backupOf(t, from)
	empty := openTestStore(t, dir)
	must(t, empty.Close())
	atEachWrite(t, dir, restore,
		func(s *Store, done bool) {
			if s.Schema() == nil && !done {
				wantNothing(t, s, 0)
				return
			}
			wantCount(t, s, Train, 2501)
			if err := s.AddExample("p", make(schemas.Row, 129), time.Now()); !errors.Is(err,
				ErrAnswered) {
				t.Errorf("answered twice: %v", err)
			}
		})
}
