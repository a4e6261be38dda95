package backupfile

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/present/format"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// WriteFlags are the flags that select the backup file to write and the recipients or passphrase
// that encrypt it.
type WriteFlags struct {
	File       string   `arg:"" help:"The backup file to write." type:"path"`
	Recipient  []string `help:"An age recipient (age1…) who can decrypt the backup. Can be repeated." placeholder:"AGE1" xor:"lock"`
	Passphrase string   `name:"passphrase-file" help:"File (mode 0600) whose first line is the backup's passphrase, or - for standard input. Without this flag or --recipient, choir prompts for the passphrase." placeholder:"FILE" xor:"lock"`
	Force      bool     `help:"Overwrite an existing file."`

	Facts map[string]any `kong:"-"` // extra fields for the JSON output of Write
}

// Lock returns the recipients or the passphrase that encrypt the backup. It returns an error if the
// file exists and --force is not set.
func (c *WriteFlags) Lock(t *cli.Terminal) (lock seal.Lock, err error) {
	if err := cli.CheckOverwrite(c.File, c.Force); err != nil {
		return lock, err
	}
	lock = seal.Lock{Recipients: c.Recipient, Work: t.ScryptWork}
	if len(c.Recipient) == 0 {
		lock.Passphrase, err = cli.BackupPassphrase(t, c.Passphrase, true)
	}
	return lock, err
}

// Write writes the backup to a temporary file, reads it back to check it, and then renames it.
func (c *WriteFlags) Write(t *cli.Terminal, o cli.OutputFlag, backup func(io.Writer) error) error {
	f, err := osfile.CreateTemp(filepath.Dir(c.File), ".backup-")
	if err != nil {
		return usererr.WithHint(fmt.Errorf("write backup: %w", err),
			"choose a path in a writable directory")
	}
	defer os.Remove(f.Name()) // has no effect after a successful rename
	meter := cli.NewMeter(t.Err, "writing "+filepath.Base(c.File))
	sum := sha256.New()
	out := &progressWriter{w: io.MultiWriter(f, sum), meter: meter}
	err = backup(out)
	meter.Finish()
	if err == nil {
		err = f.Sync()
	}
	if err == nil {
		err = verifyDigest(f, sum.Sum(nil))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return WithHint(err)
	}
	if err := osfile.Rename(f.Name(), c.File); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	facts := map[string]any{"file": c.File, "bytes": out.n}
	maps.Copy(facts, c.Facts)
	return o.PrintResult(t, t.Out, facts, "%s: %s", c.File, format.Bytes(out.n))
}

// verifyDigest checks that a file has the SHA-256 of what was written to it.
func verifyDigest(f io.ReaderAt, want []byte) error {
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
		return fmt.Errorf("read back the backup: %w", err)
	}
	if !bytes.Equal(sum.Sum(nil), want) {
		return usererr.WithHint(errors.New("the backup failed verification: the data read back differs "+
			"from the data written"),
			"write the backup to another disk")
	}
	return nil
}

// progressWriter counts the bytes that are written to w, and shows the count on a progress meter.
type progressWriter struct {
	w     io.Writer
	meter *cli.Meter
	n     uint64
}

func (c *progressWriter) Write(b []byte) (int, error) {
	n, err := c.w.Write(b)
	c.n += uint64(n)
	c.meter.Bytes(c.n, 0)
	return n, err
}
