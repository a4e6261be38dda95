package store

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

// unpack extracts the stores, keys and backups of a fixture.
func unpack(t *testing.T, fixture string) (dir string) {
	t.Helper()
	f, err := os.Open(filepath.Join("..", "..", "compat", fixture+".tar.gz"))
	must(t, err)
	defer f.Close()
	unzipped, err := gzip.NewReader(f)
	must(t, err)
	dir = t.TempDir()
	for files := tar.NewReader(unzipped); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		must(t, err)
		if !slices.Contains([]string{FileName, KeysFileName, "data.key", "unseal.key", "n1.backup"},
			filepath.Base(h.Name)) {
			continue
		}
		body, err := io.ReadAll(files)
		path := filepath.Join(dir, h.Name)
		must(t, errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700)))
		nodetest.WriteFile(t, path, body)
	}
}

// Stores and backups of released versions give the same imports, rows and splits as they did in
// those versions. The digests were computed from the output of contents, using the code for layout
// 2.
func TestReleasedStoresOpenWhole(t *testing.T) {
	for fixture, stores := range map[string]map[string]string{
		"9dce6c9": {"n1": "b927a7095f39cbc5"},
		"eccf927": {"n1": "085bd1f973acfac5"},
		"eccf927-tasks": {"delivery/node": "2466bb10629e3273", "private/node": "525804404b1f0ac6",
			"questions/node": "466d6bed6cd5a4fa", "recommend/node": "abffe3688f2683cf",
			"risk/node": "edf26e1d0f2af17a"},
	} {
		dir := unpack(t, fixture)
		for name, want := range stores {
			opened := []*Store{reopen(t, openTestStore(t, filepath.Join(dir, name)))}
			if b, err := os.ReadFile(filepath.Join(dir, name+".backup")); err == nil &&
				tier.Long.Enabled() {
				// only in long runs, because scrypt takes a second
				opened = append(opened, openTestStore(t, t.TempDir()))
				_, err = opened[1].Restore(t.Context(), bytes.NewReader(b),
					seal.Unlock{Passphrase: "a passphrase for tests"}, 0, nil)
				must(t, err)
			}
			for _, s := range opened {
				if got := fmt.Sprintf("%.8x", sha256.Sum256([]byte(contents(t, s)))); got != want {
					t.Errorf("%s of %s has the contents %s, want %s", s.db().Path(), fixture, got,
						want)
				}
				wantNothing(t, s, len(s.List()))
			}
		}
	}
}

// copyFiles copies the files of a store, as a crash would leave them, to a new directory.
func copyFiles(t *testing.T, from string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	files, err := filepath.Glob(filepath.Join(from, "store.*"))
	must(t, err)
	for _, file := range files {
		body, err := os.ReadFile(file)
		must(t, err)
		nodetest.WriteFile(t, filepath.Join(dir, filepath.Base(file)), body)
	}
	return dir
}

// atEachWrite injects a fault at each durable write of work, using copies of a store's files. The
// first run counts the writes and saves the files that a crash before each write would leave. In
// each further run, the disk is full from one of the writes onwards. Every resulting store is
// reopened and passed to check, along with whether work succeeded.
func atEachWrite(
	t *testing.T, from string, work func(*Store) error, check func(s *Store, done bool),
) (writes int) {
	t.Helper()
	key := dataKey(t, from)
	run := func(fault func(dir string) error) (dir string, err error) {
		dir = copyFiles(t, from)
		s, err := openFaulty(dir, key, func() error { return fault(dir) })
		if err == nil {
			err = errors.Join(work(s), s.Close())
		}
		return dir, err
	}
	again := func(dir string, done bool) {
		s, err := openFaulty(dir, key, nil)
		must(t, err)
		check(s, done)
		if files, _ := filepath.Glob(filepath.Join(dir, "*")); len(files) != 2 {
			t.Errorf("the directory has %q", files)
		}
		must(t, errors.Join(s.Close(), os.RemoveAll(dir)))
	}
	dir, err := run(func(dir string) error {
		writes++
		again(copyFiles(t, dir), false)
		return nil
	})
	must(t, err)
	again(dir, true)
	for works := range writes {
		dir, err := run(func(string) error {
			works--
			return onlyIf(works < 0, syscall.ENOSPC)
		})
		if err != nil && !errors.Is(err, ErrDiskFull) {
			t.Errorf("on a full disk: %v", err)
		}
		again(dir, err == nil)
	}
	return writes
}
