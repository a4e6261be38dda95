package backupfile

import (
	"errors"
	"fmt"
	"io"
	"os"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// readUnlock reads the secret that decrypts a backup: the identity file if one is given, and the
// passphrase otherwise.
func readUnlock(t *cli.Terminal, identity, passphraseFile string) (unlock seal.Unlock, err error) {
	if identity == "" {
		unlock.Passphrase, err = cli.BackupPassphrase(t, passphraseFile, false)
		return unlock, err
	}
	b, err := cli.ReadSecret("identity file", identity)
	unlock.Identities = string(b)
	return unlock, err
}

// Open opens a backup file and reads the identity or passphrase that decrypts it. If the file is
// not a backup, the error carries the given hint.
func Open(
	t *cli.Terminal, path, hint, identity, passphraseFile string,
) (file *os.File, size int64, unlock seal.Unlock, err error) {
	if file, size, err = rowsfile.Open(path); err != nil {
		return nil, 0, unlock, err
	}
	if err = checkBackup(path, file, hint); err == nil {
		unlock, err = readUnlock(t, identity, passphraseFile)
	}
	if err != nil {
		return nil, 0, unlock, errors.Join(err, file.Close())
	}
	return file, size, unlock, nil
}

// checkBackup checks that the file starts with the header of the age encryption format. This avoids
// asking for a passphrase if the file is not a backup.
func checkBackup(path string, file *os.File, hint string) error {
	const begin = "age-encryption.org/v1\n"
	b := make([]byte, len(begin))
	if n, err := file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read backup: %w", err)
	} else if string(b[:n]) != begin {
		return usererr.WithHint(fmt.Errorf("%s is not a backup: it is not encrypted with age", path),
			hint)
	}
	return nil
}

// ReadFlags are the flags that select a backup file and the identity or passphrase that decrypts
// it.
type ReadFlags struct {
	File       string `arg:"" help:"The backup file." type:"path"`
	Identity   string `help:"File (mode 0600) with the age identity that decrypts the backup." placeholder:"FILE" xor:"unlock"`
	Passphrase string `name:"passphrase-file" help:"File (mode 0600) whose first line is the backup's passphrase, or - for standard input. Without this flag or --identity, choir prompts for the passphrase." placeholder:"FILE" xor:"unlock"`
}
