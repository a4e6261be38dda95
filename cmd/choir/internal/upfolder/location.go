package upfolder

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/internal/rpc/dialer"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// A copy of a choir up directory has the original's keys and addresses. Commands in the copy would
// reach the original federation, and choir up would start a second federation with the same
// identities. This file detects such copies.

// location records the path that a directory had when choir up last ran in it. A copy of the
// directory contains the same record as the original.
type location struct {
	Path string `json:"path"`
	// ID is a random string. It distinguishes the original directory from an unrelated one that was
	// later created at the same path.
	ID string `json:"id"`
}

func (f Folder) locationFile() string { return filepath.Join(f.Context(), "folder.json") }

// recordedLocation returns the directory's recorded location and the raw record. It returns "" if
// there is no record, as in directories from older versions of choir.
func (f Folder) recordedLocation() (at Folder, record []byte) {
	record, _ = os.ReadFile(f.locationFile())
	var l location
	if json.Unmarshal(record, &l) != nil {
		return "", nil
	}
	return Folder(l.Path), record
}

func (f Folder) sameAs(other Folder) bool {
	a, errA := os.Stat(string(f))
	b, errB := os.Stat(string(other))
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// RecordLocation records the directory's current path, so that CheckOriginal can detect later
// copies.
func (f Folder) RecordLocation() error {
	if at, _ := f.recordedLocation(); f.sameAs(at) || !exists(f.Context()) {
		return nil
	}
	path, err := filepath.Abs(string(f))
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return fmt.Errorf("record the location of %s: %w", f, err)
	}
	record, _ := json.Marshal(location{Path: path, ID: rand.Text()}) // encoding strings cannot fail
	return seal.WriteFile(f.locationFile(), append(record, '\n'))
}

// CheckOriginal returns an error if the directory is a copy. The directory counts as a copy if the
// original still exists at the recorded location, or if the federation's coordinator is running
// from another directory. A directory that was only moved passes the check.
func (f Folder) CheckOriginal() error {
	here, err := filepath.Abs(string(f))
	if err != nil {
		return err
	}
	if at, record := f.recordedLocation(); at != "" && !f.sameAs(at) {
		if _, theirs := at.recordedLocation(); bytes.Equal(record, theirs) {
			return usererr.WithHint(fmt.Errorf("%s is a copy of %s, with the same keys", here, at),
				"work in the original directory. To use the copy instead, stop choir up in the original, and "+
					"delete or rename the original. To create a separate federation, copy only shops.yaml, "+
					"schema.yaml and job.yaml to a new directory")
		}
	}
	if address := f.runsElsewhere(); address != "" {
		return usererr.WithHint(fmt.Errorf("%s is a copy: its coordinator is running from another "+
			"directory, at %s",
			here, address), "work in the original directory. To use this copy instead, stop choir up in "+
			"the original. To send a command to the running coordinator from here, add "+
			"--context "+cli.ShellQuote(f.Context()))
	}
	return nil
}

// runsElsewhere returns the address of this federation's coordinator if the coordinator is running
// from another directory, and otherwise "". It assumes so if the coordinator is listening but has
// not locked its data directory in f.
func (f Folder) runsElsewhere() string {
	config, err := coordinatorfile.Read(f.CoordinatorConfig())
	if err != nil { // The error is ignored here, because choir up reports it later.
		return ""
	}
	runsHere := func() bool { return Folder(config.Dir).isLocked("lock") }
	// Check the lock again after connecting, in case this directory's coordinator has just started.
	if runsHere() || !f.coordinatorListensAt(config.Address) || runsHere() {
		return ""
	}
	return config.Address
}

// connectTimeout is short because the coordinator's address is on this machine.
const connectTimeout = 2 * time.Second

// coordinatorListensAt reports whether a coordinator with this federation's root certificate is
// listening at address.
func (f Folder) coordinatorListensAt(address string) bool {
	text, _ := os.ReadFile(filepath.Join(f.Context(), "root.crt"))
	root, _ := pem.Decode(text)
	if root == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	config := seal.PinnedTLS(seal.Fingerprint(root.Bytes), clock.Now, "h2", nil)
	conn, err := dialer.TLS(ctx, dialer.Direct, address, config)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
