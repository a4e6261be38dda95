package sealedfile

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"choir.example/internal/platform/osfile"
)

// RepairsDir is the subdirectory of a node's directory that holds one record per repaired file.
// Storing the records lets the node also report repairs that a CLI command made while the node was
// stopped.
const RepairsDir = "mended"

// repairRetention is how long a node reports a repaired file.
const repairRetention = 30 * 24 * time.Hour

// Repaired records that a damaged or missing file was repaired.
type Repaired struct {
	File string    `json:"file"` // path relative to the node's directory
	How  string    `json:"how"`
	Time time.Time `json:"time"` // according to the system clock
}

// RecordRepair records how a file in a node's directory was repaired. Errors are ignored, so on a
// full disk only the record is lost. The record uses the system clock, because repairs happen
// before the node's own clock is available.
func RecordRepair(dir, file, how string) {
	notes := filepath.Join(dir, RepairsDir)
	note, err := json.Marshal(Repaired{filepath.ToSlash(file), how, time.Now().UTC()})
	if err == nil && osfile.MkdirAll(notes) == nil {
		_ = os.WriteFile(filepath.Join(notes, url.PathEscape(filepath.ToSlash(file))), note, 0o600)
	}
}

// Repairs returns the repairs of the last 30 days, sorted by file. It deletes older records.
func Repairs(dir string) (all []Repaired) {
	// The error is ignored because the directory exists only on nodes that have repaired a file.
	entries, _ := os.ReadDir(filepath.Join(dir, RepairsDir))
	for _, e := range entries {
		path := filepath.Join(dir, RepairsDir, e.Name())
		note, err := os.ReadFile(path)
		var m Repaired
		if err != nil || json.Unmarshal(note, &m) != nil {
			continue // Skip an unreadable record, which may still be in the process of being written.
		}
		if time.Since(m.Time) > repairRetention {
			_ = os.Remove(path)
		} else {
			all = append(all, m)
		}
	}
	return all
}
