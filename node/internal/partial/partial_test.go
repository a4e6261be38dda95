package partial

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"choir.example/node/internal/fedtest"
)

// A power cut may leave a partial file in any state. Reading it gives a valid prefix, and writing
// can resume from there.
func TestTornPartial(t *testing.T) {
	t.Parallel()
	disk := In(t.TempDir(), fedtest.Box(t, t.TempDir()))
	disk.Write("f", 0, []byte("secret"))
	disk.Write("f", 6, []byte("weights"))
	path := filepath.Join(disk.dir, "f")
	file, _ := os.ReadFile(path)
	if len(file) == 0 || bytes.Contains(file, []byte("secret")) {
		t.Fatalf("the file is %q", file)
	}
	for n := range file {
		if err := os.WriteFile(path, append(file[:n:n], ^file[n], 0, 0, 0), 0o600); err != nil {
			t.Fatal(err)
		}
		have := len(disk.Read("f"))
		disk.Write("f", have, []byte("secretweights")[have:])
		if got := disk.Read("f"); string(got) != "secretweights" || have != 0 && have != 6 {
			t.Fatalf("torn at %d: %d bytes, then %q", n, have, got)
		}
	}
}

func TestZeroDirKeepsNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	disk := Dir{}.Sub("transfers")
	disk.Write("f", 0, []byte("weights"))
	if entries, _ := os.ReadDir("."); disk.Read("f") != nil || len(entries) > 0 {
		t.Errorf("it has kept %v", entries)
	}
}

func TestTakenFileOutlivesItsSource(t *testing.T) {
	t.Parallel()
	root := In(t.TempDir(), fedtest.Box(t, t.TempDir()))
	from, to := root.Sub("from"), root.Sub("to")
	from.Write("f", 0, []byte("weights"))
	to.LinkOrWrite("f", []byte("weights"), from)
	to.Write("other", 0, []byte("old"))
	from.KeepOnly()
	to.KeepOnly("f")
	if got := to.Read("f"); string(got) != "weights" || len(to.Files()) != 1 || len(from.Files()) > 0 {
		t.Errorf("read %q; the directories have %v and %v", got, from.Files(), to.Files())
	}
}
