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

// readUnlock reads what opens a backup: an identity file, or a passphrase.
func readUnlock(t *cli.Terminal, identity, passphraseFile string) (unlock seal.Unlock, err error) {
	if identity == "" {
		unlock.Passphrase, err = cli.BackupPassphrase(t, passphraseFile, false)
		return unlock, err
	}
	b, err := cli.ReadSecret("identity file", identity)
	unlock.Identities = string(b)
	return unlock, err
}

// Open opens a backup, and reads its identity file or passphrase. hint is shown if the file is not
// a backup.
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

// checkBackup checks the beginning of a backup before the command asks for a passphrase.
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

// ReadFlags say which backup is read and what opens it.
type ReadFlags struct {
	File       string `arg:"" help:"The backup." type:"path"`
	Identity   string `help:"File of mode 0600 with the age identity that opens the backup." placeholder:"FILE" xor:"unlock"`
	Passphrase string `name:"passphrase-file" help:"File of mode 0600 with the backup's passphrase in its first line; - is standard input. Without this flag and --identity you are asked." placeholder:"FILE" xor:"unlock"`
}
