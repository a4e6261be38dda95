package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/encoding/canon"
	"choir.example/internal/platform/diskspace"
	"choir.example/internal/platform/osfile"
	"choir.example/internal/platform/shred"
	"choir.example/internal/usererr"
	"choir.example/privacy/seal"
)

// keyFile manages the file that holds the wrapping key, which is the key that encrypts the table's
// index. The file is next to the store, and is encrypted with the node's data key. Callers must
// hold the edit lock.
//
// Every change replaces the file and then overwrites the old file's contents, so that no copy of a
// removed key remains. (Some disks remap writes, and may keep the old blocks for a while.)
//
// The file also holds a spare wrapping key, so that rows can be removed even when the key file
// cannot be written.
//
// The file may contain keys of another store, which may only have been moved away temporarily. Such
// keys are kept until the next time that rows are destroyed.
type keyFile struct {
	path string
	box  *seal.Box
	// keys holds the encryption keys, indexed by the string form of keyName. In the previous file
	// format (layout 2), each import had its own key, indexed by import id.
	keys map[string][]byte
	// outdated is true if the file's version is older than keysOfOrigins.
	outdated    bool
	beforeWrite func() error
}

// keyName identifies a wrapping key.
type keyName struct {
	store      string // random id of the store, so that a recreated store has new key names
	generation uint64 // starts at 1; incremented each time rows are destroyed
}

func (n keyName) String() string { return fmt.Sprintf("%s.%d", n.store, n.generation) }
func (n keyName) next() keyName  { return keyName{n.store, n.generation + 1} }

// Versions of the key file. They also stop old versions of choir from opening a store in a newer
// format: choir reads the key file first, and rejects the store if the version is unknown.
const (
	keysOfLayout2 = 1
	keysOfLayout3 = 3
	keysOfTexts   = 4 // like keysOfLayout3, for a table that stores unhashed text
	keysOfOrigins = 5 // blocks record the origins and times of their rows
)

// openKeyFile reads the key file. If the file is missing or damaged, the error matches
// fs.ErrNotExist or ErrDamaged. In those two cases, openKeyFile also returns a usable keyFile that
// has no keys.
func openKeyFile(path string, box *seal.Box) (*keyFile, error) {
	k := &keyFile{path: path, box: box.Sub("import keys"), keys: map[string][]byte{},
		beforeWrite: func() error { return nil }}
	if err := shred.Sweep(path); err != nil {
		return nil, err
	}
	sealed, err := seal.ReadPrivate(path)
	if errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("the key file is missing: %w; put %s back, or restore a backup", err, path)
	}
	if err != nil {
		return nil, err
	}
	plain, err := k.box.Open([]byte("keys"), sealed)
	if err != nil {
		return k, usererr.WithKind(fmt.Errorf("%s: %w: the key file is damaged, or was encrypted with "+
			"keys other than those in the node's directory", path, err), ErrDamaged)
	}
	return k, k.decode(plain)
}

// openFlipped tries to read a damaged key file by correcting a single-bit error, and reports
// whether it succeeded.
func (k *keyFile) openFlipped() bool {
	sealed, _ := seal.ReadPrivate(k.path)
	plain, ok := openFlipped(k.box, []byte("keys"), sealed)
	return ok && k.decode(plain) == nil
}

// check returns an error if the key file on disk is missing or cannot be decrypted.
func (k *keyFile) check() error {
	sealed, err := seal.ReadPrivate(k.path)
	if err == nil {
		_, err = k.box.Open([]byte("keys"), sealed)
	}
	if errors.Is(err, fs.ErrNotExist) || isCorrupt(err) {
		return damagef("%s: %v", k.path, err)
	}
	return err
}

func (k *keyFile) decode(plain []byte) error {
	r := canon.NewReader(plain)
	v := r.Uint()
	k.outdated = v == keysOfLayout2 || v == keysOfLayout3 || v == keysOfTexts
	if r.Err() == nil && v != keysOfOrigins && !k.outdated {
		return fmt.Errorf("%s: unknown version %d: %s", k.path, v, newerVersionHint)
	}
	for range r.Len(1) {
		id := r.String()
		k.keys[id] = r.Fixed(keyBytes)
	}
	if err := r.Close(); err != nil {
		return fmt.Errorf("%s: %w", k.path, err)
	}
	return nil
}

// keyBytes is the length of an encryption key in bytes.
const keyBytes = 32

// open returns a seal.Box that encrypts and decrypts with the named key. It returns nil if there is
// no such key.
func (k *keyFile) open(name string) (*seal.Box, error) {
	if key, ok := k.keys[name]; ok {
		return k.box.Under(key)
	}
	return nil, nil
}

// hasLater reports whether the file holds a wrapping key that is newer than the given key and
// belongs to the same store.
func (k *keyFile) hasLater(than keyName) bool {
	for name := range k.keys {
		store, generation, _ := strings.Cut(name, ".")
		if n, _ := strconv.ParseUint(generation, 10, 64); store == than.store &&
			n > than.generation {
			return true
		}
	}
	return false
}

// add creates the named wrapping key and writes it to the key file. It also creates a spare key.
// keyFile.renew uses the spare key if rows must be destroyed while the disk is full.
func (k *keyFile) add(name keyName) error {
	keys := maps.Clone(k.keys)
	keys[name.String()], keys[name.next().String()] = k.box.NewKey(), k.box.NewKey()
	return k.write(keys)
}

// renew creates a new wrapping key for a commit that destroys rows. If the disk is too full to
// write the key file, renew uses the spare key that is already in the file. A new key is safer than
// the spare key for two reasons. Older copies of the key file contain the spare key, and an
// interrupted commit may already have encrypted pages with it.
func (k *keyFile) renew(name keyName) error {
	keys := maps.Clone(k.keys)
	keys[name.String()] = k.box.NewKey()
	err := k.write(keys)
	switch asBefore := errors.Is(err, errKeysUnchanged); {
	case asBefore && diskspace.IsFull(err) && k.keys[name.String()] != nil:
		return nil
	// k.write failed, but it may already have replaced the key file. Discard the spare key, because
	// it may no longer be on disk.
	case err != nil && !asBefore:
		delete(k.keys, name.String())
	}
	return err
}

// finish completes the cryptographic erasure of removed rows. It destroys all keys except the
// current wrapping key, and creates a new spare key. It does nothing if the previous wrapping key
// has already been destroyed.
func (k *keyFile) finish(current keyName) error {
	if k.keys[keyName{current.store, current.generation - 1}.String()] == nil {
		return nil
	}
	return k.write(map[string][]byte{current.String(): k.keys[current.String()],
		current.next().String(): k.box.NewKey()})
}

// upgrade writes the key file in the current version. Older versions of choir, which would take the
// new blocks for damage, then refuse to open the store.
func (k *keyFile) upgrade() error { return k.write(k.keys) }

// newPath returns the temporary path at which a new key file is written. If a crash leaves a file
// there, Open overwrites and deletes it, so that no copy of a destroyed key can survive.
func (k *keyFile) newPath() string { return k.path + ".new" }

// errKeysUnchanged marks an error from keyFile.write that occurred before the file was replaced.
// The old key file is then still in place.
var errKeysUnchanged = errors.New("the key file was not written")

// write replaces the key file with a new file that holds the given keys, and then overwrites the
// contents of the old file.
func (k *keyFile) write(keys map[string][]byte) error {
	var w canon.Writer
	w.Uint(keysOfOrigins)
	w.Uint(uint64(len(keys)))
	for _, id := range slices.Sorted(maps.Keys(keys)) {
		w.String(id)
		w.Fixed(keys[id])
	}
	before, err := shred.Hold(k.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if before != nil {
		defer before.Release()
	}
	if err := k.replace(k.box.Seal([]byte("keys"), w.Buf)); err != nil {
		return errors.Join(usererr.WithKind(DiskError(err), errKeysUnchanged),
			shred.File(k.newPath()))
	}
	if err := osfile.SyncDir(filepath.Dir(k.path)); err != nil {
		return DiskError(err)
	}
	k.keys = keys
	k.outdated = false
	if before == nil {
		return nil
	}
	return DiskError(before.Overwrite())
}

func (k *keyFile) replace(body []byte) error {
	f, err := osfile.OpenFile(k.newPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = f.Write(body)
	if err := errors.Join(err, f.Sync(), f.Close(), k.beforeWrite()); err != nil {
		return err
	}
	return osfile.Rename(k.newPath(), k.path)
}
