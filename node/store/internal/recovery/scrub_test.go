package recovery

import (
	"io"
	"strings"
	"testing"

	"choir.example/node/internal/nodetest"
	"choir.example/node/store/internal/engine"
)

// The scrub finds every damaged row, and notices when the rows are intact again.
func TestScrubCountsDamagedRows(t *testing.T) {
	s := toyTable(t, t.TempDir(), 3*engine.MaxBlockRows+6)
	if err := Scrub(t.Context(), s.Table); err != nil || s.Damage() != "" {
		t.Fatalf("a sound store: %v, %s", err, s.Damage())
	}
	flipBlock(t, s, 3)
	flipBlock(t, s, 1)
	if err := Scrub(t.Context(), s.Table); err != nil ||
		!strings.Contains(s.Damage(), "1030 rows of import") ||
		!strings.Contains(s.Damage(), "starting at row 1025") || s.DamagedRows() != 1030 {
		t.Errorf("%v, %s", err, s.Damage())
	}
	_, err := s.Rows(engine.Train)
	nodetest.WantError(t, err, s.Path(), "rows 1025 to 2048 of import", engine.RepairHint)
	flipBlock(t, s, 3) // flip the bit back
	flipBlock(t, s, 1)
	if err := Scrub(t.Context(), s.Table); err != nil || s.Damage() != "" {
		t.Errorf("whole again: %v, %s", err, s.Damage())
	}
}

// A damaged block directory would make the next start fail. The scrub reports it while an intact
// copy is still in memory.
func TestScrubFindsADamagedDirectory(t *testing.T) {
	s := toyTable(t, t.TempDir(), 5)
	must(t, s.TestHooks().CorruptEntry(s.State().Blocks[0]))
	if err := Scrub(t.Context(), s.Table); err != nil ||
		!strings.Contains(s.Damage(), engine.RepairHint) {
		t.Errorf("%v, %q", err, s.Damage())
	}
	lock, _ := nodetest.LockPair(t)
	b := NewBackup(s.Table, nil)
	defer b.Close()
	must(t, b.Write(t.Context(), io.Discard, lock, nil))
}
