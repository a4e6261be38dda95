// Package silence records which of a node's tables are in masked sums. Exact figures and queries
// would undo the masks, so the node sends none for such a table and its copies. The silence ends
// when no masked job uses the table any more, and the node sends a plain update on it.
package silence

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"choir.example/internal/sealedfile"
	"choir.example/node/internal/masking"
	"choir.example/privacy/seal"
)

// File is the name of the record in a node's directory. It has a spare copy.
const File = "silence"

// Unknown is the content of File for a node that arrives without one, from version 6 or older.
const Unknown = "null"

// Record is a node's durable record of its masked tables. It is safe for concurrent use. A nil
// Record has no masked tables.
type Record struct {
	file    sealedfile.Mirrored
	durable bool

	mu    sync.Mutex // guards saved, whose map is replaced and never modified
	saved saved
}

type saved struct {
	// Promised is true if the node was masked, or required masks, before nodes sent alert codes.
	Promised bool `json:"promised,omitempty"`
	// Unscoped is true if the node has masked rounds whose tables are unknown.
	Unscoped bool             `json:"unscoped,omitempty"`
	Masked   map[string]entry `json:"masked,omitempty"` // by Rows.Name
	Daily    dailyCodes       `json:"daily,omitzero"`
}

// entry describes rows that were in a masked sum.
type entry struct {
	Rows Rows `json:"rows"`
	// Ended has the time of the first plain update since then, for these rows and for each copy.
	Ended map[string]time.Time `json:"ended,omitempty"`
}

// endFor returns when the entry stopped silencing the named rows, or zero if it has not.
func (e entry) endFor(name string) time.Time {
	if own, ok := e.Ended[name]; ok {
		return own
	}
	return e.Ended[e.Rows.Name]
}

// Create starts the record of a new node, before it enrols. It keeps an existing record.
func Create(dir string, box *seal.Box) error {
	file := sealedfile.MirroredIn(dir, File, box)
	if _, found, _ := file.Read(); found || hasMaskRecords(dir) { // a damaged file is replaced
		return nil
	}
	return file.WriteJSON(saved{})
}

func hasMaskRecords(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, masking.Dir))
	return !errors.Is(err, os.ErrNotExist)
}

// Open loads the record. Without an intact one, the node is older than its record: earlier masked
// rounds then silence all tables, and they or a policy of masks count as a promise of silence. If
// durable is false, as in experiments, nothing is written.
func Open(dir string, box *seal.Box, requiresMasks, durable bool) (*Record, error) {
	r := &Record{file: sealedfile.MirroredIn(dir, File, box), durable: durable}
	var stored *saved
	switch err := r.file.ReadJSON(&stored); {
	case errors.Is(err, sealedfile.ErrLost):
		sealedfile.RecordRepair(dir, File, "created again; past masked rounds silence all tables")
	case err != nil:
		return nil, fmt.Errorf("open the record of masked tables: %w", err)
	case stored != nil:
		r.saved = *stored
		return r, nil
	}
	masked := hasMaskRecords(dir)
	r.saved = saved{Promised: masked || requiresMasks, Unscoped: masked}
	// A full disk must not stop the node. The next start then draws the same conclusion, and Begin
	// saves it before any masked round.
	_ = r.save(r.saved)
	return r, nil
}

// save replaces the record. The caller must hold r.mu.
func (r *Record) save(next saved) error {
	if r.durable {
		if err := r.file.WriteJSON(next); err != nil {
			return fmt.Errorf("record the masked tables: %w", err)
		}
	}
	r.saved = next
	return nil
}

func (r *Record) current() saved {
	if r == nil {
		return saved{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.saved
}

// Begin silences rows and their copies. Call it before they enter a masked sum.
func (r *Record) Begin(rows Rows) error {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	old, known := r.saved.Masked[rows.Name]
	merged := old.Rows.merge(rows)
	if known && len(old.Ended) == 0 && len(merged.Columns) == len(old.Rows.Columns) {
		return nil
	}
	next := r.saved
	next.Masked = map[string]entry{}
	maps.Copy(next.Masked, r.saved.Masked)
	next.Masked[rows.Name] = entry{Rows: merged}
	return r.save(next)
}

// End records a plain update on rows. `inUse` names the rows that masked jobs still use; their
// silence lasts. An update on a copy ends only that copy's silence, because it may hold other rows.
func (r *Record) End(rows Rows, inUse []string, now time.Time) error {
	if r == nil || slices.Contains(inUse, rows.Name) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.saved
	next.Masked = maps.Clone(next.Masked)
	changed := false
	for name, e := range r.saved.Masked {
		if !e.Rows.overlaps(rows) || !e.endFor(rows.Name).IsZero() {
			continue
		}
		if slices.Contains(inUse, name) {
			return nil
		}
		ended := map[string]time.Time{rows.Name: now}
		maps.Copy(ended, e.Ended)
		next.Masked[name] = entry{e.Rows, ended}
		changed = true
	}
	if !changed {
		return nil
	}
	return r.save(next)
}

// Of reports whether rows are silenced. If they no longer are, `ended` says since when.
func (r *Record) Of(rows Rows) (silent bool, ended time.Time) {
	s := r.current()
	if s.Unscoped {
		return true, time.Time{}
	}
	for _, e := range s.Masked {
		// A job without a table may have read any rows.
		if !e.Rows.NoTable && !rows.NoTable && !e.Rows.overlaps(rows) {
			continue
		}
		end := e.endFor(rows.Name)
		if end.IsZero() {
			return true, time.Time{}
		}
		if end.After(ended) {
			ended = end
		}
	}
	return false, ended
}

// SilencesAll reports whether masked rounds without a known table silence the whole node.
func (r *Record) SilencesAll() bool {
	silent, _ := r.Of(Rows{})
	return silent
}

// Any reports whether the node's rows have ever been in a masked sum.
func (r *Record) Any() bool {
	s := r.current()
	return s.Unscoped || len(s.Masked) > 0
}

// Promised reports whether the node may send alert codes only if its owner agrees.
func (r *Record) Promised() bool { return r.current().Promised }
