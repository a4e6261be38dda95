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
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

// noteFile is the name of the note. It is not sealed, because it outlives the keys.
const noteFile = "left"

// Note says that a node has left. It is written before anything is destroyed. From then on the node
// does not start, and FinishLeaving can be repeated.
type Note struct {
	Node     string `json:"node"`
	KeepRows bool   `json:"keep_rows"`
	// file that proves the withdrawal; empty if the owner left without the coordinators
	Receipt  []byte `json:"receipt,omitempty"`
	Finished bool   `json:"finished"` // whether the node's files are destroyed
}

// ReadNote returns nil if no node has left the directory.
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

// Write makes the note durable.
func (n *Note) Write(dir string) error {
	b, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return seal.WriteFile(filepath.Join(dir, noteFile), b)
}

// CheckNotLeft refuses a directory that a node has left.
func CheckNotLeft(dir string) error {
	n, err := ReadNote(dir)
	switch {
	case n == nil:
		return err
	case !n.Finished:
		return fmt.Errorf("node %s is leaving its federation; choir node leave finishes that", n.Node)
	}
	return fmt.Errorf("node %s has left its federation; stop starting it, or enrol it with a new "+
		"token under another name", n.Node)
}

// AllowNewNode lets a node with a new name enrol in a directory that another has left.
func AllowNewNode(dir, name string) error {
	if n, _ := ReadNote(dir); n != nil && n.Finished && n.Node != name {
		return os.Remove(filepath.Join(dir, noteFile))
	}
	return CheckNotLeft(dir)
}

// The node's files, as patterns. Other files stay, because the directory may be the owner's too.
// Keys are overwritten, and come first: without them nobody can read the rest.
var (
	ownKeys  = []string{"identity", "http.token"}
	ownFiles = []string{"release-*", "personal-*.choir", "alone-*.choir", "kept", "catalogues",
		"transfers", "spool", "carry", "masks", "columns", "live",
		"worth", "last-token", "officers", "roster", "roots", "clock", "orders", "erasures", "heads",
		"node.sock", ".new-*", sealedfile.RepairsDir}

	// The ledger and the journal say what the rows have spent, so they stay as long as the rows.
	rowKeys = []string{"keys/data.key", "keys/unseal.key", "keys/*.key.former", "store.keys*",
		"tables/*/store.keys*"}
	rowFiles = []string{"store.db*", "store.erased", "store.expiry", "tables", "ledger", "estate",
		"sent.log"}
)

// FinishLeaving destroys the node's files, and returns the note; nil if no node has left the
// directory. It waits for a node that is still stopping.
func FinishLeaving(ctx context.Context, dir string) (*Note, error) {
	n, err := ReadNote(dir)
	if n == nil || n.Finished {
		return n, err
	}
	unlock, err := lockDir(ctx, dir)
	if err != nil {
		return n, err
	}
	defer unlock()
	keys, files := ownKeys, ownFiles
	if !n.KeepRows {
		keys, files = slices.Concat(rowKeys, keys), slices.Concat(rowFiles, files)
	}
	err = errors.Join(destroyAll(dir, keys, shred.File), destroyAll(dir, files, os.RemoveAll))
	if err != nil {
		return n, err
	}
	for _, name := range []string{"keys", "trainer", sealedfile.SpareDir} {
		_ = syscall.Rmdir(filepath.Join(dir, name)) // only if it is empty
	}
	n.Finished = true
	return n, n.Write(dir)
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

// lockDir takes the lock that a process holds while it has the node's tables open.
func lockDir(ctx context.Context, dir string) (unlock func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if unlock, err = lockdir.LockDir(dir); !errors.Is(err, lockdir.ErrLocked) {
			return unlock, err
		}
		if pause.For(ctx, 50*time.Millisecond) != nil {
			return nil, fmt.Errorf("another process uses %s; stop it", dir)
		}
	}
}
