package upfolder

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/clock"
	"choir.example/cmd/choir/internal/coordinatorfile"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// A copy of a folder has the original's keys and addresses. Commands in it would reach the
// original, and choir up would run a second federation with the same identities.

// location says where choir up last ran a folder. A copy has the same bytes as its original.
type location struct {
	Path string `json:"path"`
	ID   string `json:"id"` // random, because another folder may take the path of a moved one
}

func (f Folder) locationFile() string { return filepath.Join(f.Context(), "folder.json") }

// recordedLocation returns the folder's last location, or "" if there is none. Earlier releases
// wrote none.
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

// RecordLocation makes the folder the original of all later copies.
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
	record, _ := json.Marshal(location{Path: path, ID: rand.Text()}) // strings always encode
	return seal.WriteFile(f.locationFile(), append(record, '\n'))
}

// CheckOriginal returns an error if the folder is a copy: the original is still at the recorded
// location, or the folder's coordinator runs from somewhere else. A moved folder passes.
func (f Folder) CheckOriginal() error {
	here, err := filepath.Abs(string(f))
	if err != nil {
		return err
	}
	if at, record := f.recordedLocation(); at != "" && !f.sameAs(at) {
		if _, theirs := at.recordedLocation(); bytes.Equal(record, theirs) {
			return usererr.WithHint(fmt.Errorf("%s is a copy of %s, with the same keys", here, at),
				"work in the original. To use the copy instead, stop choir up in the original, and "+
					"delete or rename that folder. For a separate federation, copy only shops.yaml, "+
					"schema.yaml and job.yaml into a new folder")
		}
	}
	if address := f.runsElsewhere(); address != "" {
		return usererr.WithHint(fmt.Errorf("%s is a copy: its coordinator runs from another folder, at %s",
			here, address), "work in that folder, or stop choir up there to use this one instead. To "+
			"send a command to that coordinator from here, add --context "+cli.ShellQuote(f.Context()))
	}
	return nil
}

// runsElsewhere returns the coordinator's address if the federation answers there, although no
// process uses the coordinator's directory. Otherwise it returns "".
func (f Folder) runsElsewhere() string {
	config, err := coordinatorfile.Read(f.CoordinatorConfig())
	if err != nil { // choir up reports it
		return ""
	}
	runsHere := func() bool { return Folder(config.Dir).isLocked("lock") }
	if runsHere() || !f.coordinatorListensAt(config.Address) || runsHere() { // it may have just started
		return ""
	}
	return config.Address
}

// The address is one of this machine, so it answers or refuses quickly.
const (
	dialTimeout      = time.Second
	handshakeTimeout = 3 * time.Second
)

// coordinatorListensAt reports whether a coordinator with the folder's root listens at an address.
func (f Folder) coordinatorListensAt(address string) bool {
	text, _ := os.ReadFile(filepath.Join(f.Context(), "root.crt"))
	root, _ := pem.Decode(text)
	if root == nil {
		return false
	}
	conn, err := net.DialTimeout("tcp", address, dialTimeout)
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	config := seal.PinnedTLS(seal.Fingerprint(root.Bytes), clock.Now, "h2", nil)
	return tls.Client(conn, config).HandshakeContext(ctx) == nil
}
