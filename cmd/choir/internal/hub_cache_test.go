package internal_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"choir.example/cmd/choir/internal/hub"
	"choir.example/internal/testutil/tier"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(t, os.WriteFile(path, []byte(content), 0o600))
}

// path returns a path in the model's directory.
func (m *mirror) path(names ...string) string {
	return filepath.Join(m.Cache, "models--acme--tiny", filepath.Join(names...))
}

func (m *mirror) weightsBlob() string {
	return m.path("blobs", fmt.Sprintf("%x", sha256.Sum256(m.files[weights].Data)))
}

// contents returns the content of each file in a directory, and the target of each link.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	check(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil, d.IsDir():
		case d.Type() == fs.ModeSymlink:
			all[path], err = os.Readlink(path)
		default:
			var content []byte
			content, err = os.ReadFile(path)
			all[path] = string(content)
		}
		return err
	}))
	return all
}

// share moves the fetched weights into the blob store shared by all models, as huggingface_hub does
// after a Xet download. There, the file's name is not its SHA-256.
func (m *mirror) share(t *testing.T) (shared string) {
	inStore := filepath.Join("blobs", "ee", strings.Repeat("e", 64))
	shared = filepath.Join(m.Cache, inStore)
	if _, err := os.Readlink(m.path("snapshots", commit, weights)); err != nil {
		tier.Unsupported(t, "needs symbolic links")
	}
	check(t, os.MkdirAll(filepath.Dir(shared), 0o700))
	check(t, os.Rename(m.weightsBlob(), shared))
	check(t, os.Symlink(filepath.Join("..", "..", inStore), m.weightsBlob()))
	return shared
}

func TestSharedWeightsAreValid(t *testing.T) {
	m := newMirror(t)
	m.mustFetch(t)
	m.share(t)
	before := contents(t, m.Cache)
	for _, m.Offline = range []bool{false, true} {
		check(t, hub.Verify(m.mustFetch(t)))
	}
	if !maps.Equal(contents(t, m.Cache), before) {
		t.Error("the cache has changed")
	}
}

func TestOnlyTheUserDeletesDamagedFiles(t *testing.T) {
	rot := func(t *testing.T, m *mirror, file string) {
		write(t, m.path("snapshots", commit, file), "rot")
	}
	for what, damage := range map[string]func(t *testing.T, m *mirror, shared string){
		"shared weights": func(t *testing.T, m *mirror, _ string) { rot(t, m, weights) },
		"pooling": func(t *testing.T, m *mirror, _ string) {
			rot(t, m, "1_Pooling/config.json")
		},
		"tokeniser of an incomplete model": func(t *testing.T, m *mirror, _ string) {
			rot(t, m, "tokenizer.json")
			check(t, os.Remove(m.path("snapshots", commit, weights)))
		},
		"ref": func(t *testing.T, m *mirror, _ string) { write(t, m.path("refs", "main"), "rot") },
		"link into the store": func(t *testing.T, _ *mirror, shared string) {
			check(t, os.Remove(shared))
		},
		"link to another disk": func(t *testing.T, m *mirror, _ string) {
			link := m.path("snapshots", commit, weights)
			check(t, os.Remove(link))
			check(t, os.Symlink("unmounted", link))
		},
	} {
		t.Run(what, func(t *testing.T) {
			m := newMirror(t)
			m.mustFetch(t)
			damage(t, m, m.share(t))
			before := contents(t, m.Cache)
			folder, err := m.fetch(t)
			if err == nil {
				err = hub.Verify(folder)
			}
			damaged, is := errors.AsType[*hub.DamagedError](err)
			if !is {
				t.Fatalf("got %v, want the damaged files", err)
			}
			if !maps.Equal(contents(t, m.Cache), before) {
				t.Error("the cache has changed")
			}
			for _, path := range damaged.Paths {
				check(t, os.Remove(path))
			}
			check(t, hub.Verify(m.mustFetch(t)))
			if slices.Contains(slices.Collect(maps.Values(contents(t, m.Cache))), "rot") {
				t.Errorf("deleting %v has left the damage", damaged.Paths)
			}
		})
	}
}

func TestPythonsUnfinishedDownloadStays(t *testing.T) {
	m := newMirror(t)
	write(t, m.weightsBlob()+".incomplete", "begun")
	m.mustFetch(t)
	if got := contents(t, m.Cache)[m.weightsBlob()+".incomplete"]; got != "begun" {
		t.Errorf("it has become %.20q", got)
	}
}

func TestAnIncompleteModelKeepsItsRevision(t *testing.T) {
	m := newMirror(t)
	write(t, m.path("refs", "main"), commit)
	m.intercept = func(_ http.ResponseWriter, r *http.Request) bool {
		if !strings.Contains(r.URL.Path, commit) {
			t.Errorf("asked for %s, which may be newer", r.URL.Path)
		}
		return false
	}
	m.mustFetch(t)
}
