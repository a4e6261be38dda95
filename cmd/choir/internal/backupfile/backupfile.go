// Package backupfile writes and opens the encrypted backup files of nodes and clusters, with the
// flags for their keys. It knows nothing of their contents.
package backupfile

import (
	"errors"

	"choir.example/internal/usererr"
	"choir.example/node"
	"choir.example/privacy/seal"
)

// WithHint adds a hint to an error about a backup.
func WithHint(err error) error {
	for _, known := range []struct {
		err  error
		hint string
	}{
		{node.ErrHoldsRows,
			"delete the imports first, or restore into the directory of a new node; choir data list " +
				"shows the imports"},
		{seal.ErrRecipient, "name the right one with --identity or --passphrase-file"},
		{node.ErrDamagedBackup,
			"use another copy of the backup, or write a new one with choir data backup on the node that " +
				"has the rows"},
		{node.ErrNoBackup, "choir data backup writes one"},
		{node.ErrNoSchema, "there is nothing to back up; choir data import adds rows"},
		{seal.ErrBadRecipient,
			"a recipient starts with age1; age-keygen makes a recipient and its identity"},
		{seal.ErrBadIdentity,
			"an identity file has a line that starts with AGE-SECRET-KEY-1; age-keygen makes one"},
	} {
		if errors.Is(err, known.err) {
			return usererr.WithHint(err, known.hint)
		}
	}
	return err
}
