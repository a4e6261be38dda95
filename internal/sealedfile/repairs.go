package sealedfile

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"choir.example/internal/platform/osfile"
)

// RepairsDir has a file for each mended one, in a node's directory. So the running node also tells
// of what a command has mended while it was stopped.
const RepairsDir = "mended"

// repairRetention is how long a node tells of a mended file.
const repairRetention = 30 * 24 * time.Hour

// Mended says that a damaged or missing file was mended.
//
// The public type node.Mended is an alias of it, so its name is permanent.
type Mended struct {
	File string    `json:"file"` // in the node's directory
	How  string    `json:"how"`
	Time time.Time `json:"time"` // by the machine's clock
}

// RecordRepair records how a file of a node's directory was mended. A full disk loses only the
// note. Files are mended before the node knows its own time, so notes go by the machine's clock.
func RecordRepair(dir, file, how string) {
	notes := filepath.Join(dir, RepairsDir)
	note, err := json.Marshal(Mended{filepath.ToSlash(file), how, time.Now().UTC()})
	if err == nil && osfile.MkdirAll(notes) == nil {
		_ = os.WriteFile(filepath.Join(notes, url.PathEscape(filepath.ToSlash(file))), note, 0o600)
	}
}

// Repairs returns what was mended in the last 30 days, sorted by file. It removes older notes.
func Repairs(dir string) (all []Mended) {
	entries, _ := os.ReadDir(filepath.Join(dir, RepairsDir)) // most nodes have none
	for _, e := range entries {
		path := filepath.Join(dir, RepairsDir, e.Name())
		note, err := os.ReadFile(path)
		var m Mended
		if err != nil || json.Unmarshal(note, &m) != nil {
			continue // it may be being written
		}
		if time.Since(m.Time) > repairRetention {
			_ = os.Remove(path)
		} else {
			all = append(all, m)
		}
	}
	return all
}
