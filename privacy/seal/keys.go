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

// ErrUnseal means that a data key is sealed in another mode than the one used to open it. Reseal
// changes the mode.
var ErrUnseal = errors.New("the data key is sealed in another way")

// ErrPassphrase means that a passphrase does not open a data key.
var ErrPassphrase = errors.New("the passphrase is wrong, or the file is damaged")

// ErrKeyLost means that a directory contains data sealed under a missing data key.
var ErrKeyLost = errors.New("is missing")

// UnsealMode says how a directory's data key is protected.
type UnsealMode string

// Modes of protection. With a file, the machine can restart without help; this protects a discarded
// disk whose key is stored elsewhere, but not a stolen machine. A credential is an identity kept by
// something else, such as systemd with a TPM. A passphrase is needed at each start.
const (
	UnsealFile       UnsealMode = "file"
	UnsealCredential UnsealMode = "systemd-credential"
	UnsealPassphrase UnsealMode = "passphrase"
)

// UnsealModes lists all modes.
func UnsealModes() []UnsealMode {
	return []UnsealMode{UnsealFile, UnsealCredential, UnsealPassphrase}
}

// Unseal opens data keys in one mode.
type Unseal struct {
	Mode UnsealMode
	// the text of an age identity, or a passphrase; empty for a file, which is in the directory
	Secret string
	// for new passphrases: the binary logarithm of scrypt's rounds, for tests; 0 for 17
	Work int
}

// unsealWorkFactor is the work factor of a passphrase: 2^17 scrypt rounds take 128 MiB and less
// than a second at each start, which even a small machine can afford. (OWASP's cheat sheet on
// storing passwords recommends it.)
const unsealWorkFactor = 17

// maxUnsealWorkFactor is the largest work factor that a file may require of its reader: 1 GiB.
const maxUnsealWorkFactor = 20

// OpenKeys opens the data key of a directory in the mode UnsealFile, or creates one.
func OpenKeys(dir string, rand io.Reader) (*Box, error) {
	return Unseal{Mode: UnsealFile}.Open(dir, rand)
}

// KeyLost returns ErrKeyLost if the data key in the directory keys is missing although dir contains
// files sealed under it. files are patterns for fs.Glob in dir. A new key could not open these
// files, and would hide that they are lost.
func KeyLost(keys, dir string, files ...string) error {
	path := filepath.Join(keys, "data.key")
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return nil // opening it will report any problem
	}
	for _, pattern := range files {
		found, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			return err
		}
		if len(found) > 0 {
			return fmt.Errorf("open keys: %s %w, and without it nobody can read %s", path, ErrKeyLost,
				filepath.Join(dir, found[0]))
		}
	}
	return nil
}

// Open opens the data key of a directory, or creates one. data.key contains the key, encrypted by
// age. With UnsealFile, unseal.key contains the identity that opens it. Both files have mode 0600.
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

// ageLock contains what encrypts and decrypts a data key.
type ageLock struct {
	to age.Recipient
	by age.Identity
}

// lock prepares both. With UnsealFile it creates the identity if there is no data key yet.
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
				fmt.Errorf("open keys: the credential holds no age identity: want one line that begins with AGE-SECRET-KEY-1")
		}
		return ageLock{id.Recipient(), id}, nil
	case UnsealPassphrase:
		return u.passphraseLock()
	}
	return ageLock{}, fmt.Errorf("open keys: mode %q, want one of %q", u.Mode, UnsealModes())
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

// unwrap opens a data key, or explains why this is not possible.
func (u Unseal) unwrap(dir string, wrapped []byte, by age.Identity) ([]byte, error) {
	path, unseal := filepath.Join(dir, "data.key"), filepath.Join(dir, "unseal.key")
	if under := usesPassphrase(wrapped); under != (u.Mode == UnsealPassphrase) {
		if under {
			return nil, fmt.Errorf("open %s: it is sealed under a passphrase, not by %s: %w",
				path, u.Mode, ErrUnseal)
		}
		if usesIdentity(wrapped) {
			return nil, fmt.Errorf("open %s: it is sealed to an age identity, not under a passphrase: %w",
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
			return nil, fmt.Errorf("open %s: it is sealed to %s, not to the credential: %w",
				path, unseal, ErrUnseal)
		}
		return nil, fmt.Errorf("open %s: %w: the credential does not unwrap it; give the identity that it was sealed to: %w", path, ErrSealed, err)
	case u.Mode == UnsealFile:
		return nil, fmt.Errorf("open %s: %w: %s does not unwrap it; put back the pair of files that were made together: %w", path, ErrSealed, unseal, err)
	}
	return nil, fmt.Errorf("open %s: %w: it is damaged: %w", path, ErrSealed, err)
}

// usesPassphrase and usesIdentity detect what opens a file by the first line of age's header.
func usesPassphrase(wrapped []byte) bool {
	return bytes.HasPrefix(wrapped, []byte(ageIntro+"-> scrypt "))
}
func usesIdentity(wrapped []byte) bool {
	return bytes.HasPrefix(wrapped, []byte(ageIntro+"-> X25519 "))
}

const ageIntro = "age-encryption.org/v1\n"

// UnsealedBy returns the mode of a directory's data key: a passphrase, a file beside it or, if
// there is no such file, a credential. The error is fs.ErrNotExist if there is no data key yet.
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

// Reseal changes the mode of a directory's data key. The key itself stays the same, so processes
// that have it open continue to work, and copies of the old files can still open the directory. The
// new data.key replaces the old one atomically. The old one, and an unseal.key that is no longer
// needed, are overwritten in place.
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

// resealLock is lock for a directory whose data key is sealed in another mode. With UnsealFile it
// creates the identity if it is missing. An existing one comes from an interrupted Reseal and is
// used.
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

// openUnseal reads the identity, or creates one if there is no data key yet.
func openUnseal(path, data string) (*age.X25519Identity, error) {
	id, err := readUnseal(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return id, err
	}
	if wrapped, err := ReadPrivate(data); err == nil {
		if usesPassphrase(wrapped) {
			return nil, fmt.Errorf("open %s: it is sealed under a passphrase, not by %s: %w",
				data, UnsealFile, ErrUnseal)
		}
		return nil, fmt.Errorf("open keys: %s is missing, and %s cannot be opened without it; put it back", path, data)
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
		return nil, fmt.Errorf("read %s: it holds no age identity; restore it from its copy: %w",
			path, err)
	}
	return id, nil
}

func makeUnseal(path string) (*age.X25519Identity, error) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, fmt.Errorf("make %s: %w", path, err)
	}
	return id, WriteFile(path, []byte(id.String()+"\n"))
}

// parseIdentity reads a file with one identity, as written by age-keygen.
func parseIdentity(text []byte) (*age.X25519Identity, error) {
	ids, err := age.ParseIdentities(bytes.NewReader(text))
	if err != nil || len(ids) != 1 {
		// the library's error may contain a line of the file, which is secret
		return nil, errors.New("want one age identity")
	}
	id, ok := ids[0].(*age.X25519Identity)
	if !ok {
		return nil, errors.New("want an X25519 identity")
	}
	return id, nil
}

func newDataKey(path string, to age.Recipient, rand io.Reader) (*Box, error) {
	key := make([]byte, chacha20poly1305.KeySize)
	if _, err := io.ReadFull(rand, key); err != nil {
		return nil, fmt.Errorf("make data key: %w", err)
	}
	wrapped, err := wrap(key, to)
	if err != nil {
		return nil, fmt.Errorf("wrap data key: %w", err)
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

// unwrap decrypts what wrap made.
func unwrap(wrapped []byte, by age.Identity) ([]byte, error) {
	r, err := age.Decrypt(bytes.NewReader(wrapped), by)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}
