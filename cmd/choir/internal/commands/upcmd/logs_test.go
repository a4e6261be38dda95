package upcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestALogIsSetAsideWhileItIsOpen(t *testing.T) {
	l := &logFile{path: filepath.Join(t.TempDir(), "c.log"), limit: 3}
	if err := l.open(); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for i := range 8 {
		fmt.Fprint(l, i)
	}
	for path, want := range map[string]string{l.path + ".old": "345", l.path: "67"} {
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("%s has %q, %v; want %q", path, got, err, want)
		}
	}
}
