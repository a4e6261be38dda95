package simulate

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/platform/osfile"
)

// updateStore saves a round's updates to files if the round has Byzantine nodes. These nodes
// compute their attack from all of the round's updates, so the updates must survive an interruption
// of the run. Each update is saved before it is sent, and kept until the next round.
//
// The files are not synced. They survive a process crash, but may be missing or fail their checksum
// after a power cut. A nil store saves nothing.
type updateStore struct{ dir string }

// openUpdateStore returns a store in dir, creating the directory if necessary.
func openUpdateStore(dir string) (*updateStore, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("save updates: %w", err)
	}
	return &updateStore{dir}, nil
}

func updateFile(round int, node string) string { return fmt.Sprintf("%d.%s", round, node) }

// put saves an update.
func (c *updateStore) put(round int, node string, u *fedavg.Update) error {
	if c == nil {
		return nil
	}
	body := (&fedavg.Payload{Header: fedavg.Header{Job: jobName, Round: uint64(round), Node: node},
		Update: *u}).Encode()
	sum := sha256.Sum256(body)
	draft := filepath.Join(c.dir, ".new-"+node)
	err := os.WriteFile(draft, append(body, sum[:]...), 0o600)
	if err == nil {
		err = osfile.Rename(draft, filepath.Join(c.dir, updateFile(round, node)))
	}
	if err != nil {
		return fmt.Errorf("save the update of %s: %w", node, err)
	}
	return nil
}

// get returns a node's update for a round, or nil if the file is missing or damaged.
func (c *updateStore) get(round int, node string) (*fedavg.Update, error) {
	if c == nil {
		return nil, nil
	}
	b, err := os.ReadFile(filepath.Join(c.dir, updateFile(round, node)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the update of %s: %w", node, err)
	}
	body := b[:max(0, len(b)-sha256.Size)]
	if sum := sha256.Sum256(body); !bytes.Equal(sum[:], b[len(body):]) {
		return nil, nil
	}
	p, err := fedavg.DecodePayload(body)
	if err != nil || p.Round != uint64(round) || p.Node != node {
		return nil, nil
	}
	return &p.Update, nil
}

// prune removes the updates of earlier rounds.
func (c *updateStore) prune(before int) error {
	if c == nil {
		return nil
	}
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return fmt.Errorf("remove old updates: %w", err)
	}
	for _, e := range entries {
		number, _, _ := strings.Cut(e.Name(), ".")
		// Keep the files of recent rounds. Leftover temporary files have no round number in their
		// names, so they are always removed.
		if round, err := strconv.Atoi(number); err == nil && round >= before {
			continue
		}
		if err := os.Remove(filepath.Join(c.dir, e.Name())); err != nil &&
			!errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove old updates: %w", err)
		}
	}
	return nil
}
