package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"choir.example/cmd/choir/internal/backupfile"
	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/client"
	"choir.example/coordinator"
	"choir.example/internal/state"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// backupCommand implements `choir cluster backup`.
type backupCommand struct {
	client.ContextFlag
	cli.OutputFlag
	backupfile.WriteFlags
	Unconfirmed bool `help:"If no majority is available, back up the state of the first coordinator that responds. It may be out of date."`
}

// Help returns the detailed text for --help.
func (backupCommand) Help() string {
	return `Writes a backup, encrypted with age, of the coordinators' replicated state, the audit log and the
models that jobs retain. The backup does not contain the root key or any coordinator's key. You can
take it while the cluster is running. The new backup is verified before it replaces an existing
file. If you lose all coordinators, recover with choir cluster restore.

Example: choir cluster backup --recipient age1qz… shop.backup`
}

// Run writes a backup.
func (c *backupCommand) Run(ctx context.Context, t *cli.Terminal) error {
	f, err := c.Open(t)
	if err != nil {
		return err
	}
	lock, err := c.Lock(t)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return c.Write(t, c.OutputFlag, func(w io.Writer) error {
		sealed, err := seal.SealStream(w, lock)
		if err != nil {
			return err
		}
		stream, err := f.Backup(ctx, c.Unconfirmed)
		if err != nil {
			return err
		}
		if stream.Unconfirmed {
			fmt.Fprintln(t.Err, "choir: warning: this backup was not confirmed by a majority of the "+
				"coordinators and may be out of date")
		}
		if err := copyVerified(sealed, stream, t.Err); err != nil {
			return err
		}
		return sealed.Close()
	})
}

// copyVerified copies a cluster backup to w and verifies it while copying. The written file cannot
// be verified afterwards, because it may be encrypted and this command does not have the decryption
// key.
func copyVerified(w io.Writer, backup io.Reader, warnings io.Writer) error {
	copied := &errTrackingReader{r: io.TeeReader(backup, w)}
	_, err := coordinator.VerifyBackup(copied)
	switch {
	case copied.err != nil:
		return fmt.Errorf("write backup: %w", copied.err)
	case errors.Is(err, state.ErrNewer):
		fmt.Fprintln(warnings, "choir: warning: the backup was not verified, because the coordinators "+
			"run a newer version of choir; run choir cluster verify-backup with that version")
		_, err = io.Copy(w, backup)
	case err != nil:
		return usererr.WithHint(fmt.Errorf("verify the backup received from the coordinator: %w", err),
			"no file was written; put another coordinator's address first in context.yaml and try again")
	}
	return err
}

// errTrackingReader records read errors, so that a connection or disk failure can be distinguished
// from corrupt content.
type errTrackingReader struct {
	r   io.Reader
	err error
}

func (f *errTrackingReader) Read(b []byte) (int, error) {
	n, err := f.r.Read(b)
	if err != nil && !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}
