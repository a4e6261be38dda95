package daemon

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// UnsealKeys are the configuration keys that say how a daemon opens the keys in its directory.
type UnsealKeys struct {
	// what opens the keys in dir at a start: file, systemd-credential or passphrase. Run the command
	// reseal after a change; see docs/how-to/certificates.md#what-opens-the-keys
	Unseal string `yaml:"unseal"`
	// for passphrase: a file of mode 0600 whose first line is the passphrase; default: ask on the
	// terminal
	PassphraseFile string `yaml:"passphrase_file"`
	// for systemd-credential: the name under which the unit loads it; default: choir-unseal
	UnsealCredential string `yaml:"unseal_credential"`
}

// DefaultUnseal opens a directory with a key in a file beside it.
var DefaultUnseal = UnsealKeys{Unseal: string(seal.UnsealFile)}

// defaultCredential is the name of the credential in deploy/systemd.
const defaultCredential = "choir-unseal"

// Check returns a setting.Error for the first wrong key.
func (k UnsealKeys) Check() error {
	switch mode := seal.UnsealMode(k.Unseal); {
	case mode != seal.UnsealFile && mode != seal.UnsealCredential && mode != seal.UnsealPassphrase:
		return setting.Errorf("Unseal", " is %q, want file, systemd-credential or passphrase", k.Unseal)
	case k.PassphraseFile != "" && mode != seal.UnsealPassphrase:
		return setting.Errorf("PassphraseFile",
			" is given, but unseal is %s; want unseal: passphrase with it", mode)
	case k.UnsealCredential != "" && mode != seal.UnsealCredential:
		return setting.Errorf("UnsealCredential",
			" is given, but unseal is %s; want unseal: systemd-credential with it", mode)
	case k.UnsealCredential != filepath.Base(k.UnsealCredential) && k.UnsealCredential != "":
		return setting.Errorf("UnsealCredential", " is %q, want the name of a credential, without a path",
			k.UnsealCredential)
	}
	return nil
}

// readUnsealSecret reads the secret that opens or seals the keys. fresh is true for a new
// passphrase.
func (k UnsealKeys) readUnsealSecret(
	t *cli.Terminal, dir string, fresh bool,
) (u seal.Unseal, err error) {
	u.Work = t.ScryptWork
	switch u.Mode = seal.UnsealMode(k.Unseal); u.Mode {
	case seal.UnsealCredential:
		u.Secret, err = readCredential(cmp.Or(k.UnsealCredential, defaultCredential))
	case seal.UnsealPassphrase:
		u.Secret, err = unsealPassphrase(t, dir, k.PassphraseFile, fresh)
	}
	return u, err
}

// readCredential reads a credential that systemd gives to a unit. It does not check the file's
// mode: systemd uses an access control list, which looks like access for a group.
func readCredential(name string) (string, error) {
	const hintText = "the unit needs LoadCredential or LoadCredentialEncrypted for it (deploy/systemd " +
		"has the line); outside a unit, set CREDENTIALS_DIRECTORY to the directory that contains it"
	dir := os.Getenv("CREDENTIALS_DIRECTORY")
	if dir == "" {
		return "", usererr.WithHint(fmt.Errorf("credential %s is missing: CREDENTIALS_DIRECTORY is not set",
			name), hintText)
	}
	f, err := os.Open(filepath.Join(dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return "", usererr.WithHint(fmt.Errorf("credential %s is missing: %w", name, err), hintText)
	}
	if err != nil {
		return "", usererr.WithHint(fmt.Errorf("read credential %s: %w", name, err),
			cli.SecretHint(err, filepath.Join(dir, name)))
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, cli.MaxSecretBytes))
	if err != nil {
		return "", fmt.Errorf("read credential %s: %w", name, err)
	}
	return string(b), nil
}

// unsealPassphrase reads or asks for the passphrase of a directory.
func unsealPassphrase(t *cli.Terminal, dir, file string, fresh bool) (pass string, err error) {
	if file != "" {
		pass, err = cli.ReadSecretLine("passphrase file", file)
	} else {
		pass, err = cli.AskPassphrase(t, "passphrase of "+dir, fresh)
	}
	if usageErr := (*usererr.UsageError)(nil); errors.As(err, &usageErr) {
		return "", usererr.Usage(usageErr.Text,
			"name a file of mode 0600 in the configuration, such as passphrase_file: /run/choir/passphrase")
	}
	return pass, err
}

// keyring opens the data key of a daemon's directory once and keeps it for all callers.
type keyring struct {
	t      *cli.Terminal
	keys   UnsealKeys
	notify func(text string) // prints that opening takes a moment
	dir    string
	box    *seal.Box
}

// NewKeyring returns a keyring that opens directories as the configuration says.
func NewKeyring(t *cli.Terminal, keys UnsealKeys) *keyring {
	return &keyring{t: t, keys: keys, notify: func(text string) { fmt.Fprintln(t.Err, text) }}
}

// Open returns the data key that is sealed in dir.
func (k *keyring) Open(dir string) (*seal.Box, error) {
	if k.box != nil && k.dir == dir {
		return k.box, nil
	}
	sealedBy, err := seal.UnsealedBy(dir)
	fresh := errors.Is(err, fs.ErrNotExist)
	if err != nil && !fresh {
		return nil, err
	}
	mode := seal.UnsealMode(k.keys.Unseal)
	if !fresh && (sealedBy == seal.UnsealPassphrase) != (mode == seal.UnsealPassphrase) {
		// before anybody is asked for a secret
		return nil, resealHint(fmt.Errorf("open keys in %s: they are sealed by %s, and the "+
			"configuration says %s: %w", dir, sealedBy, mode, seal.ErrUnseal))
	}
	unseal, err := k.keys.readUnsealSecret(k.t, dir, fresh)
	if err != nil {
		return nil, err
	}
	if mode == seal.UnsealPassphrase {
		k.notify("opening the keys with the passphrase; this takes a moment and 128 MiB")
		defer debug.FreeOSMemory() // gives back the memory of scrypt
	}
	box, err := unseal.Open(dir, rand.Reader)
	if err != nil {
		return nil, resealHint(err)
	}
	k.dir, k.box = dir, box
	return box, nil
}

// resealHint adds a hint to the error of keys that cannot be opened.
func resealHint(err error) error {
	switch {
	case errors.Is(err, seal.ErrUnseal):
		return usererr.WithHint(err,
			"restore unseal in the configuration, or change how the keys are sealed: choir node reseal, "+
				"choir coordinator reseal")
	case errors.Is(err, seal.ErrPassphrase):
		return usererr.WithHint(err,
			"use the passphrase that the keys were sealed with; without it you can only restore a "+
				"node's data from a backup")
	}
	return err
}

// ResealFlags give the old secret of a directory, if the directory and its configuration do not
// have it.
type ResealFlags struct {
	cli.OutputFlag
	OldPassphrase string `name:"old-passphrase-file" help:"File of mode 0600 with the old passphrase in its first line; - is standard input. Without this flag you are asked if there is one." placeholder:"FILE"`
	OldIdentity   string `name:"old-identity" help:"File of mode 0600 with the old age identity, if the keys were sealed with a credential. Default: the credential that the configuration names." placeholder:"FILE"`
}

// ResealHelp is the help of both reseal commands.
const ResealHelp = `Changes how the directory's data key is sealed. First set unseal in the configuration to the new
way; the directory itself shows the old one. Nothing else changes. The daemon may run, and uses the
new way at its next start. The old files are overwritten, but copies of them still open the
directory. If somebody else may know the old secret, make a new directory instead.

`

// Reseal seals the data key of a directory as the configuration says now.
func (r *ResealFlags) Reseal(t *cli.Terminal, dir string, keys UnsealKeys) error {
	dir = filepath.Join(dir, "keys")
	by, err := seal.UnsealedBy(dir)
	if err != nil {
		return usererr.WithHint(err,
			"check the configuration; the daemon makes the directory at its first start")
	}
	from, err := r.oldUnseal(t, dir, by, keys)
	if err != nil {
		return err
	}
	to, err := keys.readUnsealSecret(t, dir, true)
	if err != nil {
		return err
	}
	if from.Mode == seal.UnsealPassphrase || to.Mode == seal.UnsealPassphrase {
		fmt.Fprintln(t.Err, "opening keys with a passphrase takes a moment and 128 MiB")
	}
	if err := seal.Reseal(dir, from, to); err != nil {
		return resealHint(err)
	}
	return r.PrintResult(t, t.Out, map[string]any{"path": dir, "unseal": to.Mode, "before": from.Mode},
		"the keys in %s are now sealed by %s; before, by %s", dir, to.Mode, from.Mode)
}

// oldUnseal reads the secret that opens the directory now.
func (r *ResealFlags) oldUnseal(
	t *cli.Terminal, dir string, by seal.UnsealMode, keys UnsealKeys,
) (u seal.Unseal, err error) {
	switch u.Mode = by; {
	case by == seal.UnsealPassphrase:
		u.Secret, err = unsealPassphrase(t, dir+" until now", r.OldPassphrase, false)
	case r.OldIdentity != "":
		var b []byte
		u.Mode = seal.UnsealCredential
		b, err = cli.ReadSecret("identity", r.OldIdentity)
		u.Secret = string(b)
	case by == seal.UnsealCredential:
		if u.Secret, err = readCredential(cmp.Or(keys.UnsealCredential, defaultCredential)); err != nil {
			err = usererr.WithHint(err, "give the old identity with --old-identity FILE")
		}
	}
	return u, err
}
