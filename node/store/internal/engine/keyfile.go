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

// keyFile holds the wrapping key in a file beside the store, sealed under the node's data key.
// Every change writes a new file and then overwrites the old one in place, so that a removed key
// exists nowhere. (Some disks write to other blocks than asked, and may keep the old ones for a
// while.) Its user holds the edit lock.
//
// The file also has a spare wrapping key, so that rows can be removed while it cannot be written.
// Until the next destruction it keeps keys that it does not know: their store may only have been
// put away.
type keyFile struct {
	path        string
	box         *seal.Box
	keys        map[string][]byte // by name; in layout 2, by the id of an import
	texts       bool              // it has the version keysOfTexts
	beforeWrite func() error
}

// keyName names a wrapping key.
type keyName struct {
	store      string // random, so that a recreated store has other names
	generation uint64 // counts destructions, from 1
}

func (n keyName) String() string { return fmt.Sprintf("%s.%d", n.store, n.generation) }
func (n keyName) next() keyName  { return keyName{n.store, n.generation + 1} }

// Versions of the file of keys. Programs that know only layout 2 read this file first, and refuse
// the store at an unknown version.
const (
	keysOfLayout2 = 1
	keysOfLayout3 = 3
	keysOfTexts   = 4 // layout 3, of a table that keeps texts
)

// openKeyFile reads the keys. If the error is fs.ErrNotExist or ErrDamaged, it returns an empty
// keyFile that can be used.
func openKeyFile(path string, box *seal.Box) (*keyFile, error) {
	k := &keyFile{path: path, box: box.Sub("import keys"), keys: map[string][]byte{},
		beforeWrite: func() error { return nil }}
	if err := shred.Sweep(path); err != nil {
		return nil, err
	}
	sealed, err := seal.ReadPrivate(path)
	if errors.Is(err, fs.ErrNotExist) {
		return k, fmt.Errorf("the keys of its imports are missing: %w; "+
			"put %s back, or restore a backup", err, path)
	}
	if err != nil {
		return nil, err
	}
	plain, err := k.box.Open([]byte("keys"), sealed)
	if err != nil {
		return k, usererr.WithKind(fmt.Errorf("%s: %w: it is damaged, or was sealed under other "+
			"keys than those beside it", path, err), ErrDamaged)
	}
	return k, k.decode(plain)
}

// openFlipped reads a file that openKeyFile has found damaged, and reports whether it could.
func (k *keyFile) openFlipped() bool {
	sealed, _ := seal.ReadPrivate(k.path)
	plain, ok := openFlipped(k.box, []byte("keys"), sealed)
	return ok && k.decode(plain) == nil
}

// check returns an error if the file is not the one that was read or written last.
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
	k.texts = v == keysOfTexts
	if r.Err() == nil && v != keysOfLayout2 && v != keysOfLayout3 && !k.texts {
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

// keyBytes is the length of a key.
const keyBytes = 32

// open returns the box of a key, nil if there is no such key.
func (k *keyFile) open(name string) (*seal.Box, error) {
	if key, ok := k.keys[name]; ok {
		return k.box.Under(key)
	}
	return nil, nil
}

// hasLater reports whether the file has a successor of a wrapping key.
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

// add makes a wrapping key and a spare one for its successor.
func (k *keyFile) add(name keyName) error {
	keys := maps.Clone(k.keys)
	keys[name.String()], keys[name.next().String()] = k.box.NewKey(), k.box.NewKey()
	return k.write(keys)
}

// renew makes the wrapping key for a destruction. It uses the spare key only on a full disk: older
// copies of the file have that key, and an interrupted destruction may have sealed pages with it.
func (k *keyFile) renew(name keyName) error {
	keys := maps.Clone(k.keys)
	keys[name.String()] = k.box.NewKey()
	err := k.write(keys)
	switch asBefore := errors.Is(err, errKeysUnchanged); {
	case asBefore && diskspace.IsFull(err) && k.keys[name.String()] != nil:
		return nil
	case err != nil && !asBefore: // the file may have lost the spare key, so nothing may use it
		delete(k.keys, name.String())
	}
	return err
}

// finish completes a destruction, if the key before the current one still exists: it destroys all
// keys but the current one, and makes a spare one.
func (k *keyFile) finish(current keyName) error {
	if k.keys[keyName{current.store, current.generation - 1}.String()] == nil {
		return nil
	}
	return k.write(map[string][]byte{current.String(): k.keys[current.String()],
		current.next().String(): k.box.NewKey()})
}

// markTexts makes programs that cannot read kept texts refuse the store.
func (k *keyFile) markTexts() error {
	k.texts = true
	err := k.write(k.keys)
	k.texts = err == nil
	return err
}

// newPath is the path of the next file while it is written. Open destroys one that a crash left,
// because it has keys that a later destruction would miss.
func (k *keyFile) newPath() string { return k.path + ".new" }

// errKeysUnchanged matches the errors of write that leave the old file in place.
var errKeysUnchanged = errors.New("the keys were not written")

// write replaces the file and overwrites the old one.
func (k *keyFile) write(keys map[string][]byte) error {
	var w canon.Writer
	if k.texts {
		w.Uint(keysOfTexts)
	} else {
		w.Uint(keysOfLayout3)
	}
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
