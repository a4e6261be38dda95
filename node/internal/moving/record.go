// Package moving holds the durable state of a node's move to another machine: the Record that keeps
// either copy from running at the wrong time, and the Files that a backup lacks.
//
// The old node stops before its snapshot is taken, and the successor starts only after the
// coordinators have recorded the succession. At most one copy is therefore ever active.
package moving

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// recordFile is not encrypted, because it must stay readable after the node's keys are destroyed.
const recordFile = "move"

// The stages of a move. The first two occur on the old machine, and the others on the new one.
const (
	Stopped   = "stopped"
	Destroyed = "destroyed"
	Arriving  = "arriving"
	Arrived   = "arrived"
)

// Record describes a move, and how far it has progressed in one directory.
type Record struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Stage string `json:"stage"`
	// Code confirms the move. The successor shows it only after it has taken over, and the old node
	// requires it before it destroys its rows. A revocation is no such evidence, because an
	// operator can revoke the old node at any time.
	Code string `json:"code"`
	// Regroup lists the masked jobs that need a regrouping unless KeptPlace becomes true.
	Regroup []string `json:"regroup,omitempty"`
	// Replacement is the successor's encoded audit.KeyReplaced. It is kept, because restored
	// coordinators may have to record the move again.
	Replacement []byte `json:"replacement,omitempty"`
	// KeptPlace is true once the successor has the old node's place in fixed sets and pins.
	KeptPlace bool `json:"kept_place,omitempty"`
	// TrustLog is true if the final ledger names an earlier successor, which was lost. The owner has
	// then agreed to take the spent privacy budget from the audit log.
	TrustLog bool `json:"trust_log,omitempty"`
	// Fingerprint identifies the key of the node in this directory.
	Fingerprint string `json:"fingerprint,omitempty"`
}

// Read returns the Record in dir, or nil if there is none.
func Read(dir string) (*Record, error) {
	path, r := filepath.Join(dir, recordFile), &Record{}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(b, r)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; see docs/how-to/machines.md#moving-a-node", path, err)
	}
	return r, nil
}

// Write durably saves r in dir, with the given stage.
func Write(dir string, r Record, stage string) error {
	r.Stage = stage
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return seal.WriteFile(filepath.Join(dir, recordFile), b)
}

// IsOutgoing reports whether the directory's node has stopped for a move. r may be nil.
func (r *Record) IsOutgoing() bool {
	return r != nil && (r.Stage == Stopped || r.Stage == Destroyed)
}

// HasArrived reports whether the directory's node has taken over from another. r may be nil.
func (r *Record) HasArrived() bool { return r != nil && r.Stage == Arrived }

// KeepsRows reports whether the directory still holds the rows that have moved away.
func (r *Record) KeepsRows() bool { return r != nil && r.Stage == Stopped }

// Err returns an error if the move forbids running the node or changing its rows. r may be nil.
func (r *Record) Err() error {
	switch {
	case r == nil || r.HasArrived():
		return nil
	case r.Stage == Arriving:
		return usererr.WithHint(fmt.Errorf("node %s has not taken over from %s yet", r.To, r.From),
			"run choir join with the move file again")
	}
	hint := "run this command on the machine of " + r.To
	if r.KeepsRows() {
		hint += "; to write the move file again or destroy the old rows, see choir node move --help"
	}
	return usererr.WithHint(
		fmt.Errorf("node %s has moved to another machine, where it is named %s", r.From, r.To), hint)
}

// CheckActive returns an error if a move forbids running the node in dir.
func CheckActive(dir string) error {
	r, err := Read(dir)
	if err != nil {
		return err
	}
	return r.Err()
}
