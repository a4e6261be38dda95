package clustercmd

import (
	"errors"
	"fmt"
	"path/filepath"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/coordinator"
	"choir.example/internal/present/format"
	"choir.example/privacy/seal"
)

// verifyBackupCommand implements `choir cluster verify-backup`.
type verifyBackupCommand struct {
	cli.OutputFlag
	backupfile.ReadFlags
}

// Help returns the detailed text for --help.
func (verifyBackupCommand) Help() string {
	return `Decrypts the whole backup and verifies its state and the digest of every model. It needs no root
key, context or coordinator, and writes nothing. It prints the fingerprint of the root key that a
restore requires.

Example: choir cluster verify-backup shop.backup --identity key.txt`
}

// Run verifies a backup.
func (c *verifyBackupCommand) Run(t *cli.Terminal) error {
	file, size, unlock, err := backupfile.Open(t, c.File, "create a backup with choir cluster backup",
		c.Identity, c.Passphrase)
	if err != nil {
		return err
	}
	defer file.Close()
	meter := cli.NewMeter(t.Err, "verifying "+filepath.Base(c.File))
	var b *coordinator.BackupSummary
	plain, err := seal.OpenStream(cli.WithProgress(file, size, meter), unlock)
	if err == nil {
		b, err = coordinator.VerifyBackup(plain)
	}
	meter.Finish()
	if errors.Is(err, seal.ErrRecipient) {
		// Do not use restoreHint for this error, because its hint names a flag that verify-backup
		// does not have.
		return backupfile.WithHint(err)
	} else if err != nil {
		return restoreHint(fmt.Errorf("verify %s: %w", c.File, err))
	}
	return c.PrintResult(t, t.Out, map[string]any{"file": c.File, "cluster": b.Cluster, "root": b.Root,
		"records": b.Records, "nodes": b.Nodes, "jobs": b.Jobs, "blobs": b.Blobs},
		"%s is intact: federation %s, %s, %s, %s, %s\nrestoring it requires "+
			"the root key with fingerprint %s",
		c.File, b.Cluster, format.Count(b.Records, "record"), format.Count(b.Nodes, "node"),
		format.Count(b.Jobs, "job"), format.Count(b.Blobs, "blob"), b.Root)
}
