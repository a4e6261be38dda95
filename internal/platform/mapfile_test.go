package platform_test

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"choir.example/internal/platform/mapfile"
)

func TestOpen(t *testing.T) {
	for _, size := range []int{0, 5, 1 << 17} {
		path, want := filepath.Join(t.TempDir(), "file"), bytes.Repeat([]byte{7}, size)
		if err := os.WriteFile(path, want, 0o600); err != nil {
			t.Fatal(err)
		}
		f, err := mapfile.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		same := false
		if !mapfile.Guard(func() { same = bytes.Equal(f.Bytes, want) }) || !same {
			t.Errorf("a file of %d bytes reads otherwise", size)
		}
		if runtime.GOOS == "linux" && size > 1<<16 {
			if err := os.Truncate(path, 0); err != nil {
				t.Fatal(err)
			}
			if mapfile.Guard(func() { same = f.Bytes[size-1] == 7 }) {
				t.Error("a page that the file has lost was read")
			}
		}
		if err := f.Close(); err != nil || f.Bytes != nil {
			t.Errorf("close: %v", err)
		}
	}
}
