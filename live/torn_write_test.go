//go:build linux

package live_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"choir.example/internal/testutil/tier"
)

// fails checks that a process exits by itself with code 1 and prints the given texts.
func (s *site) fails(p *process, texts ...string) {
	s.t.Helper()
	if code := p.wait(s.t, tier.Timeout); code != 1 {
		s.t.Errorf("%s: exit %d, want 1", p.name, code)
	}
	for _, text := range texts {
		if !strings.Contains(p.log.String(), text) {
			s.t.Errorf("%s does not say %q:\n%s", p.name, text, last(p.log.String(), 5))
		}
	}
}

// flip changes one byte in the middle of a file.
func flip(t testing.TB, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[len(b)/2] ^= 0x40
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
}

// cut drops the second half of a file, as a power cut may.
func cut(t testing.TB, path string) {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, info.Size()/2); err != nil {
		t.Fatal(err)
	}
}

// A coordinator does not start with a damaged log, vote or key.
func TestTornCoordinator(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, c := range []struct {
		name, file string
		damage     func(testing.TB, string)
		says       []string
	}{
		{"raft log cut", "raft.db", func(t testing.TB, path string) {
			if err := os.Truncate(path, 24<<10); err != nil {
				t.Fatal(err)
			}
		}, []string{"raft.db", "remove it from the cluster and join again"}},
		{"raft log empty", "raft.db", func(t testing.TB, path string) { write(t, path, "") },
			[]string{"the file is empty", "join again"}},
		{"raft log gone", "raft.db", func(t testing.TB, path string) {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}, []string{"raft.db is missing", "remove it from the cluster and join again"}},
		{"epoch key flipped", "keys/epoch-*.key", flip,
			[]string{"epoch key", "failed its integrity check"}},
		{"data key flipped", "keys/data.key", flip, []string{"data.key", "failed its integrity check"}},
		{"identity flipped", "identity", flip, []string{"identity", "damaged", "join again"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := stopped(t)
			paths, err := filepath.Glob(s.path("c2", c.file))
			if err != nil || len(paths) == 0 {
				t.Fatalf("there is no %s: %v", c.file, err)
			}
			c.damage(t, paths[0])
			p := s.again("c2")
			s.fails(p, append(c.says, "choir: error:")...)
			t.Log(last(p.log.String(), 2))
		})
	}
}

// A coordinator whose blobs are all damaged reports this and fetches them from the other
// coordinators.
func TestTornBlobs(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	s := federation(t)
	s.submit("first", small(2))
	s.ended("first", tier.Timeout)
	s.procs["c1"].kill()
	n := 0
	err := filepath.WalkDir(s.path("c1", "blobs"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			flip(t, path)
			n++
		}
		return err
	})
	if err != nil || n == 0 {
		t.Fatalf("%d blobs damaged: %v", n, err)
	}
	s.again("c1")
	s.ready("c1")
	// Only c1 is contacted, and all its blobs are damaged.
	s.choir("model", "pull", "--context", s.only("c1"), "purchase", "--variant", "int8", "--to",
		"model.safetensors")
	// Every node answers, but comparing two models can take long on a busy machine.
	second := small(1)
	second["duration"] = "1m"
	s.submit("second", second)
	s.ended("second", tier.Timeout)
	s.exact("second")
}

// flipPages flips a bit in the header of every page of a store except the first two. A flipped bit
// in the rows would lose only their block, and the node would start normally.
func flipPages(t testing.TB, path string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for at := 2 * os.Getpagesize(); at < len(b); at += os.Getpagesize() {
		b[at] ^= 0x40
	}
	write(t, path, string(b))
}

// A node with a damaged store starts and suggests a fix. It never trains on a partial store.
func TestTornStore(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	for _, c := range []struct {
		name   string
		damage func(testing.TB, string)
	}{{"cut", cut}, {"flipped", flipPages}} {
		t.Run(c.name, func(t *testing.T) {
			s := stopped(t)
			c.damage(t, s.path("n1", "store.db"))
			s.again("n1")
			s.says("n1", "choir data repair")
		})
	}
}
