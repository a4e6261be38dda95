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

// UnsealKeys holds the settings that determine how a daemon decrypts (unseals) the cryptographic
// keys in its directory.
type UnsealKeys struct {
	// how the keys in the data directory (dir) are decrypted at startup: "file",
	// "systemd-credential" or "passphrase". After a change, run "choir node reseal" or "choir
	// coordinator reseal"; see docs/how-to/run-a-federation.md#protect-keys-on-disk
	Unseal string `yaml:"unseal"`
	// a file (mode 0600) whose first line is the passphrase, if unseal is "passphrase"; default:
	// prompt on the terminal
	PassphraseFile string `yaml:"passphrase_file"`
	// the name of the credential that the systemd unit loads, if unseal is "systemd-credential";
	// default: choir-unseal
	UnsealCredential string `yaml:"unseal_credential"`
}

// DefaultUnseal is the default configuration, which decrypts a directory's keys with a key file
// stored next to them.
var DefaultUnseal = UnsealKeys{Unseal: string(seal.UnsealFile)}

// defaultCredential is the default name of the systemd credential that decrypts the keys. The unit
// files in deploy/systemd use this name.
const defaultCredential = "choir-unseal"

// Check returns a setting.Error for the first setting that has an invalid value.
func (k UnsealKeys) Check() error {
	switch mode := seal.UnsealMode(k.Unseal); {
	case mode != seal.UnsealFile && mode != seal.UnsealCredential && mode != seal.UnsealPassphrase:
		return setting.Errorf("Unseal", " is %q; expected file, systemd-credential or passphrase",
			k.Unseal)
	case k.PassphraseFile != "" && mode != seal.UnsealPassphrase:
		return setting.Errorf("PassphraseFile",
			" is set, but unseal is %s; this key requires unseal: passphrase", mode)
	case k.UnsealCredential != "" && mode != seal.UnsealCredential:
		return setting.Errorf("UnsealCredential",
			" is set, but unseal is %s; this key requires unseal: systemd-credential", mode)
	case k.UnsealCredential != filepath.Base(k.UnsealCredential) && k.UnsealCredential != "":
		return setting.Errorf("UnsealCredential", " is %q; expected a credential name, not a path",
			k.UnsealCredential)
	}
	return nil
}

// readUnsealSecret reads the secret that encrypts and decrypts the keys in dir. `fresh` is true if
// the user is choosing a new passphrase.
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

// readCredential reads a credential that systemd passes to a unit. It does not check the file's
// mode, because systemd grants access with an access control list, which shows up as group
// permissions.
func readCredential(name string) (string, error) {
	const hintText = "add LoadCredential or LoadCredentialEncrypted to the systemd unit (see " +
		"deploy/systemd); outside a unit, set CREDENTIALS_DIRECTORY to the directory that contains the " +
		"credential"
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

// unsealPassphrase reads a directory's passphrase from the given file. If the file name is "", it
// prompts for the passphrase.
func unsealPassphrase(t *cli.Terminal, dir, file string, fresh bool) (pass string, err error) {
	if file != "" {
		pass, err = cli.ReadSecretLine("passphrase file", file)
	} else {
		pass, err = cli.AskPassphrase(t, "passphrase for "+dir, fresh)
	}
	if usageErr := (*usererr.UsageError)(nil); errors.As(err, &usageErr) {
		return "", usererr.Usage(usageErr.Text,
			"put the passphrase in a file with mode 0600, and set the path in the configuration, for "+
				"example passphrase_file: /run/choir/passphrase")
	}
	return pass, err
}

// keyring unseals the data key of a daemon's directory once and caches it for all callers.
type keyring struct {
	t      *cli.Terminal
	keys   UnsealKeys
	notify func(text string) // prints a notice that unsealing is slow
	dir    string
	box    *seal.Box
}

// NewKeyring returns a keyring that unseals directories with the configured method.
func NewKeyring(t *cli.Terminal, keys UnsealKeys) *keyring {
	return &keyring{t: t, keys: keys, notify: func(text string) { fmt.Fprintln(t.Err, text) }}
}

// Open returns the data key that is sealed in dir.
func (k *keyring) Open(dir string) (*seal.Box, error) {
	if k.box != nil && k.dir == dir {
		return k.box, nil
	}
	if err := MakePrivate(k.t, dir); err != nil {
		return nil, err
	}
	sealedBy, err := seal.UnsealedBy(dir)
	fresh := errors.Is(err, fs.ErrNotExist)
	if err != nil && !fresh {
		return nil, err
	}
	mode := seal.UnsealMode(k.keys.Unseal)
	if !fresh && (sealedBy == seal.UnsealPassphrase) != (mode == seal.UnsealPassphrase) {
		// The keys were encrypted with a passphrase but the configuration does not use one, or the
		// reverse. Report this now, rather than prompt for a secret that cannot work.
		return nil, resealHint(fmt.Errorf("open keys in %s: the keys were encrypted with \"unseal: "+
			"%s\", but the configuration has \"unseal: %s\": %w", dir, sealedBy, mode, seal.ErrUnseal))
	}
	unseal, err := k.keys.readUnsealSecret(k.t, dir, fresh)
	if err != nil {
		return nil, err
	}
	if mode == seal.UnsealPassphrase {
		k.notify("decrypting the keys with the passphrase; this takes a moment and 128 MiB of memory")
		// Deriving the key from the passphrase (scrypt) uses a lot of memory. Return it to the
		// operating system afterwards.
		defer debug.FreeOSMemory()
	}
	box, err := unseal.Open(dir, rand.Reader)
	if err != nil {
		return nil, resealHint(err)
	}
	k.dir, k.box = dir, box
	return box, nil
}

// resealHint adds a hint to an error from unsealing the keys.
func resealHint(err error) error {
	switch {
	case errors.Is(err, seal.ErrUnseal):
		return usererr.WithHint(err,
			"restore the previous value of unseal in the configuration, or re-encrypt the keys with choir "+
				"node reseal or choir coordinator reseal")
	case errors.Is(err, seal.ErrPassphrase):
		return usererr.WithHint(err,
			"use the passphrase that the keys were encrypted with; if it is lost, the only option is to "+
				"restore the node's data from a backup")
	}
	return err
}

// ResealFlags are the flags of the reseal commands. They supply the old secret if it is not
// available from the directory or the configuration.
type ResealFlags struct {
	cli.OutputFlag
	OldPassphrase string `name:"old-passphrase-file" help:"File (mode 0600) whose first line is the old passphrase, or - for standard input. Without this flag, choir prompts for the old passphrase if one is needed." placeholder:"FILE"`
	OldIdentity   string `name:"old-identity" help:"File (mode 0600) with the old age identity, if the keys were encrypted with a systemd credential. Default: the credential named in the configuration." placeholder:"FILE"`
}

// ResealHelp is the help text of `choir node reseal` and `choir coordinator reseal`.
const ResealHelp = `Changes how the directory's data key is encrypted. First set unseal in the configuration to the new
method; the old method is detected from the directory. Nothing else changes. The daemon can keep
running, and uses the new method at its next start. The old key files are overwritten, but existing
copies of them can still decrypt the directory. If someone else may know the old secret, create a
new directory instead.

`

// Reseal re-encrypts a directory's data key with the unseal method that is now configured.
func (r *ResealFlags) Reseal(t *cli.Terminal, dir string, keys UnsealKeys) error {
	dir = filepath.Join(dir, "keys")
	by, err := seal.UnsealedBy(dir)
	if err != nil {
		return usererr.WithHint(err,
			"check dir in the configuration; the daemon creates the directory when it first starts")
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
		fmt.Fprintln(t.Err, "using a passphrase takes a moment and 128 MiB of memory")
	}
	if err := seal.Reseal(dir, from, to); err != nil {
		return resealHint(err)
	}
	return r.PrintResult(t, t.Out, map[string]any{"path": dir, "unseal": to.Mode, "before": from.Mode},
		"re-encrypted the keys in %s for unseal: %s (was %s)", dir, to.Mode, from.Mode)
}

// oldUnseal reads the secret that the directory is currently sealed with.
func (r *ResealFlags) oldUnseal(
	t *cli.Terminal, dir string, by seal.UnsealMode, keys UnsealKeys,
) (u seal.Unseal, err error) {
	switch u.Mode = by; {
	case by == seal.UnsealPassphrase:
		u.Secret, err = unsealPassphrase(t, dir+" (the old passphrase)", r.OldPassphrase, false)
	case r.OldIdentity != "":
		var b []byte
		u.Mode = seal.UnsealCredential
		b, err = cli.ReadSecret("identity", r.OldIdentity)
		u.Secret = string(b)
	case by == seal.UnsealCredential:
		if u.Secret, err = readCredential(cmp.Or(keys.UnsealCredential, defaultCredential)); err != nil {
			err = usererr.WithHint(err, "pass the old identity with --old-identity FILE")
		}
	}
	return u, err
}
