// Package backupfile writes and opens the encrypted backup files of nodes and coordinators. It also
// defines the flags that select a backup's key or passphrase. It does not interpret the contents of
// a backup. The backup commands use WriteFlags.Write, and the restore commands use Open.
package backupfile

import (
	"errors"

	"choir.example/internal/usererr"
	"choir.example/node/store"
	"choir.example/privacy/seal"
)

// WithHint adds a hint to known backup and restore errors. It returns other errors unchanged.
func WithHint(err error) error {
	for _, known := range []struct {
		err  error
		hint string
	}{
		{store.ErrHoldsRows,
			"first delete the node's existing imports (choir data list shows them), or restore into the " +
				"directory of a new node"},
		{seal.ErrRecipient, "pass the age identity file that decrypts the backup with --identity, or " +
			"the backup's passphrase with --passphrase-file"},
		{store.ErrDamagedBackup,
			"use another copy of the backup, or run choir data backup again on the original node"},
		{store.ErrNoBackup, "create a backup with choir data backup"},
		{store.ErrNoSchema, "there is nothing to back up; import rows with choir data import"},
		{seal.ErrBadRecipient,
			"an age recipient (public key) starts with age1; run age-keygen to create an identity and its " +
				"recipient"},
		{seal.ErrBadIdentity,
			"an identity file has a line that starts with AGE-SECRET-KEY-1; create an identity file with " +
				"age-keygen"},
	} {
		if errors.Is(err, known.err) {
			return usererr.WithHint(err, known.hint)
		}
	}
	return err
}
