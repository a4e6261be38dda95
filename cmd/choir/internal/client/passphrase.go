package client

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/platform/osfile"
	"choir.example/privacy/seal"
)

// SavedPassphrasePath returns where the user's configuration directory keeps the passphrase of a
// root key file. The name depends on the key file's contents, so the key may be moved or renamed.
// The directory is not inside the default context, because people copy contexts.
func SavedPassphrasePath(rootKey string) (string, error) {
	key, err := os.ReadFile(rootKey)
	if err != nil {
		return "", err
	}
	base, err := os.UserConfigDir()
	if err != nil {
		return "", err
	}
	digest := sha256.Sum256(key)
	return filepath.Join(base, "choir-passphrases", fmt.Sprintf("%x", digest[:16])), nil
}

// SavePassphrase stores the passphrase of a root key file at its SavedPassphrasePath, and returns
// that path.
func SavePassphrase(rootKey, passphrase string) (string, error) {
	path, err := SavedPassphrasePath(rootKey)
	if err != nil {
		return "", err
	}
	if err := osfile.MkdirAll(filepath.Dir(path)); err != nil {
		return "", err
	}
	return path, seal.WriteFile(path, []byte(passphrase+"\n"))
}

// PassphraseFile returns the file that holds the root key's passphrase, or "" if the user must be
// asked. A saved passphrase replaces a file that is not given or no longer exists.
func (r *RootFlags) PassphraseFile() string {
	if r.Passphrase == "-" || r.Passphrase != "" && cli.Exists(r.Passphrase) {
		return r.Passphrase
	}
	if saved, err := SavedPassphrasePath(r.RootKey); err == nil && cli.Exists(saved) {
		return saved
	}
	return r.Passphrase
}
