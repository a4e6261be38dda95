package choir_test

import (
	"bytes"
	"os"
	"testing"
)

// The single file is a copy, because a link is only a line of text in a raw download or in a clone
// on Windows.
func TestSingleFileIsThePackagesSource(t *testing.T) {
	const source, single = "python/choir/__init__.py", "examples/trainer/choir.py"
	if !bytes.Equal(regularFile(t, source), regularFile(t, single)) {
		t.Errorf("%s is stale: edit only %s, then run cp %[2]s %[1]s", single, source)
	}
}

func regularFile(t *testing.T, path string) []byte {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		t.Fatalf("%s is not a regular file: %v", path, err)
	}
	body, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return body
}
