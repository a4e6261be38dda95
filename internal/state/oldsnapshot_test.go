package state_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// A snapshot from an earlier version decodes to the state that its log produces, and encodes again
// to the same bytes. This matters because replicas of both versions exchange snapshots during an
// upgrade. Existing files are never rewritten; CHOIR_TEST_REWRITE=1 only creates snapshots for new
// logs.
func TestAnOldSnapshotOpens(t *testing.T) {
	for _, log := range listLogs(t, "testdata/*.log") {
		file := strings.TrimSuffix(log, ".log") + ".snapshot"
		if _, err := os.Stat(file); tier.Rewrite() && err != nil {
			if err := os.WriteFile(file, []byte(snap(t, replayed(t, log))), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	files, err := filepath.Glob("testdata/*.snapshot")
	if err != nil || len(files) == 0 {
		t.Fatalf("%d snapshots: %v", len(files), err)
	}
	for _, file := range files {
		old, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if got := snap(t, restore(t, string(old))); got != string(old) {
			t.Errorf("%s opens, and is written again as\n%s", file, got)
		}
		if got := snap(t, replayed(t, strings.TrimSuffix(file, ".snapshot")+".log")); got != string(old) {
			t.Errorf("%s is not what its log ends in:\n%s", file, got)
		}
	}
}
