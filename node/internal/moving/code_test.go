package moving

import (
	"crypto/rand"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"choir.example/privacy/seal"
)

var copyName = strings.Repeat("0a", 32) + ".json"

func newKey(t *testing.T) *seal.Box {
	key, err := seal.OpenKeys(t.TempDir(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// codeIn returns the sorted paths of the files in a node's codeDir. Each must contain its own path.
func codeIn(t *testing.T, dir string) (names []string) {
	tree := os.DirFS(dir)
	_ = fs.WalkDir(tree, codeDir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			names = append(names, name)
			if body, _ := fs.ReadFile(tree, name); string(body) != name {
				t.Errorf("%s contains %q", name, body)
			}
		}
		return nil
	})
	return names
}

func TestSavedCodeMoves(t *testing.T) {
	all := []string{"trainer-code/" + copyName, "trainer-code/model-6d/" + copyName,
		"trainer-code/model-6d/socket/" + copyName, "trainer-code/release-" + copyName,
		"trainer-code/socket/" + copyName}
	for _, want := range [][]string{all, nil} {
		tree := fstest.MapFS{}
		for _, name := range want {
			tree[name] = &fstest.MapFile{Data: []byte(name)}
			tree["trainer-code/.new-1"] = &fstest.MapFile{}
		}
		from := t.TempDir()
		if err := os.CopyFS(from, tree); err != nil {
			t.Fatal(err)
		}
		files, err := ReadFiles(from, newKey(t))
		if err != nil {
			t.Fatal(err)
		}
		to := t.TempDir()
		if err := files.Write(to, newKey(t)); err != nil {
			t.Fatal(err)
		}
		if got := codeIn(t, to); !slices.Equal(got, want) {
			t.Errorf("the successor has %q; want %q", got, want)
		}
	}
}

func TestOtherPathsAreRefused(t *testing.T) {
	for _, name := range []string{"trainer-code/../" + copyName, "trainer-code/train.py",
		`trainer-code/..\` + copyName, "x/trainer-code/" + copyName, "trainer-code/" + copyName + "/x"} {
		dir := t.TempDir()
		files := Files{Contents: map[string][]byte{name: []byte(name)}}
		if files.Write(dir, newKey(t)) == nil {
			t.Errorf("%s is accepted", name)
		}
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			t.Errorf("%s was written", name)
		}
	}
}
