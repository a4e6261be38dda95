package grid

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"testing"
)

func TestRoomFollowsTheMemoryLimit(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(60 << 20))
	if got := (Room{}).Bytes(); got != 20<<20 {
		t.Error(got)
	}
}

func TestSpoolKeepsNothingInClear(t *testing.T) {
	text := bytes.Repeat([]byte("jane@example.com,42\n"), 5*spoolBlock/20+100)
	dir, r := t.TempDir(), rand.New(rand.NewPCG(1, 2))
	s := NewSpool(Room{Dir: dir}, 2*spoolBlock)
	defer s.Close()
	for rest := text; len(rest) > 0; {
		n, err := s.Write(rest[:min(len(rest), r.IntN(2*spoolBlock))])
		rest = rest[n:]
		if err != nil {
			t.Fatal(err)
		}
	}
	for range 200 {
		at, got := r.IntN(len(text)), make([]byte, r.IntN(3*spoolBlock))
		n, err := s.ReadAt(got, int64(at))
		if want := text[at:min(at+len(got), len(text))]; !bytes.Equal(got[:n], want) ||
			(err == io.EOF) != (n < len(got)) {
			t.Fatalf("%d bytes at %d: %d, %v", len(got), at, n, err)
		}
	}
	stored, err := io.ReadAll(io.NewSectionReader(s.file, 0, s.Size()))
	if err != nil || len(stored) != 3*spoolBlock || bytes.Contains(stored, []byte("example")) {
		t.Errorf("%d bytes on the disk: %.40q, %v", len(stored), stored, err)
	}
	if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
		t.Error(names, err)
	}
}
