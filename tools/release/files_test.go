package main

import (
	"os"
	"path/filepath"
	"testing"
)

// Untracked files in the checkout are not released, because one of them could be a key.
func TestOnlyCheckedInFilesAreReleased(t *testing.T) {
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, "deploy"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"c1.yaml", "root.key"} {
		if err := os.WriteFile(filepath.Join(root, "deploy", name), []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{{"init", "--quiet"}, {"add", "deploy/c1.yaml"}} {
		if _, err := git(root, args...); err != nil {
			t.Fatal(err)
		}
	}
	files, err := trackedFiles(root, "deploy")
	if err != nil || len(files) != 1 || files[0].path != "deploy/c1.yaml" ||
		string(files[0].body) != "c1.yaml" {
		t.Errorf("%q, %v", files, err)
	}
}
