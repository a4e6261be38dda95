package seal

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"

	"filippo.io/age"
	"golang.org/x/crypto/chacha20poly1305"
)

// ErrUnseal is returned if a data key is protected with a different UnsealMode than the one used to
// open it. Reseal changes the mode.
var ErrUnseal = errors.New("the data key is protected with a different unseal mode")

// ErrPassphrase is returned if a passphrase does not decrypt a data key.
var ErrPassphrase = errors.New("the passphrase is wrong, or the file is damaged")

// ErrKeyLost is returned if a directory contains encrypted data, but the key that decrypts the data
// is missing. The error's text is a sentence fragment, which is printed after the path of the key
// file.
var ErrKeyLost = errors.New("is missing")

// UnsealMode selects how a directory's data key is protected. The data key encrypts the data that
// is stored in the directory.
type UnsealMode string

// The ways to protect a data key, the key that encrypts a directory's data:
//
//   - With UnsealFile, a key file decrypts the data key, so the machine can restart unattended.
//     This protects a discarded disk if the key file is stored elsewhere, but does not protect a
//     stolen machine.
//   - With UnsealCredential, another system, such as systemd with a TPM, provides the private key
//     (in the age format) that decrypts the data key.
//   - With UnsealPassphrase, a passphrase is required at each start.
const (
	UnsealFile       UnsealMode = "file"
	UnsealCredential UnsealMode = "systemd-credential"
	UnsealPassphrase UnsealMode = "passphrase"
)

// unsealModes lists all modes.
func unsealModes() []UnsealMode {
	return []UnsealMode{UnsealFile, UnsealCredential, UnsealPassphrase}
}

// Unseal holds the mode and the secret with which data keys are unlocked.
type Unseal struct {
	Mode UnsealMode
	// Secret is a private key in the age encryption format for UnsealCredential, or the passphrase
	// for UnsealPassphrase. It is empty for UnsealFile, which reads a key file in the directory.
	Secret string
	// Work is the scrypt work factor (log2 of N) for new passphrases. 0 means 17; other values are
	// for tests.
	Work int
}

// unsealWorkFactor is the scrypt work factor for a data key's passphrase, as recommended by the
// OWASP Password Storage Cheat Sheet. N = 2^17 takes 128 MiB and less than a second at each start,
// which even a small machine can afford.
const unsealWorkFactor = 17

// maxUnsealWorkFactor is the largest scrypt work factor that is accepted from a key file. With this
// factor, scrypt needs 1 GiB of memory.
const maxUnsealWorkFactor = 20

// OpenKeys unlocks the data key of a directory with the mode UnsealFile, creating the key if there
// is none.
func OpenKeys(dir string, rand io.Reader) (*Box, error) {
	return Unseal{Mode: UnsealFile}.Open(dir, rand)
}

// KeyLost returns an error that wraps ErrKeyLost if a directory has encrypted files but data.key
// does not exist. Without this check, a new key would silently replace the lost one, although it
// could not decrypt the files.
//
// `keys` is the directory that should contain data.key, and `dir` is the data directory. `files`
// holds fs.Glob patterns for the encrypted files in `dir`.
func KeyLost(keys, dir string, files ...string) error {
	path := filepath.Join(keys, "data.key")
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		// The key file exists, or Lstat failed for another reason. Any such problem is reported
		// later, when the key is opened.
		return nil
	}
	for _, pattern := range files {
		found, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return err
		}
		if len(found) > 0 {
			return fmt.Errorf("open keys: %s %w, and %s cannot be decrypted without it", path, ErrKeyLost,
				filepath.Join(dir, found[0]))
		}
	}
	return nil
}

// Open unlocks the key that encrypts a directory's data, and returns a Box that uses it. It creates
// the key if there is none. The key is stored in the file data.key, encrypted in the age format.
// With UnsealFile, the file unseal.key contains the private key that decrypts data.key. Both files
// have mode 0600.
func (u Unseal) Open(dir string, rand io.Reader) (*Box, error) {
	if err := osfile.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("open keys: %w", err)
	}
	path := filepath.Join(dir, "data.key")
	err := errors.Join(shred.Sweep(path), shred.Sweep(filepath.Join(dir, "unseal.key")))
	if err != nil {
		return nil, fmt.Errorf("open keys: %w", err)
	}
	lock, err := u.lock(dir)
	if err != nil {
		return nil, err
	}
	wrapped, err := ReadPrivate(path)
	if errors.Is(err, fs.ErrNotExist) {
		return newDataKey(path, lock.to, rand)
	}
	if err != nil {
		return nil, fmt.Errorf("open keys: %w", err)
	}
	key, err := u.unwrap(dir, wrapped, lock.by)
	if err != nil {
		return nil, err
	}
	box, err := newBox(key, rand)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return box, nil
}

// ageLock holds the keys that encrypt and decrypt the file data.key. The age encryption library
// calls the encryption key a recipient, and the decryption key an identity.
type ageLock struct {
	to age.Recipient
	by age.Identity
}

// lock returns the keys that encrypt and decrypt a directory's data.key file in the mode u.Mode.
// With UnsealFile, it creates the key file unseal.key if neither file exists yet.
func (u Unseal) lock(dir string) (ageLock, error) {
	switch u.Mode {
	case UnsealFile:
		id, err := openUnseal(filepath.Join(dir, "unseal.key"), filepath.Join(dir, "data.key"))
		if err != nil {
			return ageLock{}, err
		}
		return ageLock{id.Recipient(), id}, nil
	case UnsealCredential:
		id, err := parseIdentity([]byte(u.Secret))
		if err != nil {
			return ageLock{},
				fmt.Errorf("open keys: the credential contains no age identity; expected one line that " +
					"starts with AGE-SECRET-KEY-1")
		}
		return ageLock{id.Recipient(), id}, nil
	case UnsealPassphrase:
		return u.passphraseLock()
	}
	return ageLock{}, fmt.Errorf("open keys: unknown unseal mode %q; expected one of %q",
		u.Mode, unsealModes())
}

func (u Unseal) passphraseLock() (ageLock, error) {
	to, err := age.NewScryptRecipient(u.Secret)
	if err != nil {
		return ageLock{}, fmt.Errorf("open keys: %w", err)
	}
	to.SetWorkFactor(cmp.Or(u.Work, unsealWorkFactor))
	by, err := age.NewScryptIdentity(u.Secret)
	if err != nil {
		return ageLock{}, fmt.Errorf("open keys: %w", err)
	}
	by.SetMaxWorkFactor(maxUnsealWorkFactor)
	return ageLock{to, by}, nil
}

// unwrap decrypts a data key. On failure, the error explains the likely cause.
func (u Unseal) unwrap(dir string, wrapped []byte, by age.Identity) ([]byte, error) {
	path, unseal := filepath.Join(dir, "data.key"), filepath.Join(dir, "unseal.key")
	if under := usesPassphrase(wrapped); under != (u.Mode == UnsealPassphrase) {
		if under {
			return nil, fmt.Errorf("open %s: the key is encrypted with a passphrase, but the unseal mode "+
				"is %s: %w",
				path, u.Mode, ErrUnseal)
		}
		if usesIdentity(wrapped) {
			return nil, fmt.Errorf("open %s: the key is encrypted to an age identity, not with a "+
				"passphrase: %w",
				path, ErrUnseal)
		}
	}
	key, err := unwrap(wrapped, by)
	if err == nil {
		return key, nil
	}
	_, noMatch := errors.AsType[*age.NoIdentityMatchError](err)
	switch {
	case u.Mode == UnsealPassphrase && noMatch:
		return nil, fmt.Errorf("open %s: %w", path, ErrPassphrase)
	case u.Mode == UnsealCredential && noMatch:
		if _, err := os.Stat(unseal); err == nil {
			return nil, fmt.Errorf("open %s: the key is encrypted to %s, not to the credential: %w",
				path, unseal, ErrUnseal)
		}
		return nil, fmt.Errorf("open %s: %w: the credential does not decrypt the key; provide the age "+
			"identity that the key was encrypted to: %w", path, ErrSealed, err)
	case u.Mode == UnsealFile:
		return nil, fmt.Errorf("open %s: %w: %s does not decrypt the key; restore the matching pair of "+
			"these two files: %w", path, ErrSealed, unseal, err)
	}
	return nil, fmt.Errorf("open %s: %w: the file is damaged: %w", path, ErrSealed, err)
}

// usesPassphrase and usesIdentity report whether a file in the age format was encrypted with a
// passphrase or to a public key. They look only at the start of the file's header.
func usesPassphrase(wrapped []byte) bool {
	return bytes.HasPrefix(wrapped, []byte(ageIntro+"-> scrypt "))
}
func usesIdentity(wrapped []byte) bool {
	return bytes.HasPrefix(wrapped, []byte(ageIntro+"-> X25519 "))
}

const ageIntro = "age-encryption.org/v1\n"

// UnsealedBy detects the mode that protects a directory's data key. If the key is not encrypted
// with a passphrase, the mode is UnsealFile if unseal.key exists, and UnsealCredential otherwise.
// The error wraps fs.ErrNotExist if there is no data key yet.
func UnsealedBy(dir string) (UnsealMode, error) {
	wrapped, err := ReadPrivate(filepath.Join(dir, "data.key"))
	if err != nil {
		return "", fmt.Errorf("open keys: %w", err)
	}
	if usesPassphrase(wrapped) {
		return UnsealPassphrase, nil
	}
	if _, err := os.Stat(filepath.Join(dir, "unseal.key")); err == nil {
		return UnsealFile, nil
	}
	return UnsealCredential, nil
}

// Reseal changes the mode that protects a directory's data key. The key itself stays the same, so
// running processes continue to work, and copies of the old key files can still decrypt the
// directory. The new data.key replaces the old one atomically. The old data.key, and an unseal.key
// that is no longer needed, are overwritten in place.
func Reseal(dir string, from, to Unseal) error {
	path, unseal := filepath.Join(dir, "data.key"), filepath.Join(dir, "unseal.key")
	wrapped, err := ReadPrivate(path)
	if err != nil {
		return fmt.Errorf("reseal: %w", err)
	}
	old, err := from.lock(dir)
	if err != nil {
		return err
	}
	key, err := from.unwrap(dir, wrapped, old.by)
	if err != nil {
		return err
	}
	next, err := to.resealLock(unseal)
	if err != nil {
		return err
	}
	if wrapped, err = wrap(key, next.to); err != nil {
		return fmt.Errorf("reseal %s: %w", path, err)
	}
	if err := replaceFile(path, wrapped); err != nil {
		return err
	}
	if to.Mode == UnsealFile {
		return nil
	}
	return shred.File(unseal)
}

// resealLock returns the keys that will encrypt and decrypt data.key after Reseal has switched to
// the mode u.Mode. In the mode UnsealFile, it creates a key file at the path `unseal`, or reuses
// one that an interrupted Reseal left there. Unlike Unseal.lock, it creates this file even if
// data.key already exists.
func (u Unseal) resealLock(unseal string) (ageLock, error) {
	if u.Mode != UnsealFile {
		return u.lock(filepath.Dir(unseal))
	}
	id, err := readUnseal(unseal)
	if errors.Is(err, fs.ErrNotExist) {
		id, err = makeUnseal(unseal)
	}
	if err != nil {
		return ageLock{}, err
	}
	return ageLock{id.Recipient(), id}, nil
}

// openUnseal reads the private key that decrypts the data key. `path` is the private key's file,
// and `data` is the data key's file. If neither file exists yet, openUnseal creates a new private
// key.
func openUnseal(path, data string) (*age.X25519Identity, error) {
	id, err := readUnseal(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return id, err
	}
	if wrapped, err := ReadPrivate(data); err == nil {
		if usesPassphrase(wrapped) {
			return nil, fmt.Errorf("open %s: the key is encrypted with a passphrase, but the unseal mode "+
				"is %s: %w",
				data, UnsealFile, ErrUnseal)
		}
		return nil, fmt.Errorf("open keys: %s is missing, and %s cannot be decrypted without it; "+
			"restore the missing file", path, data)
	}
	return makeUnseal(path)
}

func readUnseal(path string) (*age.X25519Identity, error) {
	text, err := ReadPrivate(path)
	if err != nil {
		return nil, fmt.Errorf("open keys: %w", err)
	}
	id, err := parseIdentity(text)
	if err != nil {
		return nil, fmt.Errorf("read %s: the file contains no age identity; restore it from a copy: %w",
			path, err)
	}
	return id, nil
}

func makeUnseal(path string) (*age.X25519Identity, error) {
	//lint:ignore SA1019 stored keys and the protocol use X25519
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", path, err)
	}
	return id, WriteFile(path, []byte(id.String()+"\n"))
}

// parseIdentity parses a file that contains exactly one private key, as written by the age-keygen
// tool.
func parseIdentity(text []byte) (*age.X25519Identity, error) {
	ids, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil || len(ids) != 1 {
		// Discard the library's error, because it may quote a line of the secret file.
		return nil, errors.New("expected exactly one age identity")
	}
	id, ok := ids[0].(*age.X25519Identity)
	if !ok {
		return nil, errors.New("expected an X25519 identity")
	}
	return id, nil
}

func newDataKey(path string, to age.Recipient, rand io.Reader) (*Box, error) {
	key := make([]byte, chacha20poly1305.KeySize)
	if _, err := io.ReadFull(rand, key); err != nil {
		return nil, fmt.Errorf("generate data key: %w", err)
	}
	wrapped, err := wrap(key, to)
	if err != nil {
		return nil, fmt.Errorf("encrypt data key: %w", err)
	}
	if err := WriteFile(path, wrapped); err != nil {
		return nil, err
	}
	return newBox(key, rand)
}

// wrap encrypts a key, or another short secret, to one recipient.
func wrap(secret []byte, to age.Recipient) ([]byte, error) {
	var out bytes.Buffer
	w, err := age.Encrypt(&out, to)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(secret); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// unwrap decrypts the result of wrap.
func unwrap(wrapped []byte, by age.Identity) ([]byte, error) {
	r, err := age.Decrypt(bytes.NewReader(wrapped), by)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
