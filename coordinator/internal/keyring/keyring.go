// Package keyring stores a coordinator's epoch keys, the short-lived keys to which nodes encrypt
// their updates. Once a key is destroyed, previously captured updates can no longer be decrypted
// with it (forward secrecy). Package coordinator decides when to create and destroy keys.
package keyring

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/sealedfile"
	"choir.example/privacy/seal"
)

const (
	epochPrefix = "epoch-"
	epochSuffix = ".key"
)

// Keyring holds this coordinator's epoch keys, newest last. The newest key has been announced to
// nodes or is about to be. Older keys are kept because rounds may still use them. Each key is
// stored in its own file, encrypted with the key that protects the coordinator's data on disk.
type Keyring struct {
	gate *disk.Gate
	dir  string
	box  *seal.Box
	now  func() time.Time

	mu      sync.Mutex // guards the fields below
	keys    []*seal.EpochKey
	created time.Time // creation time of the newest key, from its file
}

// Open reads the keys in a directory. If there are none, it creates the first key.
func Open(dir string, box *seal.Box, g *disk.Gate, now func() time.Time) (*Keyring, error) {
	r := &Keyring{gate: g, dir: dir, box: box, now: now}
	if err := r.migrateLegacyKey(); err != nil {
		return nil, err
	}
	files, err := filepath.Glob(filepath.Join(dir, epochPrefix+"*"+epochSuffix))
	if err != nil {
		return nil, err
	}
	for _, path := range files {
		k, err := r.read(path)
		if err != nil {
			return nil, err
		}
		if k != nil {
			r.keys = append(r.keys, k)
		}
	}
	slices.SortFunc(r.keys,
		func(a, b *seal.EpochKey) int { return int(int64(a.Epoch) - int64(b.Epoch)) })
	if len(r.keys) == 0 {
		return r, r.Rotate()
	}
	if info, err := os.Stat(r.Path(r.Newest().Epoch)); err == nil {
		r.created = info.ModTime()
	}
	return r, nil
}

// migrateLegacyKey moves the single key file written by older versions of choir to the current
// per-epoch file name.
func (r *Keyring) migrateLegacyKey() error {
	old := filepath.Join(r.dir, "epoch.key")
	b, found, err := sealedfile.File{Path: old, Box: r.box, Label: "epoch"}.ReadPrivate()
	if err != nil {
		return fmt.Errorf("read epoch key %s: %w", old, err)
	}
	if !found {
		return nil
	}
	k, err := seal.DecodeEpochKey(b)
	if err != nil {
		return fmt.Errorf("epoch key %s: %w", old, err)
	}
	if err := r.write(k); err != nil {
		return err
	}
	return disk.Shred(old)
}

// Path returns the path of the key file for an epoch.
func (r *Keyring) Path(epoch uint64) string {
	return filepath.Join(r.dir, epochPrefix+strconv.FormatUint(epoch, 10)+epochSuffix)
}

func epochAssociatedData(epoch uint64) []byte { return fmt.Appendf(nil, "epoch|%d", epoch) }

// read reads a key file. Keys are destroyed by overwriting the file with zeros and then deleting
// it, so a crash can leave a file of zeros behind. read deletes such a file and returns a nil key.
func (r *Keyring) read(path string) (*seal.EpochKey, error) {
	text := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(path), epochPrefix), epochSuffix)
	epoch, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("epoch key %s: the file name does not contain an epoch number", path)
	}
	sealed, err := seal.ReadPrivate(path)
	if err != nil {
		return nil, fmt.Errorf("read epoch key: %w", err)
	}
	if len(bytes.Trim(sealed, "\x00")) == 0 {
		return nil, disk.Shred(path)
	}
	b, err := r.box.Open(epochAssociatedData(epoch), sealed)
	if err != nil {
		return nil, fmt.Errorf("epoch key %s: %w", path, err)
	}
	return seal.DecodeEpochKey(b)
}

func (r *Keyring) write(k *seal.EpochKey) error {
	return r.gate.Write(func() error {
		return seal.WriteFile(r.Path(k.Epoch), r.box.Seal(epochAssociatedData(k.Epoch), k.Encode()))
	})
}

// Rotate creates the next epoch key. The key's number (its epoch) is based on the Unix time in
// seconds. This prevents a new coordinator from reusing the key numbers of a removed coordinator
// that had the same name.
func (r *Keyring) Rotate() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	epoch := uint64(max(r.now().Unix(), 1))
	if n := len(r.keys); n > 0 {
		epoch = max(epoch, r.keys[n-1].Epoch+1)
	}
	k, err := seal.NewEpochKey(epoch)
	if err != nil {
		return err
	}
	if err := r.write(k); err != nil {
		return err
	}
	r.keys, r.created = append(r.keys, k), r.now()
	return nil
}

// Newest returns the newest key.
func (r *Keyring) Newest() *seal.EpochKey {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.keys[len(r.keys)-1]
}

// Age returns the age of the newest key.
func (r *Keyring) Age() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.now().Sub(r.created)
}

// All returns the keys, newest first.
func (r *Keyring) All() []*seal.EpochKey {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := slices.Clone(r.keys)
	slices.Reverse(out)
	return out
}

// Unseal decrypts sealed data, trying each key from newest to oldest.
func (r *Keyring) Unseal(sealed []byte) (plain []byte, err error) {
	for _, k := range r.All() {
		if plain, err = seal.OpenFrom(sealed, k); err == nil {
			return plain, nil
		}
	}
	return plain, err
}

// Destroy shreds the keys for which needed returns false and removes them from the keyring. It
// always keeps the newest key.
func (r *Keyring) Destroy(needed func(epoch uint64) bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	newest := r.keys[len(r.keys)-1].Epoch
	var errs []error
	r.keys = slices.DeleteFunc(r.keys, func(k *seal.EpochKey) bool {
		if k.Epoch == newest || needed(k.Epoch) {
			return false
		}
		err := r.gate.Write(func() error { return disk.Shred(r.Path(k.Epoch)) })
		errs = append(errs, err)
		return err == nil
	})
	return errors.Join(errs...)
}
