package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/coordinator"
	"choir.example/coordinator/state"
	"choir.example/privacy/seal"
)

// clusterBackup is `choir cluster backup`.
type clusterBackup struct {
	client.ContextFlag
	cli.OutputFlag
	backupFlags
	Unconfirmed bool `help:"Without a majority, save what the first coordinator that answers knows. It may be out of date."`
}

// Help is the text of --help.
func (clusterBackup) Help() string {
	return `The backup holds the state that the coordinators agreed on, the audit log and the models that jobs
keep, encrypted with age. It does not hold the root key or a coordinator's key. The command works
while the cluster runs. It checks the backup before it replaces an existing file. If you lose all
coordinators, choir cluster restore reads the backup.

Example: choir cluster backup --recipient age1qz… shop.backup`
}

// Run writes a backup.
func (c *clusterBackup) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	lock, err := c.lock(t)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return c.write(t, c.OutputFlag, func(w io.Writer) error {
		sealed, err := seal.SealStream(w, lock)
		if err != nil {
			return err
		}
		stream, err := f.Backup(ctx, c.Unconfirmed)
		if err != nil {
			return err
		}
		if stream.Unconfirmed {
			fmt.Fprintln(t.Err, "choir: warning: no majority confirms this backup; it may be out of date")
		}
		if err := copyVerified(sealed, stream, t.Err); err != nil {
			return err
		}
		return sealed.Close()
	})
}

// copyVerified copies a cluster's backup and verifies it on the way, because the command cannot
// decrypt a file that it wrote for a recipient.
func copyVerified(w io.Writer, backup io.Reader, warnings io.Writer) error {
	copied := &failedReader{r: io.TeeReader(backup, w)}
	_, err := coordinator.VerifyBackup(copied)
	switch {
	case copied.err != nil:
		return fmt.Errorf("write backup: %w", copied.err)
	case errors.Is(err, state.ErrNewer):
		fmt.Fprintln(warnings, "choir: warning: the backup is not checked, because the coordinators "+
			"run a newer version; use that version for choir cluster verify-backup")
		_, err = io.Copy(w, backup)
	case err != nil:
		return cli.WithHint(fmt.Errorf("check what the coordinator sent: %w", err),
			"no file was written; try again with another coordinator's address first in context.yaml")
	}
	return err
}

// failedReader remembers a read error, to tell a broken line or disk from damaged content.
type failedReader struct {
	r   io.Reader
	err error
}

func (f *failedReader) Read(b []byte) (int, error) {
	n, err := f.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}

// clusterVerifyBackup is `choir cluster verify-backup`.
type clusterVerifyBackup struct {
	cli.OutputFlag
	unlockFlags
}

// Help is the text of --help.
func (clusterVerifyBackup) Help() string {
	return `Decrypts the whole backup and checks its state and the digest of every model. It needs no root key,
context or coordinator, and writes nothing. It prints the root whose key a restore needs.

Example: choir cluster verify-backup shop.backup --identity key.txt`
}

// Run verifies a backup.
func (c *clusterVerifyBackup) Run(t *cli.Terminal) error {
	file, size, unlock, err := openBackup(t, c.File, "choir cluster backup writes one", c.Identity,
		c.Passphrase)
	if err != nil {
		return err
	}
	defer file.Close()
	shown := cli.NewMeter(t.Err, "verifying "+filepath.Base(c.File))
	var b *coordinator.BackupSummary
	plain, err := seal.OpenStream(watchFile(file, size, shown), unlock)
	if err == nil {
		b, err = coordinator.VerifyBackup(plain)
	}
	shown.Finish()
	if errors.Is(err, seal.ErrRecipient) {
		return backupHint(err) // restore has another flag for the passphrase
	} else if err != nil {
		return restoreHint(fmt.Errorf("verify %s: %w", c.File, err))
	}
	return c.Tell(t, t.Out, map[string]any{"file": c.File, "cluster": b.Cluster, "root": b.Root,
		"records": b.Records, "nodes": b.Nodes, "jobs": b.Jobs, "blobs": b.Blobs},
		"%s is intact: federation %s, %d records, %d nodes, %d jobs, %d blobs\n"+
			"a restore needs the key of root %s",
		c.File, b.Cluster, b.Records, b.Nodes, b.Jobs, b.Blobs, b.Root)
}
