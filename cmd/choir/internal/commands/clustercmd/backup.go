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
	"choir.example/coordinator/state"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// backupCommand is `choir cluster backup`.
type backupCommand struct {
	client.ContextFlag
	cli.OutputFlag
	backupfile.WriteFlags
	Unconfirmed bool `help:"Without a majority, save what the first coordinator that answers knows. It may be out of date."`
}

// Help is the text of --help.
func (backupCommand) Help() string {
	return `The backup holds the state that the coordinators agreed on, the audit log and the models that jobs
keep, encrypted with age. It does not hold the root key or a coordinator's key. The command works
while the cluster runs. It checks the backup before it replaces an existing file. If you lose all
coordinators, choir cluster restore reads the backup.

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
	copied := &errTrackingReader{r: io.TeeReader(backup, w)}
	_, err := coordinator.VerifyBackup(copied)
	switch {
	case copied.err != nil:
		return fmt.Errorf("write backup: %w", copied.err)
	case errors.Is(err, state.ErrNewer):
		fmt.Fprintln(warnings, "choir: warning: the backup is not checked, because the coordinators "+
			"run a newer version; use that version for choir cluster verify-backup")
		_, err = io.Copy(w, backup)
	case err != nil:
		return usererr.WithHint(fmt.Errorf("check what the coordinator sent: %w", err),
			"no file was written; try again with another coordinator's address first in context.yaml")
	}
	return err
}

// errTrackingReader remembers a read error, to tell a broken line or disk from damaged content.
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
