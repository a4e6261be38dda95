package outbox

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"choir.example/fedavg"
	"choir.example/node/internal/fedtest"
	"choir.example/node/internal/nodetest"
	"choir.example/privacy/seal"
)

func testSpool(t testing.TB, dir string) *Spool {
	t.Helper()
	box, err := seal.OpenKeys(filepath.Join(dir, "keys"), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s, err := openSpool(filepath.Join(dir, "spool"), box.Sub("spool"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestSpoolKeepsPayloads(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := testSpool(t, dir)
	h, payload := fedtest.PayloadAt(1, "node-01")
	h2, payload2 := fedtest.PayloadAt(2, "node-01")
	if b, err := s.Get(h); b != nil || err != nil {
		t.Errorf("before it was put: %q, %v", b, err)
	}
	for _, x := range []struct {
		h fedavg.Header
		b []byte
	}{{h, payload}, {h2, payload2}} {
		if err := s.Put(x.h, x.b); err != nil {
			t.Fatal(err)
		}
	}
	again := h
	again.Attempt++
	if b, err := s.Get(again); b != nil || err != nil {
		t.Errorf("another attempt got %q, %v", b, err)
	}
	// Simulate a write that a crash interrupted.
	nodetest.WriteFile(t, filepath.Join(dir, "spool", ".new-123"), payload)
	s = testSpool(t, dir)
	if b, err := s.Get(h); !bytes.Equal(b, payload) || err != nil {
		t.Errorf("after a restart: %q, %v", b, err)
	}
	if names, err := s.Names(); len(names) != 2 || err != nil {
		t.Errorf("waiting are %q, %v", names, err)
	}
	for path, body := range nodetest.ReadFiles(t, filepath.Join(dir, "spool")) {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 ||
			bytes.Contains(body, payload[:16]) {
			t.Errorf("%s: %v, %v", path, info.Mode(), err)
		}
	}
	if err := s.drop(h); err != nil {
		t.Error(err)
	}
	if err := s.drop(h); err != nil {
		t.Errorf("dropped twice: %v", err)
	}
	if b, err := s.Get(h); b != nil || err != nil {
		t.Errorf("after it was dropped: %q, %v", b, err)
	}
	if b, err := s.Get(h2); !bytes.Equal(b, payload2) || err != nil {
		t.Errorf("the other one: %q, %v", b, err)
	}
	// A payload is bound to its attempt, so a renamed file must not open.
	if err := os.Rename(filepath.Join(dir, "spool", spoolName(h2)),
		filepath.Join(dir, "spool", spoolName(h))); err != nil {
		t.Fatal(err)
	}
	_, err := s.Get(h)
	nodetest.WantError(t, err, "spooled update", "failed its integrity check")
}

func TestSpoolWhereNothingCanBeWritten(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "file")
	nodetest.WriteFile(t, file, nil)
	_, err := openSpool(filepath.Join(file, "spool"), nil)
	nodetest.WantError(t, err, "open spool", "not a directory")
}

// A spool in memory works like one on disk and writes no files.
func TestSpoolInMemory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, err := openSpool(dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	s.keepInMemory()
	first, second := fedavg.Header{Job: "a", Round: 1}, fedavg.Header{Job: "b", Round: 1}
	for h, payload := range map[*fedavg.Header]string{&first: "one", &second: "two"} {
		if err := s.Put(*h, []byte(payload)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := s.Get(first); err != nil || string(got) != "one" {
		t.Errorf("%q, %v", got, err)
	}
	if err := s.drop(first); err != nil {
		t.Fatal(err)
	}
	if got, err := s.Get(first); got != nil || err != nil {
		t.Errorf("dropped, and there is %q, %v", got, err)
	}
	if names, err := s.Names(); err != nil || len(names) != 1 || names[0] != spoolName(second) {
		t.Errorf("%v, %v", names, err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("files %v, %v", entries, err)
	}
}
