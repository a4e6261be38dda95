package erasure

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"choir.example/internal/platform/lockdir"
	"choir.example/internal/platform/pause"
	"choir.example/internal/platform/shred"
	"choir.example/internal/protocol/device"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// noteFile is the name of the file which records that the node has left its federation (see Note).
// It is not encrypted, because it must stay readable after the node's keys are destroyed.
const noteFile = "left"

// Note records that a node has left its federation. It is written before anything is destroyed.
// Once it exists, the node refuses to start, and FinishLeaving can safely be retried.
type Note struct {
	Node     string `json:"node"`
	KeepRows bool   `json:"keep_rows"`
	// Receipt is the signed proof that the coordinators have recorded the node's withdrawal from
	// the federation. It is empty if the node left without contacting them.
	Receipt  []byte `json:"receipt,omitempty"`
	Finished bool   `json:"finished"` // true once the node's files are destroyed
	// Destruction is set if the node has moved. It may be sent only once Finished is true.
	Destruction *Destruction `json:"destruction,omitempty"`
}

// Destruction holds what a moved node needs to report its destruction without its keys.
type Destruction struct {
	Record    []byte   `json:"record"`    // an encoded audit.RowsDestroyed
	Root      []byte   `json:"root"`      // the root certificate
	Addresses []string `json:"addresses"` // of the coordinators
}

// ReadNote reads the Note in dir. It returns nil if no node in dir has left its federation.
func ReadNote(dir string) (*Note, error) {
	path, n := filepath.Join(dir, noteFile), &Note{}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(b, n)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w; remove it, and run choir node leave again", path, err)
	}
	return n, nil
}

// Write durably saves the note in dir.
func (n *Note) Write(dir string) error {
	b, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return seal.WriteFile(filepath.Join(dir, noteFile), b)
}

// CheckNotLeft returns an error if the node in dir has left, or is leaving, its federation.
func CheckNotLeft(dir string) error {
	n, err := ReadNote(dir)
	switch {
	case n == nil:
		return err
	case !n.Finished:
		return fmt.Errorf("node %s has not finished leaving its federation; run choir node leave "+
			"to finish", n.Node)
	}
	return fmt.Errorf("node %s has left its federation and cannot be started again; to rejoin, "+
		"enrol it with a new token under another name", n.Node)
}

// AllowNewNode lets a new node enrol in a directory whose previous node has left its federation. It
// returns an error if both nodes have the same name, or if the previous node has not finished
// leaving.
func AllowNewNode(dir, name string) error {
	if n, _ := ReadNote(dir); n != nil && n.Finished && n.Node != name {
		return os.Remove(filepath.Join(dir, noteFile))
	}
	return CheckNotLeft(dir)
}

// Glob patterns of the files that are deleted when a node leaves. Unlisted files are kept, because
// the node owner may also use the directory. The files with cryptographic keys are overwritten and
// deleted first, which makes the remaining data unreadable.
var (
	ownKeys  = []string{"identity", "http.token*", "predict.token", "move.token"}
	ownFiles = []string{"release-*", "personal-*.choir", "alone-*.choir", "kept", "catalogues",
		"transfers", "spool", "carry", "masks", "silence", "columns", "live", "terms",
		"worth", "last-token", "officers", "roster", "roots", "clock", "orders", "erasures", "heads",
		"trainer-code", "node.sock", ".new-*", sealedfile.RepairsDir}

	// These files are deleted only if the node's rows are deleted. They include the ledger and the
	// journal (sent.log), which record how much privacy budget has been spent on the rows.
	rowKeys = []string{"keys/data.key", "keys/unseal.key", "keys/*.key.former", "store.keys*",
		"tables/*/store.keys*"}
	rowFiles = []string{"store.db*", "store.erased", "store.expiry", "tables", "ledger", "estate",
		"sent.log", "restore"}
)

// FinishLeaving destroys the files of a node that has left, and returns its Note. It returns nil if
// no node in dir has left. If the node is still shutting down, FinishLeaving waits for it.
func FinishLeaving(ctx context.Context, dir string) (*Note, error) {
	n, err := ReadNote(dir)
	if n == nil || n.Finished {
		return n, err
	}
	unlock, err := LockDir(ctx, dir)
	if err != nil {
		return n, err
	}
	defer unlock()
	keys, files := ownKeys, ownFiles
	if !n.KeepRows {
		keys, files = slices.Concat(rowKeys, keys), slices.Concat(rowFiles, files)
	}
	if device.IsName(n.Node) {
		keys, files = withoutRecords(keys), withoutRecords(files)
	}
	err = errors.Join(destroyAll(dir, keys, shred.File), destroyAll(dir, files, os.RemoveAll))
	if err != nil {
		return n, err
	}
	for _, name := range []string{"keys", "trainer", sealedfile.SpareDir} {
		_ = syscall.Rmdir(filepath.Join(dir, name)) // succeeds only if the directory is empty
	}
	n.Finished = true
	return n, n.Write(dir)
}

// withoutRecords omits the files that record what a device has revealed, and the key that encrypts
// them. The next device in the directory belongs to the same person, so the records bind it too.
func withoutRecords(patterns []string) []string {
	records := []string{"masks", "ledger", "estate", "sent.log", "keys/data.key", "keys/unseal.key"}
	return slices.DeleteFunc(slices.Clone(patterns),
		func(p string) bool { return slices.Contains(records, p) })
}

func destroyAll(dir string, patterns []string, destroy func(path string) error) (failed error) {
	for _, pattern := range patterns {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
		spares, _ := fs.Glob(os.DirFS(dir), sealedfile.SpareDir+"/"+pattern)
		for _, name := range append(spares, names...) {
			failed = errors.Join(failed, destroy(filepath.Join(dir, name)))
		}
	}
	return failed
}

// LockDir acquires the lock that a process holds while it has the node's tables open. It waits for
// up to a minute.
func LockDir(ctx context.Context, dir string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if unlock, err = lockdir.LockDir(dir); !errors.Is(err, lockdir.ErrLocked) {
			return unlock, err
		}
		if pause.For(ctx, 50*time.Millisecond) != nil {
			return nil, fmt.Errorf("another process is using %s; stop that process", dir)
		}
	}
}
