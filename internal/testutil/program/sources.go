package program

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TrackSources makes the test's cached result depend on the sources of the given packages and their
// dependencies. This is needed because Go's test cache does not see files that only a child
// process, such as the compiler, reads. Call it from a test, not from TestMain.
func TrackSources(t testing.TB, packages ...string) {
	t.Helper()
	const format = `{{if and .Module .Module.Main}}{{println .Module.GoMod}}{{println .Dir}}` +
		`{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	list := exec.Command("go", append([]string{"list", "-deps", "-f", format}, packages...)...)
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	for path := range strings.Lines(string(out)) {
		// Open the source directory only to make Go's test cache track it. The cache records the
		// size and modification time of every file in a directory that a test opens.
		f, err := os.Open(strings.TrimSuffix(path, "\n"))
		if err != nil {
			t.Fatal(err)
		}
		_ = f.Close()
	}
}

// TrackFiles makes the test's cached result depend on all files below a directory. It returns the
// directory's absolute path.
func TrackFiles(t testing.TB, dir string) string {
	t.Helper()
	dir, err := filepath.Abs(dir)
	if err == nil {
		err = filepath.WalkDir(dir, func(_ string, _ fs.DirEntry, err error) error { return err })
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
